package consensus

// A Record is a voter that follows without a Core. It knows only where its log ends, so a caller can keep very many of
// them. It stores entries and snapshots, answers heartbeats and grants votes, exactly as a Core in its place would.
//
// A Record has no clock and cannot read its log. So it never campaigns, refuses a vote or removes an entry, and it
// leaves every message that may need one of these to a Core. Like a member that sleeps, it relies on its caller to
// notice that the leader is gone: the caller then clears Leader, and makes a Core once the group has something to do.
//
// The configuration must not be joint, and its last change must be committed.
type Record struct {
	ID    MemberID
	State HardState
	// Leader is the leader of State.Term, or 0 if that is unknown or gone.
	Leader MemberID
	// Last and LastTerm describe the last entry of the log, which is durable.
	Last, LastTerm uint64
	// ConfigIndex is the index of the configuration, as in Core.ConfigIndex.
	ConfigIndex uint64
	// Round is the last round of Leader that the member has heard of.
	Round uint64
	// PromiseTicks is Core.PromiseTicks. A Record that makes promises never votes, since it cannot tell when they end.
	PromiseTicks uint64
}

// A RecordStep is what a Record does for one message.
type RecordStep struct {
	// Next is the Record after the message.
	Next Record
	// Entries continue the log. They belong to the message.
	Entries []Entry
	// Installs says that the snapshot of the message replaces the whole log. The term and the vote stay the same.
	Installs bool
	// Sync says that Entries or the snapshot, and Next.State, must be durable before Reply is sent, and before Next gets
	// another message. Otherwise at most the commit index has changed, which the caller may write at any time.
	Sync bool
	// Reply must be sent, unless its Kind is 0.
	Reply Message
}

// Record returns the member as a Record. It returns false if it is not a voter of a settled configuration, campaigns,
// leads, has something that is not durable yet, or still keeps a promise of its former settings.
func (c *Core) Record() (Record, bool) {
	config := c.Configuration()
	votes := config.IsVoter(c.cfg.ID) && !config.Joint() && c.ConfigIndex() <= c.state.Commit
	durable := c.stateDurable() && c.log.durable == c.log.last && len(c.held) == 0 && !c.Installing()
	keepsFormerPromise := c.windDown.until != 0 || (c.noVoteTicks > 0 && !c.UsesLeases())
	if c.role != Follower || !votes || !durable || keepsFormerPromise {
		return Record{}, false
	}
	return Record{
		ID: c.cfg.ID, State: c.state, Leader: c.leader, Last: c.log.last, LastTerm: c.log.lastTerm(),
		ConfigIndex: c.ConfigIndex(), Round: c.leaderRound, PromiseTicks: uint64(c.PromiseTicks()),
	}, true
}

// Greeting returns the message with which a Record of a new group begins. The leader may have sent entries before the
// member existed, and this makes it send them again.
func (r *Record) Greeting() Message {
	return Message{Kind: MsgAppendReply, From: r.ID, To: r.Leader, Term: r.State.Term, Index: r.Last}
}

// Step returns what the Record does for a message, and leaves the Record as it is. It returns false if only a Core
// can handle the message.
func (r *Record) Step(m *Message) (s RecordStep, ok bool) {
	term := r.State.Term
	if r.Leader == r.ID || m.Term < term || checkMessage(m, r.ID, term, term+maxTermsAhead) != nil {
		return s, false
	}
	s.Next = *r
	switch m.Kind {
	case MsgAppend:
		ok = s.follow(m) && s.appendEntries(m)
	case MsgSnapshot:
		ok = m.Term == term && s.follow(m) && s.install(m)
	case MsgHeartbeat:
		ok = s.follow(m) && s.answerHeartbeat(m)
	case MsgSleep:
		ok = s.follow(m) && s.sleep(m)
	case MsgPreVote:
		ok = s.grantPreVote(m)
	case MsgVote:
		ok = s.grantVote(m)
	}
	next := &s.Next.State
	s.Sync = len(s.Entries) > 0 || s.Installs || next.Term != r.State.Term || next.Vote != r.State.Vote
	return s, ok
}

func (s *RecordStep) reply(to *Message, m Message) {
	m.From, m.To, m.Term = to.To, to.From, to.Term
	s.Reply = m
}

func (r *Record) beginTerm(term uint64) {
	r.State.Term, r.State.Vote, r.Leader, r.Round = term, 0, 0, 0
}

// follow takes the sender of a message for the leader of its term.
func (s *RecordStep) follow(m *Message) bool {
	r := &s.Next
	if m.Term > r.State.Term {
		r.beginTerm(m.Term)
	}
	if r.Leader == 0 {
		r.Leader, r.Round = m.From, 0
	}
	r.Round = max(r.Round, m.Context)
	return r.Leader == m.From
}

// shares reports whether the log is known to have an entry that the leader of the present term has. If the last entry
// is of that term, the whole log is a prefix of the leader's (paper 5.3). An entry of an earlier term is still left to
// a Core, which compares it, and so notices a leader whose disk was rolled back.
func (r *Record) shares(index, term uint64) bool {
	return term == r.LastTerm && (index == r.Last || index < r.Last && term == r.State.Term)
}

func (s *RecordStep) appendEntries(m *Message) bool {
	r := &s.Next
	if m.Index > r.Last && r.LastTerm <= m.LogTerm {
		s.reply(m, Message{Kind: MsgAppendReply, Reject: true, Index: m.Index, HintIndex: r.Last, HintTerm: r.LastTerm})
		return true
	}
	if !r.shares(m.Index, m.LogTerm) {
		return false
	}
	s.Entries = m.Entries[min(r.Last-m.Index, uint64(len(m.Entries))):]
	for i := range s.Entries {
		e := &s.Entries[i]
		if e.Kind == EntryConfig {
			return false
		}
		r.Last, r.LastTerm = e.Index, e.Term
	}
	end := m.Index + uint64(len(m.Entries))
	r.State.Commit = max(r.State.Commit, min(m.Commit, end))
	s.reply(m, Message{Kind: MsgAppendReply, Index: max(end, r.State.Commit)})
	return true
}

// install accepts a snapshot that is beyond the end of the log, and has the same members.
func (s *RecordStep) install(m *Message) bool {
	r, meta := &s.Next, m.Snapshot
	if meta.Index <= r.Last || meta.Term < r.LastTerm || meta.ConfigIndex != r.ConfigIndex {
		return false
	}
	r.Last, r.LastTerm, r.State.Commit, s.Installs = meta.Index, meta.Term, meta.Index, true
	s.reply(m, Message{Kind: MsgAppendReply, Index: meta.Index})
	return true
}

func (s *RecordStep) answerHeartbeat(m *Message) bool {
	r := &s.Next
	commits := m.Commit > r.State.Commit
	if m.HintIndex > r.PromiseTicks || commits && !r.shares(m.Commit, m.LogTerm) {
		return false
	}
	if commits {
		r.State.Commit = m.Commit
	}
	if m.Context != 0 { // else it only tells of a commit
		s.reply(m, Message{Kind: MsgHeartbeatReply, Context: m.Context})
	}
	return true
}

func (s *RecordStep) sleep(m *Message) bool {
	r := &s.Next
	if m.Context < r.Round || m.Index != r.Last || m.LogTerm != r.LastTerm || m.Commit != r.Last {
		return false
	}
	r.State.Commit = r.Last
	s.reply(m, Message{Kind: MsgSleepReply, Context: m.Context})
	return true
}

// mayVoteFor reports whether nothing but a leader speaks against a candidate. A member with uncommitted entries leaves
// the vote to a Core, because it must campaign itself if this election fails.
func (r *Record) mayVoteFor(m *Message) bool {
	free := m.Term > r.State.Term || r.State.Vote == 0 || r.State.Vote == m.From
	return free && r.PromiseTicks == 0 && r.State.Commit == r.Last && atLeastAsNew(m.Index, m.LogTerm, r.Last, r.LastTerm)
}

func (s *RecordStep) grantPreVote(m *Message) bool {
	s.reply(m, Message{Kind: MsgPreVoteReply})
	return s.Next.Leader == 0 && s.Next.mayVoteFor(m)
}

func (s *RecordStep) grantVote(m *Message) bool {
	r := &s.Next
	handedOver := m.Context == voteForced && m.Term > r.State.Term
	if r.Leader != 0 && !handedOver || !r.mayVoteFor(m) {
		return false
	}
	if m.Term > r.State.Term {
		r.beginTerm(m.Term)
	}
	r.State.Vote = m.From
	s.reply(m, Message{Kind: MsgVoteReply})
	return true
}
