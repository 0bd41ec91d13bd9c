package consensus

import "fmt"

// Step handles a message from another member. It keeps only the data of the entries. An error means that no correct member sends
// such a message, see ErrInvalidMessage and ErrDiverged. The message had no effect then.
func (c *Core) Step(m Message) error {
	if err := c.check(&m); err != nil {
		return err
	}
	if c.asleep && c.stepAsleep(&m) {
		return nil
	}
	c.stepQuiet(&m)
	c.noteNeeded(&m)
	if m.Term < c.state.Term {
		c.stepOld(&m)
		return nil
	}
	if m.Term > c.state.Term && !c.takeTerm(&m) {
		return nil
	}
	if c.role == Leader {
		if p := c.peerOf(m.From); p != nil {
			p.active, p.heardAt, p.unanswered = true, c.electionElapsed, 0
		}
	}
	switch m.Kind {
	case MsgAppend, MsgHeartbeat, MsgSnapshot, MsgSleep, MsgTimeoutNow:
		return c.stepFromLeader(&m)
	case MsgPreVote:
		c.stepPreVote(&m)
	case MsgPreVoteReply:
		c.stepPreVoteReply(&m)
	case MsgVote:
		c.stepVote(&m)
	case MsgVoteReply:
		c.stepVoteReply(&m)
	case MsgAppendReply, MsgHeartbeatReply, MsgSleepReply, MsgWakeUp:
		c.stepFromFollower(&m)
	}
	return nil
}

const (
	// maxTermsAhead is how far the term of a message may be above the member's own. Each election adds one, so no correct
	// member exceeds it. A term near the largest number would make further elections impossible.
	maxTermsAhead = 1 << 32

	// maxNumber bounds indexes, rounds and a new member's first term, so that sums of them do not overflow. A million entries a
	// second reach it in 146 000 years.
	maxNumber = 1 << 62
)

// maxTerm is the highest term that this member accepts.
func (c *Core) maxTerm() uint64 {
	if c.state.Term <= 1 && c.log.last <= 1 && !c.Configuration().IsVoter(c.cfg.ID) {
		return maxNumber // a new member does not know the group's term
	}
	return c.state.Term + maxTermsAhead
}

// check refuses messages that no correct member sends.
func (c *Core) check(m *Message) error { return checkMessage(m, c.cfg.ID, c.state.Term, c.maxTerm()) }

// checkMessage is check for a member in a present term, which accepts terms up to maxTerm.
func checkMessage(m *Message, id MemberID, present, maxTerm uint64) error {
	bad := func(what string) error {
		return fmt.Errorf("%w: %v: %s", ErrInvalidMessage, *m, what)
	}
	switch {
	case m.Kind == 0 || m.Kind > lastMessageKind:
		return bad("unknown kind")
	case m.To != id:
		return bad(fmt.Sprintf("this is member %v", id))
	case m.From == 0 || m.From == id:
		return bad("sent by nobody else")
	case m.Term == 0:
		return bad("without a term")
	case m.Term > maxTerm:
		return bad(fmt.Sprintf("this member is in term %d, and no group holds so many elections", present))
	case max(m.LogTerm, m.HintTerm) > m.Term:
		return bad("it knows an entry of a later term than its own")
	case max(m.Index, m.Commit, m.HintIndex, m.Context) > maxNumber:
		return bad("no log is so long")
	case (m.Snapshot != nil) != (m.Kind == MsgSnapshot):
		return bad("a snapshot must come in its own message")
	case len(m.Entries) > 0 && m.Kind != MsgAppend:
		return bad("entries in a message of this kind")
	}
	if s := m.Snapshot; s != nil {
		if s.Index == 0 || s.Index > maxNumber || s.Term == 0 || s.Term > m.Term || s.ConfigIndex > s.Index || len(s.Config.Voters) == 0 {
			return bad("not a snapshot of a group")
		}
		if err := s.Config.Validate(); err != nil {
			return bad(err.Error())
		}
	}
	term := m.LogTerm
	for i := range m.Entries {
		e := &m.Entries[i]
		if e.Index != m.Index+1+uint64(i) || e.Term < term || e.Term > m.Term || e.Kind > EntryEmpty {
			return bad("entries out of order")
		}
		if e.Kind == EntryConfig {
			if _, err := DecodeConfiguration(e.Data); err != nil {
				return bad(err.Error())
			}
		}
		term = e.Term
	}
	return nil
}

// stepOld answers a message of an old term if the sender would otherwise stay in that term.
func (c *Core) stepOld(m *Message) {
	switch m.Kind {
	case MsgAppend, MsgHeartbeat, MsgSnapshot, MsgSleep:
		// The leader learns of the newer term, and steps down.
		c.reply(Message{Kind: MsgAppendReply, To: m.From, Term: c.state.Term, Reject: true})
	case MsgPreVote:
		c.refusePreVote(m.From)
	case MsgVote:
		c.reply(Message{Kind: MsgVoteReply, To: m.From, Term: c.state.Term, Reject: true})
	}
}

// takeTerm handles the newer term of a message. It returns false if the message must be ignored.
func (c *Core) takeTerm(m *Message) bool {
	switch m.Kind {
	case MsgPreVote:
		return true
	case MsgPreVoteReply:
		if !m.Reject {
			return true
		}
	case MsgVote:
		if m.Context != voteForced && c.protectsLeaderFrom(m.From) {
			// A removed member, or one that did not hear the leader for a while, must not depose it (thesis 4.2.3).
			return false
		}
	case MsgAppend, MsgHeartbeat, MsgSnapshot, MsgSleep, MsgTimeoutNow:
		c.becomeFollower(m.Term, m.From)
		return true
	}
	if m.Kind == MsgVote {
		elapsed, timeout := c.electionElapsed, c.electionTimeout
		wasFollower := c.role == Follower
		c.becomeFollower(m.Term, 0)
		if wasFollower {
			// Only granting a vote restarts the timer.
			c.electionElapsed, c.electionTimeout = elapsed, timeout
		}
		return true
	}
	c.becomeFollower(m.Term, 0)
	return true
}

// stepFromLeader handles messages that only the leader of the present term sends.
func (c *Core) stepFromLeader(m *Message) error {
	if c.role == Leader || c.leader != 0 && c.leader != m.From {
		return fmt.Errorf("%w: %v: two leaders in a term, the other is %v", ErrInvalidMessage, *m, c.leader)
	}
	if c.role != Follower || c.leader == 0 {
		c.becomeFollower(c.state.Term, m.From)
	}
	c.needed = false
	if m.Kind != MsgTimeoutNow {
		c.electionElapsed, c.silentSince = 0, 0
		c.noVoteTicks, c.quietness.trusts = 0, true
	}
	c.leaderRound = max(c.leaderRound, m.Context)
	switch m.Kind {
	case MsgAppend:
		return c.stepAppend(m)
	case MsgHeartbeat:
		c.stepHeartbeat(m)
	case MsgSnapshot:
		c.stepSnapshot(m)
	case MsgSleep:
		c.stepSleep(m)
	case MsgTimeoutNow:
		if c.electable() {
			c.campaign(voteForced)
		}
	}
	return nil
}

// stepFromFollower handles answers to the leader.
func (c *Core) stepFromFollower(m *Message) {
	if c.role != Leader {
		return
	}
	p := c.peerOf(m.From)
	if p == nil {
		return
	}
	switch m.Kind {
	case MsgAppendReply:
		c.stepAppendReply(p, m)
	case MsgHeartbeatReply:
		c.stepHeartbeatReply(p, m)
	case MsgSleepReply:
		c.stepSleepReply(p, m)
	case MsgWakeUp:
		c.stayAwake()
	}
}
