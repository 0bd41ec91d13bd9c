package consensus

import (
	"slices"

	"github.com/raftfleet/raftfleet/consensus/quorum"
)

// A Poll is one round of heartbeats from a leader that rests without a Core. Once it is confirmed, no other member had
// become leader when it began. So the state at the leader's last entry answers a read that began before the poll.
//
// The leader's whole log must be committed, and must end with an entry of its term. Its configuration must not be
// joint. Round must be larger than Rested.Round and replace it, so that no answer counts for two rounds.
type Poll struct {
	Leader      MemberID
	Term, Round uint64
	Voters      []Member // including the leader

	answered []MemberID
}

// Heartbeat returns the message that asks a voter. It asks for no lease, and tells of no commit.
func (p *Poll) Heartbeat(to MemberID) Message {
	return Message{Kind: MsgHeartbeat, From: p.Leader, To: to, Term: p.Term, Context: p.Round}
}

// Step counts a message from a node, and reports whether it is an answer to this poll.
func (p *Poll) Step(node uint64, m *Message) bool {
	if m.Kind != MsgHeartbeatReply || m.To != p.Leader || m.From == p.Leader {
		return false
	}
	if m.Term != p.Term || m.Context != p.Round {
		return false
	}
	if !slices.ContainsFunc(p.Voters, func(v Member) bool { return v.ID == m.From && v.Node == node }) {
		return false
	}
	if !slices.Contains(p.answered, m.From) {
		p.answered = append(p.answered, m.From)
	}
	return true
}

// Missing returns how many more voters must answer. The poll is confirmed when that is 0.
func (p *Poll) Missing() int { return max(0, quorum.Majority(len(p.Voters))-1-len(p.answered)) }
