package sim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	fleetview "github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/cluster/control"
)

// The operator here follows docs/operations/lost-nodes.md, and decides only by what the public API says.

// recoverFleet asks for the status and takes the step that the runbook has for it, until nothing is wrong.
func (r *runbookRun) recoverFleet() {
	r.eventually("the runbook does not end", 5*time.Minute, func() error {
		s, err := r.doctor()
		if err != nil {
			return err
		}
		if s.Catalog.Leader == "" {
			r.recoverTheCatalog()
			return errors.New("the catalog has no leader")
		}
		if s.GroupsWithoutLeader > 0 || len(r.complaints(&s)) > 0 {
			r.recoverGroups(&s)
		}
		r.replaceLostNodes(&s)
		r.restoreMissing()
		return r.unhealthy(&s)
	})
}

func (r *runbookRun) doctor() (s fleetview.Status, err error) {
	err = r.command("doctor", func(ctx context.Context, api *fleet.Node) (err error) {
		s, err = api.Status(ctx)
		return err
	})
	if err == nil && s.Joining != nil {
		err = fmt.Errorf("node %s has not joined: %+v", s.Node, *s.Joining)
	}
	if err == nil {
		r.logf("runbook: the catalog is %+v, and the problems are %+v", s.Catalog, s.Problems)
		r.checkRecords(&s)
	}
	return s, err
}

func (r *runbookRun) recoverTheCatalog() {
	var preview fleetview.CatalogRecovery
	err := r.command("preview the recovery", func(ctx context.Context, api *fleet.Node) (err error) {
		preview, err = api.CatalogRecovery(ctx)
		return err
	})
	confirm := "catalog"
	if strings.Contains(preview.Refused, control.WithoutCopy) {
		confirm = control.WithoutCopy
	} else if err != nil || preview.Refused != "" {
		r.logf("runbook: the recovery would be refused: %s", preview.Refused)
		return
	}
	r.nextStep()
	err = r.command("recover "+confirm, func(ctx context.Context, api *fleet.Node) error {
		return api.RecoverCatalog(ctx, confirm, false)
	})
	if err == nil {
		r.result.Counts["recoveries with "+confirm]++
	}
	r.history.catalogRecovered(r.now)
}

// recoverGroups recovers one group without a leader, or all of them at once as "group recover --all" does.
func (r *runbookRun) recoverGroups(s *fleetview.Status) {
	var names []string
	_ = r.command("list the groups", func(ctx context.Context, api *fleet.Node) error { // the next round tries again
		groups, err := api.ListGroups(ctx, fleet.GroupFilter{Used: true}, "", 1000)
		for _, g := range groups {
			if (g.Leader == "" && !g.ElectsWhenCalled) || reports(s, g.Name) {
				names = append(names, g.Name)
			}
		}
		return err
	})
	for _, p := range s.Problems { // groups that linger are in no list
		if (p.Kind == "no_leader" || p.Kind == "no_quorum") && !slices.Contains(names, p.Thing) {
			names = append(names, p.Thing)
		}
	}
	m := r.operatorsNode()
	if len(names) == 0 || m == nil {
		return
	}
	if r.chance(30) {
		names = []string{pick(r.random, names...)}
	}
	r.nextStep()
	var hopeless []string
	next := 0
	_ = r.through(slices.Repeat([]*machine{m}, len(names)), func(ctx context.Context, _ *machine, api *fleet.Node) error {
		name := names[next]
		next++
		err := r.giveUpGroup("groups recovered", name, func() error { return api.Recover(ctx, name, name) })
		if errors.Is(err, fleet.ErrRefused) && hasNoSurvivor(err) && reports(s, name) {
			hopeless = append(hopeless, name)
		}
		return err
	})
	for _, name := range hopeless {
		r.nextStep()
		if r.removeGroup("groups removed without a survivor", name) == nil {
			r.saved.missing = append(r.saved.missing, name)
		}
	}
}

func hasNoSurvivor(refusal error) bool {
	text := refusal.Error()
	return strings.Contains(text, "nothing to recover from") || strings.Contains(text, "remove the group")
}

// reports tells whether the status has a problem about a group.
func reports(s *fleetview.Status, name string) bool {
	return slices.ContainsFunc(s.Problems, func(p fleetview.Problem) bool { return p.Thing == name })
}

func (r *runbookRun) removeGroup(count, name string) error {
	return r.command("remove "+name, func(ctx context.Context, api *fleet.Node) error {
		return r.giveUpGroup(count, name, func() error { return api.RemoveConsensusGroup(ctx, name) })
	})
}

// giveUpGroup runs a command by which the operator agrees to lose writes of the group that has a name.
func (r *runbookRun) giveUpGroup(count, name string, do func() error) error {
	r.history.targets[name] = true
	defer delete(r.history.targets, name)
	err := do()
	r.logf("runbook: %s: %s: %v", count, name, err)
	if err == nil {
		r.result.Counts[count]++
		r.groupReplaced(name)
	}
	return err
}

// replaceLostNodes forgets the nodes that are down, and starts a new node for each that is still lost.
func (r *runbookRun) replaceLostNodes(s *fleetview.Status) {
	for _, n := range s.Nodes {
		if n.Alive {
			continue
		}
		r.nextStep()
		r.history.forgets(r.now)
		_ = r.command("forget "+n.Name, func(ctx context.Context, api *fleet.Node) error { // the next round tries again
			return api.Forget(ctx, n.ID.String(), false)
		})
	}
	for _, l := range r.lost {
		if !l.replaced && len(r.machines)-len(r.lost) < 5 {
			l.replaced = true
			r.addMachine(l.zone)
		}
	}
}
