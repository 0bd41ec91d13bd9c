package control

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/cluster/planner"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// Balancing carries out what operators decide about balancing: pauses, limits and leadership transfers.
type Balancing struct{ *Deps }

// SettingsRequest pauses or resumes moves, or changes limits. An empty value resets a limit to its default.
type SettingsRequest struct {
	Pause, Resume *PauseRequest     `msgpack:",omitempty"`
	Limits        map[string]string `msgpack:",omitempty"`
}

// PauseRequest says who pauses or resumes moves, and why.
type PauseRequest struct{ By, Reason string }

// maxPauseText bounds each text of a PauseRequest, in bytes.
const maxPauseText = 500

func (ctl *Balancing) changeSettings(ctx context.Context, r *SettingsRequest) error {
	if r.Pause != nil || r.Resume != nil {
		return ctl.pauseOrResume(ctx, r)
	}
	set := make(map[string]string)
	var changes []string
	for _, name := range slices.Sorted(maps.Keys(r.Limits)) {
		key, text, err := planner.Setting(name, r.Limits[name])
		if err != nil {
			return fmt.Errorf("%w: %w", err, group.ErrInvalidArgument)
		}
		set[key] = text
		changes = append(changes, name+" is "+cmp.Or(text, "the default"))
	}
	if _, err := ctl.Router.Propose(ctx, &catalog.SetSettings{Settings: set}); err != nil {
		return err
	}
	ctl.Events.Add(view.Event{Kind: "limits_changed", Detail: strings.Join(changes, ", ")})
	return nil
}

func (ctl *Balancing) pauseOrResume(ctx context.Context, r *SettingsRequest) error {
	ctl.Router.CatchUpBriefly(ctx)
	var before *planner.Pause
	if c := ctl.Catalog.View(); c != nil {
		before = planner.PauseIn(c.Settings())
	}
	key, text := planner.Resumed()
	event := view.Event{Kind: "moves_resumed"}
	if p := r.Pause; p != nil {
		if len(p.By) > maxPauseText || len(p.Reason) > maxPauseText {
			return fmt.Errorf("who pauses and why are %d and %d bytes long: give at most %d each: %w", len(p.By), len(p.Reason), maxPauseText, group.ErrInvalidArgument)
		}
		now := planner.Pause{By: p.By, Reason: p.Reason, Since: ctl.Clock.Now().UTC()}
		key, text = now.Setting()
		event = view.Event{Kind: "moves_paused", Detail: now.Describe("paused")}
		if before != nil {
			event.Detail += "; until then they were " + before.Describe("paused")
		}
	} else if before != nil {
		event.Detail = (&planner.Pause{By: r.Resume.By}).Describe("resumed") + "; they were " + before.Describe("paused")
	}
	if _, err := ctl.Router.Propose(ctx, &catalog.SetSettings{Settings: map[string]string{key: text}}); err != nil {
		return err
	}
	if event.Detail != "" { // else there was no pause
		ctl.Events.Add(event)
	}
	return nil
}

// ChangeGroups changes all groups that exist, and returns ErrNoGroup if one does not. It does not change the number of members if
// replicas is 0, nor the placement if p is nil.
func (ctl *Balancing) ChangeGroups(ctx context.Context, names []string, replicas int, p *group.Placement) error {
	if slices.Contains(names, catalog.GroupName) {
		return fmt.Errorf("the fleet chooses the members of the catalog itself: %w", group.ErrInvalidArgument)
	}
	change := &catalog.ChangeGroups{Names: names, Replicas: replicas}
	var details []string
	if replicas != 0 || p == nil {
		if err := checkReplicas(replicas); err != nil {
			return err
		}
		details = append(details, fmt.Sprintf("%d members each", replicas))
	}
	if p != nil {
		change.SetLabels, change.Labels = true, LabelsOf(p)
		details = append(details, "members "+change.Labels.String())
	}
	ctx, cancel := ctl.Router.WithTimeout(ctx)
	defer cancel()
	missing, err := ctl.proposeChange(ctx, change)
	if err != nil {
		return err
	}
	e := view.Event{Kind: "groups_changed", Detail: strings.Join(details, ", ")}
	if len(names) == 1 {
		e.Group = names[0]
	} else {
		e.Detail = fmt.Sprintf("%d groups: %s", len(names)-len(missing), e.Detail)
	}
	ctl.Events.Add(e)
	if len(missing) > 0 {
		return fmt.Errorf("%d of %d groups do not exist, the first is %q; the others are changed: %w", len(missing), len(names), missing[0], group.ErrNoGroup)
	}
	return nil
}

// proposeChange returns the names that have no group. A recovered catalog also skips those that it has yet to adopt, so
// a complete copy must confirm them.
func (ctl *Balancing) proposeChange(ctx context.Context, change *catalog.ChangeGroups) (missing []string, err error) {
	for {
		result, refusal := ctl.Router.Propose(ctx, change)
		missing, err = change.Names, refusal
		if refusal == nil {
			missing, err = change.Result(result)
		}
		if len(missing) == 0 || err != nil && !errors.Is(err, group.ErrNoGroup) {
			return nil, err
		}
		now, err := ctl.Router.Records(ctx, catalog.Wanted{Names: missing})
		if err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(now.FindAll(missing), func(g *catalog.Group) bool { return g != nil }) {
			return missing, refusal
		}
	}
}
