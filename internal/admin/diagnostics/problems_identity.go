package diagnostics

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/gossip"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// refusalShown is how long a status names a refused process if its node is alive. Otherwise it names the process until the
// node returns.
const refusalShown = 10 * time.Minute

// copyProblems describes processes that this node refused because they use a copy of another node's data folder.
func (in *Inspector) copyProblems() []view.Problem {
	var out []view.Problem
	for id, r := range in.Bootstrap.Starts.Refusals() {
		if in.Peers.Hears(id) && in.Exec.Now().Sub(r.At) > refusalShown {
			continue
		}
		out = append(out, view.Problem{
			Kind: "identity", Thing: r.Name, Since: r.At.UTC(),
			Reason: fmt.Sprintf("node %s refused a process at %s that uses a data directory of node %s: %s", in.name(), r.Addr, r.Name, r.Reason),
			Remedy: "run only one process per data directory, and never start an older copy of one; see the log of the refused process",
		})
	}
	return out
}

// addrRemedy is the remedy for gossip.AddrError.
const addrRemedy = "check the name servers, that they know the name, and --advertise-gossip; " +
	"the node picks up the change automatically"

// predecessorGone is how long gossip may take a crashed node for alive after another one has started in its place.
const predecessorGone = 15 * time.Second

// sharedAddressProblems describes running nodes that advertise the same address. Their connections from before may
// still work, so nothing else shows this until one of them breaks.
func (in *Inspector) sharedAddressProblems(ns catalog.Names) (out []view.Problem) {
	links, own := in.Health.Links(), in.Peers.Gossip.Self()
	exchangesHeartbeats := func(m gossip.Member) bool { return m.Node == own.Node || links.Hears(m.Node, m.Boot) }
	isNew := func(m gossip.Member) bool { return in.Exec.Now().Sub(m.Since) < predecessorGone }
	membersAt := make(map[string][]gossip.Member)
	for _, m := range in.Peers.Gossip.Members() {
		if m.Fleet == own.Fleet && ((m.Alive && !m.Suspect) || exchangesHeartbeats(m)) {
			for _, addr := range slices.Compact([]string{m.Addr, m.Wire}) {
				membersAt[addr] = append(membersAt[addr], m)
			}
		}
	}
	for _, addr := range slices.Sorted(maps.Keys(membersAt)) {
		members := membersAt[addr]
		if addr == "" || len(members) < 2 {
			continue
		}
		recent := slices.ContainsFunc(members, isNew)
		var names []string
		for _, m := range members {
			if !recent || exchangesHeartbeats(m) {
				names = append(names, cmp.Or(m.Name, ns.Of(m.Node)))
			}
		}
		slices.Sort(names)
		if len(names) > 1 {
			out = append(out, view.Problem{
				Kind: "address_shared", Thing: names[0],
				Reason: fmt.Sprintf("several nodes advertise the address %s: %s", addr, first(names, maxWithoutUDP)),
				Remedy: "give each of them an address of its own, with --advertise-gossip and --advertise-listen",
			})
		}
	}
	return out
}

// clockProblem describes a clock that differs from those of most nodes.
func clockProblem(node string, ahead time.Duration) view.Problem {
	where := "ahead of"
	if ahead < 0 {
		ahead, where = -ahead, "behind"
	}
	return view.Problem{
		Kind: "clock_differs", Thing: node, Reason: fmt.Sprintf("its clock is %s %s those of the other nodes", ahead.Round(time.Second), where),
		Remedy: "correct the clock and synchronize it with NTP; in a fleet of two nodes, either clock may be wrong. Groups use the median of all clocks",
	}
}

// maxForeign is the maximum number of nodes of other fleets that a status names.
const maxForeign = 5

// foreignProblems describes nodes of other fleets that tried to talk to this node lately.
func (in *Inspector) foreignProblems() []view.Problem {
	own := in.Peers.Gossip.Self().Fleet
	var out []view.Problem
	for i, s := range in.Peers.Gossip.ForeignNodes() {
		if i == maxForeign {
			break
		}
		out = append(out, view.Problem{
			Kind: "other_fleet", Thing: in.name(), Since: s.At.UTC(),
			Reason: fmt.Sprintf("node %s at %s belongs to fleet %s, but this node, %s, belongs to fleet %s, so they refuse each other", s.Name, s.Addr, s.Fleet, in.name(), own),
			Remedy: "check the join addresses of both nodes; a node can only join another fleet with an empty data directory, so drain it first if you need its groups",
		})
	}
	return out
}
