package admintest

import (
	"context"
	"slices"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
)

// Writes implements httpapi.Node. A write that the fake does not know is added to Calls under its route, and has an empty answer.
func (n *Node) Writes() []httpapi.Binding {
	all := []httpapi.Binding{
		httpapi.Drain.Runs(func(ctx context.Context, node string, _ httpapi.NothingBody) error { return n.Drain(ctx, node) }),
		httpapi.Undrain.Runs(func(ctx context.Context, node string, _ httpapi.NothingBody) error { return n.Undrain(ctx, node) }),
		httpapi.Scrub.Runs(func(ctx context.Context, node string, _ httpapi.NothingBody) error { return n.Scrub(ctx, node) }),
		httpapi.Forget.Runs(func(ctx context.Context, node string, b httpapi.ForgetBody) error {
			return n.Forget(ctx, node, b.Force)
		}),

		httpapi.AddGroup.Runs(func(ctx context.Context, name string, b httpapi.AddBody) error {
			return n.AddGroup(ctx, name, b.Type, b.Replicas, b.Restore, b.Placement)
		}),
		httpapi.AddGroups.Answers(func(ctx context.Context, _ string, b httpapi.AddGroupsBody) (a httpapi.AddedAnswer, err error) {
			a.Added, err = n.AddGroups(ctx, b.Groups, b.Type, b.Replicas, b.Placement)
			return a, err
		}),
		httpapi.RemoveGroup.Runs(func(ctx context.Context, name string, b httpapi.RemoveBody) error {
			if b.Force {
				return n.ForceRemoveGroup(ctx, name, b.Keep)
			}
			return n.RemoveGroup(ctx, name, b.Keep)
		}),
		httpapi.ChangeGroups.Runs(func(ctx context.Context, _ string, b httpapi.ChangeGroupsBody) error {
			return n.ChangeGroups(ctx, b.Groups, b.Replicas, b.Placement)
		}),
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
		httpapi.SkipItem.Answers(func(ctx context.Context, _ string, which view.ConsumerItem) (httpapi.SkipAnswer, error) {
			return httpapi.SkipAnswer{Items: 1}, n.SkipItem(ctx, which)
		}),

		httpapi.Pause.Runs(func(ctx context.Context, _ string, b httpapi.PauseBody) error { return n.Pause(ctx, b.By, b.Reason) }),
		httpapi.Resume.Runs(func(ctx context.Context, _ string, b httpapi.ResumeBody) error { return n.Resume(ctx, b.By) }),
		httpapi.SetLimits.Runs(func(ctx context.Context, _ string, b httpapi.LimitsBody) error { return n.SetLimits(ctx, b.Values) }),
		httpapi.SetFollowRule.Runs(func(ctx context.Context, _ string, r view.FollowRule) error {
			return n.begin(ctx, "SetFollowRule", r.Type, r.Prefix, r.Mode)
		}),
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
	for _, route := range httpapi.WriteRoutes() {
		if !slices.ContainsFunc(all, func(b httpapi.Binding) bool { return b.Route == route }) {
			all = append(all, httpapi.Binding{Route: route, Run: func(ctx context.Context, name string, body any) (any, error) {
				return nil, n.begin(ctx, route, name, body)
			}})
		}
	}
	return all
}
