package reconcile

import (
	"fmt"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/cluster/replicastatus"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// target is the configuration that a group should have.
type target struct {
	voters, learners []consensus.Member
	preferred        ident.NodeID // should lead; 0 for any
	provisional      bool         // a node is still catching up: the target may change when it has
	sizedByNodes     bool         // it has as many voters as the nodes that answer allow, and not as an operator asked for
	demotesActive    bool         // it takes the vote from a healthy node, so it must not rely on one that has just died
	hurried          bool         // the leader's node leaves for good, and the builds of all voters suit the group
}

func targetOf(g *catalog.Group) target {
	t := target{preferred: g.Preferred}
	for _, m := range g.Target {
		t.voters = append(t.voters, consensus.Member{ID: consensus.MemberID(m.ID), Node: uint64(m.Node)})
	}
	return t
}

// replicated reports whether the last change of members is finished, and the learners that become voters have caught up.
func (t target) replicated(s *consensus.Status) bool {
	return !s.ChangePending && !slices.ContainsFunc(s.Config.Learners, func(l consensus.Member) bool {
		behind, ok := replicastatus.Lag(s, l.ID)
		return (!ok || behind > replicastatus.CaughtUpEntries) && slices.Contains(t.voters, l)
	})
}

// nextChange adds the members that a configuration lacks as learners. If it lacks none, the change gives all members their roles in the target,
// except that the voter keep remains a voter. keep may be 0.
func (t target) nextChange(cfg *consensus.Configuration, keep consensus.MemberID) (change consensus.Change) {
	if add := slices.DeleteFunc(slices.Concat(t.voters, t.learners), func(m consensus.Member) bool { return cfg.Contains(m.ID) }); len(add) > 0 {
		return consensus.Change{AddLearners: add}
	}
	wantVoter, wantLearner := ids(t.voters), ids(t.learners)
	for _, m := range slices.Concat(cfg.Learners, cfg.Voters) {
		switch votes := cfg.IsVoter(m.ID); {
		case votes && (wantVoter[m.ID] || m.ID == keep):
		case wantVoter[m.ID]:
			change.Promote = append(change.Promote, m.ID)
		case !wantLearner[m.ID]:
			change.Remove = append(change.Remove, m.ID)
		case votes:
			change.Demote = append(change.Demote, m.ID)
		}
	}
	return change
}

type stepKind uint8

const (
	stepNone     stepKind = iota // the group is as it should be
	stepWait                     // the next step is not safe or not possible yet
	stepChange                   // change the configuration
	stepTransfer                 // transfer leadership
)

// step is the next thing to do on the way to a target.
type step struct {
	kind     stepKind
	change   consensus.Change
	to       ident.NodeID
	reason   string
	optional bool // a transfer that only balances leaders: it waits for the planner

	// If a change concerns voters, a majority of voters must answer first, and all of required. See rollCalls.
	voters, required []consensus.MemberID
}

func (s step) String() string {
	switch s.kind {
	case stepChange:
		return "change members: " + s.reason
	case stepTransfer:
		return "transfer leadership to " + s.reason
	case stepWait:
		return "wait: " + s.reason
	}
	return "nothing to do"
}

// nextStep decides the next safe step of a group from its leader's status. It is pure.
//
// The order is that of thesis 4.2. New members catch up as learners. A leader that leaves transfers leadership to a member
// that stays. Then one joint change promotes the new members and removes those that leave, so that the group never has fewer
// live voters than before. If no member stays, the leader leaves last.
//
// If the move is hurried and all new members may lead, the leader instead removes itself with the others, and its core
// picks the successor. That takes four log entries instead of seven, but commands in flight have to be sent again.
func nextStep(s *consensus.Status, t target, self ident.NodeID, mayLead, hears func(ident.NodeID) bool, name func(ident.NodeID) string) step {
	cfg := &s.Config
	switch {
	case cfg.Joint() || s.ChangePending:
		return step{kind: stepWait, reason: "a change of members is not finished"}
	case s.TransferTarget != 0:
		return step{kind: stepWait, reason: "leadership is being transferred"}
	case len(t.voters) == 0:
		return step{}
	}
	// 1. Missing members are added as learners.
	keep := s.ID // the leader leads the change, so it leaves after the others
	needsLeader := func(m consensus.Member) bool { return cfg.IsVoter(m.ID) || !mayLead(ident.NodeID(m.Node)) }
	if t.hurried && !slices.ContainsFunc(t.voters, needsLeader) {
		keep = 0
	}
	change := t.nextChange(cfg, keep)
	if len(change.AddLearners) > 0 {
		return step{kind: stepChange, change: change, reason: "add learners on " + nodesOf(change.AddLearners, name)}
	}
	// 2. Learners that become voters must have caught up.
	promote, remove, demote := change.Promote, change.Remove, change.Demote
	for _, id := range promote {
		if behind, ok := replicastatus.Lag(s, id); !ok || behind > replicastatus.CaughtUpEntries {
			l, _ := cfg.Member(id)
			return step{kind: stepWait, reason: fmt.Sprintf("the learner on node %s is %d entries behind", name(ident.NodeID(l.Node)), behind)}
		}
	}
	selfLeaves := cfg.IsVoter(s.ID) && !ids(t.voters)[s.ID]
	if selfLeaves && len(promote) > 0 {
		// Transfer leadership first if a member that stays can lead. The new leader then promotes and removes in one change,
		// and the group never has a voter too many.
		stays := func(id ident.NodeID) bool {
			return mayLead(id) && slices.ContainsFunc(t.voters, func(m consensus.Member) bool { return ident.NodeID(m.Node) == id })
		}
		if to, ok := successor(s, t.preferred, self, stays); ok {
			return step{kind: stepTransfer, to: to, reason: "node " + name(to) + ": this node leaves the group"}
		}
	}
	if len(promote)+len(remove)+len(demote) > 0 {
		next := step{
			kind: stepChange, change: change, reason: describeChange(cfg, promote, remove, demote, name),
			voters: votersAfter(cfg, change), required: promote,
		}
		if t.sizedByNodes && len(t.voters) > len(cfg.Voters) || t.demotesActive {
			next.required = next.voters // a voter that has just died must not raise the quorum
		}
		if !next.answered(s, 0) {
			return step{kind: stepWait, reason: "without the members that leave, there would be no live quorum"}
		}
		if len(promote) == 0 && len(next.voters) == len(cfg.Voters) {
			next.voters = nil // only learners leave
		}
		return next
	}
	// 3. Leadership.
	if selfLeaves {
		// If the nodes of all that stay are draining as well, one of them leads for now.
		for _, can := range []func(ident.NodeID) bool{mayLead, hears} {
			if to, ok := successor(s, t.preferred, self, can); ok {
				return step{kind: stepTransfer, to: to, reason: "node " + name(to) + ": this node leaves the group"}
			}
		}
		return step{kind: stepWait, reason: "no other member can lead yet"}
	}
	if t.preferred != 0 && t.preferred != self && mayLead(t.preferred) {
		for _, v := range cfg.Voters {
			if ident.NodeID(v.Node) == t.preferred {
				if behind, ok := replicastatus.Lag(s, v.ID); ok && behind <= replicastatus.CaughtUpEntries {
					return step{kind: stepTransfer, to: t.preferred, reason: "node " + name(t.preferred) + ": it is the preferred leader", optional: true}
				}
			}
		}
	}
	return step{}
}

// describeChange names the nodes whose members a change promotes, removes and demotes.
func describeChange(cfg *consensus.Configuration, promote, remove, demote []consensus.MemberID, name func(ident.NodeID) string) string {
	var out []string
	for _, does := range []struct {
		what string
		ids  []consensus.MemberID
	}{{"promote", promote}, {"remove", remove}, {"demote", demote}} {
		var ms []consensus.Member
		for _, m := range slices.Concat(cfg.Voters, cfg.Learners) {
			if slices.Contains(does.ids, m.ID) {
				ms = append(ms, m)
			}
		}
		if len(ms) > 0 {
			out = append(out, does.what+" "+nodesOf(ms, name))
		}
	}
	return strings.Join(out, "; ")
}

func ids(ms []consensus.Member) map[consensus.MemberID]bool {
	out := make(map[consensus.MemberID]bool, len(ms))
	for _, m := range ms {
		out[m.ID] = true
	}
	return out
}

func nodesOf(ms []consensus.Member, name func(ident.NodeID) string) string {
	s := ""
	for i, m := range ms {
		if i > 0 {
			s += ", "
		}
		s += name(ident.NodeID(m.Node))
	}
	return s
}

// votersAfter returns the voters after a change.
func votersAfter(cfg *consensus.Configuration, change consensus.Change) []consensus.MemberID {
	voters := slices.Clone(change.Promote)
	for _, v := range cfg.Voters {
		if !slices.Contains(change.Remove, v.ID) && !slices.Contains(change.Demote, v.ID) {
			voters = append(voters, v.ID)
		}
	}
	return voters
}

// promotedSuffice reports whether a leader and the members that a change promotes are a majority of the voters after it.
func (s step) promotedSuffice(leader consensus.MemberID) bool {
	count := len(s.change.Promote)
	if slices.Contains(s.voters, leader) {
		count++
	}
	return count > len(s.voters)/2
}

// answered reports whether the members that a change relies on were heard lately and have stored the log up to an index.
func (s step) answered(status *consensus.Status, index uint64) bool {
	stored := 0
	for _, id := range s.voters {
		if behind, ok := replicastatus.Lag(status, id); ok && status.Last >= index+behind {
			stored++
		} else if slices.Contains(s.required, id) {
			return false
		}
	}
	return stored > len(s.voters)/2
}

// successor picks the next leader: the preferred one, or the one that is least behind.
func successor(s *consensus.Status, preferred, self ident.NodeID, mayLead func(ident.NodeID) bool) (ident.NodeID, bool) {
	var best ident.NodeID
	least := uint64(replicastatus.CaughtUpEntries + 1)
	for _, v := range s.Config.Voters {
		node := ident.NodeID(v.Node)
		if node == self || !mayLead(node) {
			continue
		}
		behind, ok := replicastatus.Lag(s, v.ID)
		if !ok || behind > replicastatus.CaughtUpEntries {
			continue
		}
		if node == preferred {
			return node, true
		}
		if behind < least {
			best, least = node, behind
		}
	}
	return best, best != 0
}
