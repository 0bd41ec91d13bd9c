package diagnostics

import (
	"cmp"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/routing/peers"
)

// refusals are the running processes that are refused because of their release.
type refusals []*peers.TooOld

// refused returns the processes that this node refuses, under the names that problems use for their nodes.
func (in *Inspector) refused() (all refusals) {
	for _, old := range in.Peers.Refused() {
		named := *old
		named.Name = cmp.Or(in.names()[old.Node], old.Name)
		all = append(all, &named)
	}
	return all
}

// of returns the refusal of a node, or nil.
func (r refusals) of(node ident.NodeID) *peers.TooOld {
	if i := slices.IndexFunc(r, func(old *peers.TooOld) bool { return old.Node == node }); i >= 0 {
		return r[i]
	}
	return nil
}

// causes reports whether a problem is about a refused node that does not take part in its groups. A group may have the same name.
func (r refusals) causes(p view.Problem) bool {
	switch p.Kind {
	case "members_unresponsive", "members_late", "infeasible":
		return slices.ContainsFunc(r, func(old *peers.TooOld) bool { return old.Name == p.Thing })
	}
	return false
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
	}
	return strings.HasPrefix(p.Command, "fleetctl group recover ") || strings.HasPrefix(p.Command, "fleetctl catalog recover ")
}

// adviseUpgrade replaces the remedies that would take a refused node for lost. Such a node runs, and may serve groups together with
// others of its release, so the mix of releases must end before anything is forgotten, recovered or removed.
func (r refusals) adviseUpgrade(problems []view.Problem) {
	if len(r) == 0 {
		return
	}
	for i, p := range problems {
		if r.causes(p) || givesUp(p) {
			problems[i].Remedy, problems[i].Command = peers.TooOldRemedy, ""
		}
	}
}
