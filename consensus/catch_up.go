package consensus

import "slices"

// A CatchUp sends one follower what it lacks, while the leader sleeps or rests without a Core. It first asks where the
// follower's log ends, and then sends the rest or a snapshot in one message. These are the messages that the leader
// would send if it were awake, so a follower cannot tell the difference, and they stay valid however late they arrive.
//
// The leader's whole log must be committed, and must end with an entry of its term.
type CatchUp struct {
	Leader            MemberID
	Follower          Member
	Term, Last, Round uint64
}

// A CatchUpAnswer is what a message says about the follower of a CatchUp.
type CatchUpAnswer uint8

const (
	// Unrelated is any message that only a Core can use.
	Unrelated CatchUpAnswer = iota
	// Lacking says that the follower's log ends at the message's HintIndex, with an entry of HintTerm.
	Lacking
	// Complete says that the follower has stored the whole log.
	Complete
)

// Probe returns the first message.
func (u *CatchUp) Probe() Message { return u.Append(u.Last, u.Term, nil) }

// Append returns the message with the entries that follow an entry of the leader's log.
func (u *CatchUp) Append(index, term uint64, entries []Entry) Message {
	return Message{
		Kind: MsgAppend, From: u.Leader, To: u.Follower.ID, Term: u.Term, Index: index, LogTerm: term,
		Entries: entries, Commit: u.Last, Context: u.Round,
	}
}

// Snapshot returns the message for the leader's state at the end of its log.
func (u *CatchUp) Snapshot(config Configuration, configIndex uint64) Message {
	return Message{
		Kind: MsgSnapshot, From: u.Leader, To: u.Follower.ID, Term: u.Term, Commit: u.Last, Context: u.Round,
		Snapshot: &SnapshotMeta{Index: u.Last, Term: u.Term, Config: config, ConfigIndex: configIndex},
	}
}

// Step interprets a message from a node.
func (u *CatchUp) Step(node uint64, m *Message) CatchUpAnswer {
	fromFollower := Member{ID: m.From, Node: node} == u.Follower
	switch {
	case m.Kind != MsgAppendReply || !fromFollower || m.To != u.Leader || m.Term != u.Term:
	case !m.Reject && m.Index >= u.Last:
		return Complete
	case m.Reject && m.Index == u.Last:
		return Lacking
	}
	return Unrelated
}

// Notice returns a message that needs no answer, for a follower that has the whole log. Send it once no member
// is behind, so that the follower stops watching for their nodes.
func (u *CatchUp) Notice(to MemberID) Message {
	return Message{Kind: MsgHeartbeat, From: u.Leader, To: to, Term: u.Term, Commit: u.Last, LogTerm: u.Term}
}

// CatchUp returns the CatchUp of a sleeping leader for the member on a node that it names in Behind.
func (c *Core) CatchUp(node uint64) (CatchUp, bool) {
	all := c.Configuration().All()
	i := slices.IndexFunc(all, func(m Member) bool { return m.Node == node })
	if c.role != Leader || !slices.Contains(c.behind, node) || i < 0 {
		return CatchUp{}, false
	}
	return CatchUp{Leader: c.cfg.ID, Follower: all[i], Term: c.state.Term, Last: c.log.last, Round: c.round}, true
}

// CaughtUp removes the follower of a complete CatchUp from Behind, and reports whether it did. It does nothing if the
// log has grown meanwhile, or if the member no longer sleeps as the leader of that term.
func (c *Core) CaughtUp(u *CatchUp) bool {
	now, ok := c.CatchUp(u.Follower.Node)
	if !ok || !now.Same(u) {
		return false
	}
	c.behind = u.StillBehind(c.behind)
	return true
}

// Same reports whether two values are about the same follower and the same log of a leader.
func (u *CatchUp) Same(v *CatchUp) bool {
	return u.Leader == v.Leader && u.Follower == v.Follower && u.Term == v.Term && u.Last == v.Last
}

// StillBehind returns a copy of a result of Core.Behind without the follower's node. It is nil if no node is left.
func (u *CatchUp) StillBehind(nodes []uint64) (others []uint64) {
	for _, node := range nodes {
		if node != u.Follower.Node {
			others = append(others, node)
		}
	}
	return others
}
