package diagnostics

import (
	"maps"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/routing/peers"
)

// refusals are the running processes that are refused because of their release.
type refusals []*peers.TooOld

// refusalsIn returns the processes that any of the nodes refuses, ordered by name.
func refusalsIn(setups map[ident.NodeID]setup) refusals {
	byName := make(map[string]*peers.TooOld)
	for _, node := range slices.Sorted(maps.Keys(setups)) {
		for _, old := range setups[node].Refused {
			if old != nil {
				byName[old.Name] = old
			}
		}
	}
	var all refusals
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		all = append(all, byName[name])
	}
	return all
}

// of returns the refusal of a node, or nil.
func (r refusals) of(name string) *peers.TooOld {
	if i := slices.IndexFunc(r, func(old *peers.TooOld) bool { return old.Name == name }); i >= 0 {
		return r[i]
	}
	return nil
}

func (r refusals) problems() (out []view.Problem) {
	for _, old := range r {
		out = append(out, view.Problem{
			Kind: "releases_differ", Thing: old.Name, Since: old.Since.UTC(), Reason: old.Reason() + ", so it counts as down", Remedy: peers.TooOldRemedy,
		})
	}
	return out
}

// givesUp reports whether the remedy of a problem may be to give up on a node or a group.
func givesUp(p view.Problem) bool {
	switch p.Kind {
	case "not_joined", "node_unreachable", "node_dead", "repair_held", "no_quorum", "groups_unknown", "removal_pending", "archive_at_risk":
		return true
	case "no_leader", "catalog_no_leader", "infeasible": // these also have causes other than missing nodes
		return strings.Contains(p.Remedy, " recover ")
	}
	return false
}

// adviseUpgrade replaces the remedies that would take a refused node for lost. Such a node runs, and may serve groups together with
// others of its release, so the mix of releases must end before anything is forgotten, recovered or removed.
func (r refusals) adviseUpgrade(problems []view.Problem) {
	if len(r) == 0 {
		return
	}
	for i, p := range problems {
		if r.of(p.Thing) != nil || givesUp(p) {
			problems[i].Remedy, problems[i].Command = peers.TooOldRemedy, ""
		}
	}
}
