package diagnostics

import (
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/gossip"
)

// suspectsDNS reports whether the names of the join list may be right although they lead nowhere now.
func (in *Inspector) suspectsDNS() bool {
	return in.Peers.Gossip.AddrError() != nil || slices.ContainsFunc(in.Peers.Gossip.Seeds(), func(s gossip.Seed) bool {
		dns, failed := errors.AsType[*net.DNSError](s.Err)
		return failed && !dns.IsNotFound
	})
}

// joinProblems describes settings of this node that do no harm now, but with which a new node would not join the fleet.
func (in *Inspector) joinProblems() (out []view.Problem) {
	self := in.Peers.Gossip.Self()
	if self.Fleet == 0 {
		return nil
	}
	if in.Bootstrap.JoinListOutdated() && !in.suspectsDNS() {
		out = append(out, view.Problem{
			Kind: "join_list_outdated", Thing: in.name(),
			Reason: fmt.Sprintf("its join list (%s) leads to no node of this fleet, "+
				"so new nodes with that list cannot join, and could create a second fleet", first(in.Join, maxJoinNamed)),
			Remedy: "point the list's DNS names at running nodes, " +
				"or put their gossip addresses into --join and restart the nodes one at a time; " +
				"--join-only rules out a second fleet",
		})
	}
	if self.FleetName == "" || self.FleetName == in.Bootstrap.NameOfFleet() {
		return out
	}
	members := in.Peers.Gossip.Members()
	differs := func(m gossip.Member) bool {
		return m.Fleet == self.Fleet && m.FleetName != "" && m.FleetName != self.FleetName
	}
	if i := slices.IndexFunc(members, differs); i >= 0 {
		out = append(out, view.Problem{
			Kind: "fleet_name_differs", Thing: in.name(),
			Reason: fmt.Sprintf("it calls the fleet %q, but node %s calls it %q, so new nodes may refuse to join",
				self.FleetName, members[i].Name, members[i].FleetName),
			Remedy: "restart the nodes that have the wrong name with the right --fleet",
		})
	}
	return out
}
