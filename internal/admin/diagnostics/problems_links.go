package diagnostics

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// maxLinksNamed is the maximum number of links that a problem names.
const maxLinksNamed = 4

// linkProblems makes one problem of the broken links between two zones, and one of the lossy links. It leaves out those that a certificate explains.
func linkProblems(faulty faultyLinks, refused distrust, zones zoning, ns catalog.Names, now time.Time) (out []view.Problem) {
	for _, state := range []string{view.LinkBroken, view.LinkLossy} {
		byZones := make(map[pair[string]][]pair[ident.NodeID])
		for _, ends := range sortedPairs(faulty) {
			if faulty[ends].State == state && !refused.between(ends[0], ends[1]) {
				byZones[zones.of(ends)] = append(byZones[zones.of(ends)], ends)
			}
		}
		all := sortedPairs(byZones)
		for _, between := range all[:min(len(all), maxProblems)] {
			out = append(out, linkProblem(between, byZones[between], faulty, ns, now))
		}
	}
	return out
}

// linkProblem describes links that have the same state.
func linkProblem(zones pair[string], links []pair[ident.NodeID], faulty faultyLinks, ns catalog.Names, now time.Time) view.Problem {
	var named []string
	sum := badLink{Relayed: true}
	for _, ends := range links {
		l, names := faulty[ends], pairOf(ns.Of(ends[0]), ns.Of(ends[1]))
		named = append(named, names[0]+" and "+names[1])
		sum = badLink{State: l.State, For: max(sum.For, l.For), Relayed: sum.Relayed && l.Relayed, Err: cmp.Or(sum.Err, l.Err)}
	}
	slices.Sort(named)
	p := view.Problem{Thing: fmt.Sprintf("zones %s and %s", zones[0], zones[1]), Since: now.Add(-sum.For).UTC().Truncate(time.Second)}
	if zones[0] == zones[1] {
		p.Thing = "zone " + zones[0]
	}
	which := first(named, maxLinksNamed)
	if sum.State == view.LinkLossy {
		p.Kind, p.Reason = "link_lossy", "the network loses or delays packets between nodes "+which
		p.Remedy = "check the network between these nodes for congestion, faulty equipment and a wrong MTU"
	} else {
		p.Kind, p.Reason = "link_broken", "the network is broken between nodes "+which
		p.Remedy = "check the routes and firewalls between these nodes, in both directions, and that large packets pass (MTU)"
		if sum.Err != "" {
			p.Reason += " (" + sum.Err + ")"
		}
	}
	if sum.Relayed {
		p.Reason += "; calls go through other nodes, and take longer"
	} else {
		p.Reason += "; no other node has good links to both ends, so calls may be slow or fail"
	}
	p.Remedy += "; the nodes are running, so do not restart them"
	return p
}

// catalogLeader returns the leader of the catalog as far as this node's member knows it, or 0. A member that does not vote starts no election,
// so it would name a leader that is long gone.
func (in *Inspector) catalogLeader() ident.NodeID {
	leader := in.Router.CatalogLeader()
	if l, _ := in.Health.Links().To(leader); l.Silent && !in.Peers.Hears(leader) {
		return 0
	}
	return leader
}

// ReachesCatalog reports whether this node knows a leader of the catalog. It need not know one if the leader may be a voter behind a broken link, and it
// reaches most voters, since its calls then go through a third node.
func (in *Inspector) ReachesCatalog() bool {
	if in.catalogLeader() != 0 {
		return true
	}
	ctx, cancel := in.Exec.WithTimeout(in.Exec.Context(), time.Second)
	defer cancel()
	voters, _ := in.catalogVoters(ctx)
	reached, hidden := 0, false
	for _, id := range voters {
		l, known := in.Health.Links().To(id)
		if id == in.ID || known && (!l.Silent && !l.Unheard || l.Relay != 0) {
			reached++
		}
		hidden = hidden || l.IsBad() && l.Relay != 0
	}
	return hidden && 2*reached > len(voters) && in.catalogFailure() == ""
}

// withIsolation puts a warning before the problems if this node reaches no majority of the catalog's voters. It cannot tell whether they are down
// or it is cut off, and a recovery on the wrong side of a partition splits the fleet. Nodes that have announced that they stop leave no such doubt.
func (in *Inspector) withIsolation(problems []view.Problem, voters []ident.NodeID, ns catalog.Names, table leaderTable) []view.Problem {
	if table.catalogLeader != 0 || len(table.refused) > 0 {
		return problems
	}
	var missing []ident.NodeID
	for _, id := range voters {
		m, known := in.Peers.Gossip.Member(id)
		if !in.Peers.Hears(id) && !m.Left && (known || !in.Peers.JustStarted()) || slices.Contains(table.unresponsive, id) {
			missing = append(missing, id)
		}
	}
	if len(missing) == 0 || 2*len(missing) < len(voters) {
		return problems
	}
	return isolated(problems, in.name(), ns.AllOf(missing), len(voters))
}

func isolated(problems []view.Problem, node string, missing []string, voters int) []view.Problem {
	for i, p := range problems {
		if givesUp(p) || p.Kind == "catalog_no_leader" {
			problems[i].Remedy = fmt.Sprintf("first make sure that node %s is not the one that is cut off; then %s", node, p.Remedy)
		}
	}
	others := strings.Join(slices.Sorted(slices.Values(missing)), ", ")
	return slices.Insert(problems, 0, view.Problem{
		Kind: view.ProblemIsolated, Thing: node,
		Reason: fmt.Sprintf("it reaches no majority of the catalog's %s, so it may be cut off from a fleet that works; it does not reach %s", count(voters, "voter"), others),
		Remedy: fmt.Sprintf("before you change anything, ask the other nodes (%s) too: fleetctl doctor. If those nodes are running, fix the network of node %s, and do not recover or forget anything", others, node),
	})
}

// onlyGossiping returns those of some nodes that gossip hears, but whose heartbeats do not arrive.
func (in *Inspector) onlyGossiping(nodes []ident.NodeID) []ident.NodeID {
	return slices.DeleteFunc(slices.Clone(nodes), func(id ident.NodeID) bool {
		l, _ := in.Health.Links().To(id)
		return !l.Silent || l.BadFor < silentAtBothEnds || !in.Peers.Hears(id)
	})
}

// hasBrokenLink reports whether the link between any two members of a group is broken.
func (in *Inspector) hasBrokenLink(g *catalog.Group, table leaderTable) bool {
	for ends, l := range in.faultyLinks(table) {
		_, one := catalog.MemberOn(g.Configured(), ends[0])
		_, other := catalog.MemberOn(g.Configured(), ends[1])
		if one && other && l.State == view.LinkBroken {
			return true
		}
	}
	return false
}
