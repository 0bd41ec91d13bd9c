package sim

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	fleetview "github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// harmlessProblems describe the past or the layout of the fleet. Duplicates are left to fixDuplicates.
var harmlessProblems = []string{
	"catalog_replaced", "calls_failing", "join_list_outdated", "infeasible", "node_slow", duplicatesProblem,
}

const duplicatesProblem = "global_index_duplicates"

// complaints returns the problems that must be gone when a runbook ends.
func (r *runbookRun) complaints(s *fleetview.Status) []fleetview.Problem {
	return slices.DeleteFunc(slices.Clone(s.Problems), func(p fleetview.Problem) bool {
		return slices.Contains(harmlessProblems, p.Kind)
	})
}

// unhealthy returns why the operator is not done yet, or nil.
func (r *runbookRun) unhealthy(s *fleetview.Status) error {
	if problems := r.complaints(s); len(problems) > 0 || s.GroupsWithoutLeader > 0 {
		return fmt.Errorf("%d groups have no leader, and the problems are %+v", s.GroupsWithoutLeader, problems)
	}
	if len(r.saved.missing) > 0 {
		return fmt.Errorf("%v cannot be restored", r.saved.missing)
	}
	return r.unready()
}

// unready returns why a node that is not lost is not ready, or nil.
func (r *runbookRun) unready() error {
	present := slices.DeleteFunc(slices.Clone(r.machines), func(m *machine) bool {
		return slices.ContainsFunc(r.lost, func(l *lostNode) bool { return l.machine == m })
	})
	if slices.ContainsFunc(present, func(m *machine) bool { return !m.serves() }) {
		return errors.New("a node is not running")
	}
	return r.through(present, func(_ context.Context, _ *machine, api *fleet.Node) error { return api.Ready() })
}

func (r *runbookRun) checkVersion(ctx context.Context, m *machine) {
	s, _ := m.api.Status(ctx) // after an error, the version is 0
	version := s.ClusterVersion
	if version != 0 && version < r.version {
		r.violate(Versioned, "node %d reports the cluster version %d after %d", m.node.id, version, r.version)
	}
	r.version = max(r.version, version)
}

// checkRecords checks that the status soon reports each record whose replicas have all been deleted.
func (r *runbookRun) checkRecords(s *fleetview.Status) {
	for _, g := range r.catalog.machine.Groups("", 0) {
		hosted := slices.ContainsFunc(r.groupOf(g.ID).replicas, func(s *replica) bool { return !s.removed && !s.node.gone })
		since, known := r.silent[g.ID]
		switch {
		case hosted || reports(s, g.Name) || s.Catalog.Leader == "":
			delete(r.silent, g.ID)
		case !known:
			r.silent[g.ID] = r.now
		case r.now-since > int64(time.Minute):
			r.violate(Reported, "%s (group %d) has no replicas, and the problems are %+v", g.Name, g.ID, s.Problems)
		}
	}
}

// finish stops the callers, checks that the fleet is healthy and usable, and then judges the history.
func (r *runbookRun) finish() {
	r.calling = false
	r.Wait(5 * time.Second)
	r.recoverFleet()
	if r.chance(25) { // it takes long, because ended groups keep their replicas for a minute
		r.eventually("the fleet does not settle", 3*time.Minute, r.unsettled)
	}
	r.checkNames()
	r.eventually("the index is wrong", time.Minute, r.fixDuplicates)
	// The planner takes a minute to cancel the replacement of a lingering group, if a power failure has interrupted it.
	r.eventually("the fleet is not usable", 70*time.Second, r.useEverything)

	// A wrong answer says more than the trouble that follows from it.
	later := r.failure
	r.failure = nil
	r.checkHistory()
	if r.failure == nil {
		r.failure = later
	}
	r.destroy()
	r.result.Simulated += time.Duration(r.now)
}

// unsettled returns how the replicas on the nodes differ from those in the catalog, or nil.
func (r *runbookRun) unsettled() error {
	if problem := r.problemOf(); problem != "" {
		return errors.New(problem)
	}
	return nil
}

// checkNames looks at the groups that a recovered catalog lists as NAME.ID.
func (r *runbookRun) checkNames() {
	c := r.catalog.machine
	for _, g := range c.Groups("", 0) {
		name, renamed := strings.CutSuffix(g.Name, "."+g.ID.String())
		if holder, taken := c.Group(name); renamed && taken && holder.ID < g.ID && g.Phase == catalog.Serving {
			r.violate(Newest, "group %d has the name %s, and the later group %d is %s", holder.ID, name, g.ID, g.Name)
		}
	}
}

// fixDuplicates checks that the index finds the owner of each key, or that the status reports a duplicate. It then
// takes the key from all boxes but one, as docs/operations/indexes.md says.
func (r *runbookRun) fixDuplicates() error {
	anyOne := []*machine{pick(r.random, r.machines...)}
	return r.through(anyOne, func(ctx context.Context, m *machine, api *fleet.Node) error {
		owners, err := r.ownersOfKeys(ctx, m)
		if err != nil {
			return err
		}
		for _, key := range slices.Sorted(maps.Keys(owners)) {
			names := owners[key]
			hit, _, err := r.app.owner(ctx, api, key)
			switch {
			case len(names) > 1 && !r.reportsDuplicates(ctx, api):
				return fmt.Errorf("%v have %s, and the status reports no duplicate", names, key)
			case len(names) > 1:
				r.result.Counts["duplicates reported and fixed"]++
				err = r.writeBox(ctx, m, names[1], boxWrite{SetsKey: true})
				return errors.Join(fmt.Errorf("%v have %s", names, key), err)
			case err != nil:
				return err
			case hit.Object != names[0]:
				r.violate(Unique, "%s has %s, and the index finds %q", names[0], key, hit.Object)
			}
		}
		return nil
	})
}

func (r *runbookRun) reportsDuplicates(ctx context.Context, api *fleet.Node) bool {
	s, err := api.Status(ctx)
	return err == nil && slices.ContainsFunc(s.Problems, func(p fleetview.Problem) bool {
		return p.Kind == duplicatesProblem
	})
}

func (r *runbookRun) ownersOfKeys(ctx context.Context, m *machine) (map[string][]string, error) {
	names, err := r.listBoxes(ctx, m, false)
	if err != nil {
		return nil, err
	}
	owners := make(map[string][]string)
	for _, name := range names {
		b, err := r.readBox(ctx, m, name)
		if err != nil {
			return nil, err
		}
		if b.Key != "" {
			owners[b.Key] = append(owners[b.Key], name)
		}
	}
	return owners, nil
}

// useEverything creates a box with a new key, writes to all others, and lists them, through every node.
func (r *runbookRun) useEverything() error {
	return r.through(r.machines, func(ctx context.Context, m *machine, _ *fleet.Node) error {
		r.checkVersion(ctx, m)
		err := r.writeBox(ctx, m, "of-"+m.name, boxWrite{SetsKey: true, Key: m.name})
		for i := range boxNames {
			err = errors.Join(err, r.writeBox(ctx, m, boxName(i), boxWrite{}))
		}
		_, unlisted := r.listBoxes(ctx, m, true)
		return errors.Join(err, unlisted)
	})
}
