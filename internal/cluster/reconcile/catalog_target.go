package reconcile

import (
	"slices"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/cluster/planner"
	"github.com/raftfleet/raftfleet/internal/cluster/replicastatus"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

// catalogTarget returns the configuration that the catalog's own group should have. The catalog has no record of that
// group. Its leader computes the configuration from the list of nodes.
func (r *Reconciler) catalogTarget(c catalog.View, s *consensus.Status) target {
	limits, _ := planner.FromSettings(c.Settings(), r.Limits)
	t := catalogTarget(c, s, r.Peers.Hears, func(voter consensus.MemberID, answers bool) bool {
		return r.silent.note(s.Term, voter, answers, r.Exec.Now()) > limits.StuckAfter
	})
	cannotStore := func(m consensus.Member) bool { return r.Health.DiskFull(ident.NodeID(m.Node)) }
	// Waiting for that one would never end.
	t.demotesActive = t.demotesActive && !slices.ContainsFunc(t.voters, cannotStore)
	return t
}

// catalogTarget makes every holder a member and some of them voters. A node whose member has not caught up is not
// chosen as a new voter while another one is ready. lost reports whether a voter has not answered for too long, although
// its node is there.
func catalogTarget(
	c catalog.View, s *consensus.Status, hears func(ident.NodeID) bool,
	lost func(voter consensus.MemberID, answers bool) bool,
) target {
	nodes := c.Nodes()
	candidates := make([]placement.Node, 0, len(nodes))
	memberOf := make(map[ident.NodeID]ident.MemberID, len(nodes))
	t := target{sizedByNodes: true, provisional: awaitsHolders(nodes, hears)}
	for _, node := range nodes {
		if !node.HoldsTable() || node.State == placement.Dead {
			continue
		}
		memberOf[node.ID] = node.Member
		state, member := node.State, consensus.MemberID(node.Member)
		switch behind, answers := replicastatus.Lag(s, member); {
		case !hears(node.ID):
			switch state {
			case placement.Active:
				state = placement.Suspect // keeps a vote that it has, and gets no new one
			case placement.Draining:
				state = placement.Suspect // it stopped before its drain was done, and will continue with its members
				if c.NumHosted(node.ID) == 0 {
					state = placement.Dead
				}
			case placement.Inactive:
				state = placement.Dead // it was drained and stopped
			}
		case s.Config.IsVoter(member):
			if lost(member, answers) {
				state = placement.Dead
			}
		case state == placement.Active && (!answers || behind > replicastatus.CaughtUpEntries):
			state, t.provisional = placement.Suspect, true
		}
		candidates = append(candidates, placement.Node{ID: node.ID, Zone: node.Zone, Weight: node.Weight, State: state})
	}
	for i := range candidates {
		// A node that leaves for good does not stay as a third voter, unless its successor is still catching up.
		if node, _ := c.Node(candidates[i].ID); node.State == placement.Inactive && node.Departure() == catalog.Leaving {
			candidates[i].State = placement.Dead
			if t.provisional && hears(node.ID) {
				candidates[i].State = placement.Draining
			}
		}
	}
	var voting []ident.NodeID
	for _, v := range s.Config.Voters {
		voting = append(voting, ident.NodeID(v.Node))
	}
	chosen := placement.CatalogVoters(candidates, voting)
	if pair := votersAwaitingThird(nodes, candidates, voting, hears); len(chosen) == 1 && pair != nil {
		chosen, t.provisional = pair, true
	}
	votes := make(map[ident.NodeID]bool)
	for _, id := range chosen {
		votes[id] = true
	}
	isDemoted := func(n placement.Node) bool {
		return n.State == placement.Active && !votes[n.ID] && slices.Contains(voting, n.ID)
	}
	isDoubtful := func(n placement.Node) bool { return n.State != placement.Active && votes[n.ID] }
	t.demotesActive = slices.ContainsFunc(candidates, isDemoted) && !slices.ContainsFunc(candidates, isDoubtful)
	for _, node := range candidates {
		m := consensus.Member{ID: consensus.MemberID(memberOf[node.ID]), Node: uint64(node.ID)}
		if votes[node.ID] {
			t.voters = append(t.voters, m)
		} else {
			t.learners = append(t.learners, m)
		}
	}
	return t
}

// awaitsHolders reports whether too few holders are active for three voters, and a subscriber is about to become one.
func awaitsHolders(nodes []catalog.Node, hears func(ident.NodeID) bool) bool {
	holders, subscribers := 0, 0
	for _, node := range nodes {
		if node.HoldsTable() && node.InService() {
			holders++
		} else if node.Subscribes && node.State == placement.Active && hears(node.ID) {
			subscribers++
		}
	}
	return holders < 3 && subscribers > 0
}

// votersAwaitingThird returns the two voters that are left while a third node runs and is about to vote, or else nil. A node whose member
// of the catalog is rebuilt is dead, then joins, and then catches up. With one voter meanwhile, changes would be on a single disk.
func votersAwaitingThird(nodes []catalog.Node, candidates []placement.Node, voting []ident.NodeID, hears func(ident.NodeID) bool) []ident.NodeID {
	var pair []ident.NodeID
	for _, node := range candidates {
		if node.State == placement.Active && slices.Contains(voting, node.ID) {
			pair = append(pair, node.ID)
		}
	}
	comes := func(node catalog.Node) bool {
		return node.State != placement.Draining && node.State != placement.Inactive && hears(node.ID) && !slices.Contains(pair, node.ID)
	}
	if len(pair) != 2 || !slices.ContainsFunc(nodes, comes) {
		return nil
	}
	return pair
}

// silentVoters remembers since when voters of the catalog have not answered its leader, which is this node.
type silentVoters struct {
	mu    sync.Mutex
	term  uint64
	since map[consensus.MemberID]time.Time
}

// note returns for how long a voter has not answered.
func (v *silentVoters) note(term uint64, voter consensus.MemberID, answers bool, now time.Time) time.Duration {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.term != term || v.since == nil {
		v.term, v.since = term, make(map[consensus.MemberID]time.Time)
	}
	if answers {
		delete(v.since, voter)
		return 0
	}
	since, known := v.since[voter]
	if !known {
		v.since[voter], since = now, now
	}
	return now.Sub(since)
}
