package fleet

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
)

// Writes binds each write of the admin API to the function that does it.
func (n adminNode) Writes() []httpapi.Binding {
	return []httpapi.Binding{
		httpapi.Drain.Runs(func(ctx context.Context, node string, _ httpapi.NothingBody) error { return n.Drain(ctx, node) }),
		httpapi.Undrain.Runs(func(ctx context.Context, node string, _ httpapi.NothingBody) error { return n.Undrain(ctx, node) }),
		httpapi.Scrub.Runs(func(ctx context.Context, node string, _ httpapi.NothingBody) error { return n.Scrub(ctx, node) }),
		httpapi.Forget.Runs(func(ctx context.Context, node string, b httpapi.ForgetBody) error {
			return n.Forget(ctx, node, b.Force)
		}),

		httpapi.AddGroup.Runs(n.addFromAPI),
		httpapi.AddGroups.Answers(n.addManyFromAPI),
		httpapi.RemoveGroup.Runs(n.removeFromAPI),
		httpapi.ChangeGroups.Runs(n.changeFromAPI),
		httpapi.SetGroupConfig.Runs(func(ctx context.Context, name string, b httpapi.ConfigBody) error {
			return n.ChangeGroupConfig(ctx, name, b.Edit)
		}),
		httpapi.TransferLeader.Runs(func(ctx context.Context, name string, b httpapi.TransferBody) error {
			return n.TransferLeader(ctx, name, b.To)
		}),
		httpapi.RecoverGroup.Runs(func(ctx context.Context, name string, b httpapi.RecoverBody) error {
			return n.Recover(ctx, name, b.Confirm)
		}),
		httpapi.SkipCommands.Runs(func(ctx context.Context, name string, b httpapi.SkipBody) error {
			return n.SkipCommands(ctx, name, b.Confirm, b.At...)
		}),
		httpapi.ReleaseGroup.Runs(func(ctx context.Context, name string, _ httpapi.NothingBody) error { return n.ReleaseGroup(ctx, name) }),
		httpapi.DropArchive.Runs(func(ctx context.Context, name string, _ httpapi.NothingBody) error { return n.DropArchive(ctx, name) }),

		httpapi.RetryEffects.Answers(func(ctx context.Context, _ string, f view.EffectFilter) (a httpapi.EffectsAnswer, err error) {
			a.Effects, err = n.RetryEffects(ctx, f)
			return a, err
		}),
		httpapi.CancelEffects.Answers(func(ctx context.Context, _ string, f view.EffectFilter) (a httpapi.EffectsAnswer, err error) {
			a.Effects, err = n.CancelEffects(ctx, f)
			return a, err
		}),
		httpapi.CancelMessages.Answers(func(ctx context.Context, _ string, f view.MessageFilter) (a httpapi.MessagesAnswer, err error) {
			a.Messages, err = n.CancelMessages(ctx, f)
			return a, err
		}),
		httpapi.CancelTimers.Answers(func(ctx context.Context, _ string, f view.TimerFilter) (a httpapi.TimersAnswer, err error) {
			a.Timers, err = n.CancelTimers(ctx, f)
			return a, err
		}),
		httpapi.RetryTimers.Answers(n.timersFromAPI(false)),
		httpapi.DiscardTimers.Answers(n.timersFromAPI(true)),
		httpapi.SkipItem.Answers(func(ctx context.Context, _ string, which view.ConsumerItem) (httpapi.SkipAnswer, error) {
			return httpapi.SkipAnswer{Items: 1}, n.SkipItem(ctx, which)
		}),

		httpapi.RebuildIndex.Runs(func(ctx context.Context, typeName string, b httpapi.RebuildIndexBody) error {
			return n.RebuildIndex(ctx, typeName, b.Index, b.Shards)
		}),
		httpapi.DropIndex.Runs(func(ctx context.Context, typeName string, b httpapi.IndexBody) error {
			return n.DropIndex(ctx, typeName, b.Index)
		}),

		httpapi.Pause.Runs(func(ctx context.Context, _ string, b httpapi.PauseBody) error { return n.Pause(ctx, b.By, b.Reason) }),
		httpapi.Resume.Runs(func(ctx context.Context, _ string, b httpapi.ResumeBody) error { return n.Resume(ctx, b.By) }),
		httpapi.SetLimits.Runs(func(ctx context.Context, _ string, b httpapi.LimitsBody) error { return n.SetLimits(ctx, b.Values) }),
		httpapi.SetFollowRule.Runs(func(ctx context.Context, _ string, r view.FollowRule) error { return n.SetFollowRule(ctx, r) }),
		httpapi.RecoverCatalog.Runs(func(ctx context.Context, _ string, b httpapi.RecoverCatalogBody) error {
			return n.RecoverCatalog(ctx, b.Confirm, b.IgnoreSilent)
		}),
		httpapi.AcceptRestore.Runs(func(ctx context.Context, _ string, _ httpapi.NothingBody) error { return n.AcceptRestore(ctx) }),
		httpapi.ResumeEffects.Runs(func(ctx context.Context, _ string, _ httpapi.NothingBody) error { return n.ResumeEffects(ctx) }),
		httpapi.Erase.Answers(func(ctx context.Context, _ string, _ httpapi.NothingBody) (a httpapi.EraseAnswer, err error) {
			a.Number, err = n.RequestErase(ctx)
			return a, err
		}),
	}
}

func (n adminNode) addFromAPI(ctx context.Context, name string, b httpapi.AddBody) (err error) {
	var opts []GroupOption
	if len(b.Placement.Require)+len(b.Placement.PreferLeader) > 0 {
		opts = append(opts, WithPlacement(b.Placement))
	}
	if b.AllowDuplicates {
		opts = append(opts, AllowDuplicates())
	}
	if b.Restore {
		opts = append(opts, Restore())
		if b.Type == "" {
			if b.Type, err = n.archivedType(ctx, name); err != nil {
				return fmt.Errorf("fleet: add group %q: %w", name, err)
			}
		}
	}
	return n.control.Groups.Add(ctx, name, newGroup(b.Replicas, b.Type, opts...))
}

func (n adminNode) addManyFromAPI(ctx context.Context, _ string, b httpapi.AddGroupsBody) (httpapi.AddedAnswer, error) {
	added, err := n.control.Groups.AddMany(ctx, slices.Values(b.Groups), newGroup(b.Replicas, b.Type, WithPlacement(b.Placement)))
	if err != nil {
		err = fmt.Errorf("fleet: add groups: %w", err)
	}
	if errors.Is(err, group.ErrWrongType) { // unlike after other errors, it is of no use to repeat this
		err = httpapi.NewError(httpapi.KindExists, "", err)
	}
	return httpapi.AddedAnswer{Added: added}, err
}

func (n adminNode) timersFromAPI(
	discard bool,
) func(context.Context, string, view.FailingTimerFilter) (httpapi.TimersAnswer, error) {
	return func(ctx context.Context, _ string, f view.FailingTimerFilter) (a httpapi.TimersAnswer, err error) {
		a.Timers, err = n.retryTimers(ctx, f, discard)
		return a, failed(err, "change failed timers")
	}
}

func (n adminNode) changeFromAPI(ctx context.Context, _ string, b httpapi.ChangeGroupsBody) error {
	err := n.control.Balancing.ChangeGroups(ctx, b.Groups, b.Replicas, b.Placement)
	return failed(err, "change groups")
}

func (n adminNode) removeFromAPI(ctx context.Context, name string, b httpapi.RemoveBody) error {
	var opts []RemoveOption
	if b.Force {
		opts = append(opts, ForceRemoval())
	}
	if b.Keep {
		opts = append(opts, Keep())
	}
	return n.RemoveConsensusGroup(ctx, name, opts...)
}
