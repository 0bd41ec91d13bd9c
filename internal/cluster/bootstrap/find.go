package bootstrap

import (
	"fmt"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/gossip"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// A fresh node gossips with everybody who contacts it, so it may see several fleets. This file decides which of them it
// joins, and whether it may create one instead. DESIGN.md gives the reasons.

// An Obstacle says why a fresh node neither joins nor creates a fleet, and what to do about it.
type Obstacle struct{ Reason, Remedy string }

func (o *Obstacle) Error() string { return o.Reason }

var errJoinOnly = &Obstacle{
	"it may only join a fleet (--join-only), and has found none",
	"check that --join leads to a running node of the fleet; to create a new fleet, " +
		"start its first nodes without --join-only",
}

// search is what a fresh node knows at one moment.
type search struct {
	self      gossip.Meta
	members   []gossip.Member
	seeds     []gossip.Seed
	listening bool // the join addresses may not have been tried yet
}

// decide returns the fleet that this fresh node joins now. If there is none, the node may take part in creating one,
// unless there is an obstacle.
func (b *Bootstrap) decide() (ident.FleetID, *Obstacle) {
	g := b.Peers.Gossip
	return search{g.Self(), g.Members(), g.Seeds(), b.listensFor() > 0}.decide()
}

// Obstacle returns what keeps this fresh node from both joining and creating a fleet, or nil.
func (b *Bootstrap) Obstacle() *Obstacle {
	_, obstacle := b.decide()
	return obstacle
}

func (s search) decide() (join ident.FleetID, obstacle *Obstacle) {
	if s.self.JoinOnly {
		obstacle = errJoinOnly
	}
	for _, m := range s.oneOfEachFleet() {
		name, sameList := nameOf(s.members, m.Fleet), s.sharesList(m.Fleet)
		listed := leadsTo(s.seeds, s.members, m.Fleet)
		switch {
		case s.self.FleetName != "" && name != s.self.FleetName:
			// If this may be the intended fleet, whose name is misspelled or not set yet, a new fleet would be a second one.
			if m.Alive && (sameList || name == "" && len(s.seeds) == 0 ||
				listed && (name == "" || !s.isListed() || s.self.JoinOnly)) {
				obstacle = s.otherName(m, name)
			}
		case sameList || listed:
			return m.Fleet, nil
		case s.self.FleetName != "" && (s.self.JoinOnly || !s.listening && !s.isListed()), s.hasNoAlternative():
			join = m.Fleet
		case s.self.FleetName != "":
			if m.Alive { // two fleets may have been given the same name
				obstacle = &Obstacle{
					fmt.Sprintf("a fleet that is also named %q has contacted it, "+
						"but has another join list and no node at this node's join addresses", name),
					fmt.Sprintf("to join that fleet, add %s to --join or use --join-only; to create a new fleet, "+
						"give it another name", m.Addr),
				}
			}
		case m.Alive && !s.allListedAnswer():
			obstacle = &Obstacle{
				fmt.Sprintf("fleet %s has contacted it, but has another join list and no node at this node's join addresses",
					m.Fleet),
				fmt.Sprintf("to join that fleet, add %s to --join; to create a new fleet, start all listed nodes, "+
					"or name it with --fleet", m.Addr),
			}
		}
	}
	if join != 0 {
		return join, nil
	}
	return 0, obstacle
}

// oneOfEachFleet returns one node of each fleet in sight, a living one if possible.
func (s search) oneOfEachFleet() (found []gossip.Member) {
	for _, m := range s.members {
		if m.Fleet == 0 {
			continue
		}
		if i := slices.IndexFunc(found, func(f gossip.Member) bool { return f.Fleet == m.Fleet }); i < 0 {
			found = append(found, m)
		} else if !found[i].Alive {
			found[i] = m
		}
	}
	return found
}

// sharesList reports whether a node of the fleet was given the same join list as this node.
func (s search) sharesList(fleet ident.FleetID) bool {
	return s.self.List != 0 && slices.ContainsFunc(s.members, func(m gossip.Member) bool {
		return m.Fleet == fleet && m.List == s.self.List
	})
}

func (s search) isListed() bool {
	return slices.ContainsFunc(s.seeds, func(seed gossip.Seed) bool { return seed.Node == s.self.Node })
}

func (s search) allListedAnswer() bool {
	return !slices.ContainsFunc(s.seeds, func(seed gossip.Seed) bool { return seed.Node == 0 })
}

// hasNoAlternative reports whether the join list gives no sign of another fleet: no other node answers at its
// addresses, and this node does not wait for others to create a fleet with them.
func (s search) hasNoAlternative() bool {
	if s.isListed() || len(s.seeds) == 0 {
		return !slices.ContainsFunc(s.seeds, func(seed gossip.Seed) bool { return seed.Node != s.self.Node })
	}
	return !s.listening && !slices.ContainsFunc(s.seeds, func(seed gossip.Seed) bool { return seed.Node != 0 })
}

func (s search) otherName(m gossip.Member, name string) *Obstacle {
	reason := fmt.Sprintf("it expects the fleet %q, but node %s at %s belongs to ", s.self.FleetName, m.Name, m.Addr)
	if name == "" {
		return &Obstacle{
			reason + "a fleet that has no name, or whose nodes disagree about it",
			"if that is the right fleet, first restart its nodes with --fleet " + s.self.FleetName +
				"; otherwise correct --join",
		}
	}
	return &Obstacle{
		reason + fmt.Sprintf("the fleet %q", name), "correct --fleet or --join; two fleets cannot share a join list",
	}
}

// leadsTo reports whether a living node of the fleet is at one of the join addresses.
func leadsTo(seeds []gossip.Seed, members []gossip.Member, fleet ident.FleetID) bool {
	return slices.ContainsFunc(seeds, func(seed gossip.Seed) bool {
		return seed.Fleet == fleet || slices.ContainsFunc(members, func(m gossip.Member) bool {
			return m.Node == seed.Node && m.Fleet == fleet
		})
	})
}

// JoinListOutdated reports whether this node's join list leads to no node of its fleet, not even to one that is down
// and may return.
func (b *Bootstrap) JoinListOutdated() bool {
	self, seeds, members := b.Peers.Gossip.Self(), b.Peers.Gossip.Seeds(), b.Peers.Gossip.Members()
	c := b.Catalog.View()
	if len(seeds) == 0 || c == nil || leadsTo(seeds, members, self.Fleet) {
		return false
	}
	// A program that lets the system choose the ports, as tests do, makes a new list for each start.
	otherList := func(m gossip.Member) bool { return m.List != 0 && m.List != self.List }
	if strings.HasSuffix(b.GossipAddr, ":0") && slices.ContainsFunc(members, otherList) {
		return false
	}
	if b.Peers.JustStarted() &&
		slices.ContainsFunc(seeds, func(seed gossip.Seed) bool { return seed.Err == nil || canMove(seed.Addr) }) {
		return false // an address was not tried yet, or DNS has yet to learn of the nodes
	}
	return !slices.ContainsFunc(c.Nodes(), func(node catalog.Node) bool {
		return !node.Forgotten && slices.Contains(b.Join, node.Gossip)
	})
}
