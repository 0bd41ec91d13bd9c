package consensus

import "github.com/raftfleet/raftfleet/consensus/tracker"

// Propose appends commands to the leader's log, and returns the index of the first and the term of all. The data is shared and
// must not change. A command is committed when an entry with its index and term is handed out.
func (c *Core) Propose(data ...[]byte) (first, term uint64, err error) {
	switch {
	case c.role != Leader:
		return 0, 0, ErrNotLeader
	case c.transfer.target != 0:
		return 0, 0, ErrTransferring
	}
	size := uint64(0)
	for _, d := range data {
		size += uint64(len(d)) + entryOverhead
	}
	if c.uncommittedBytes > 0 && c.uncommittedBytes+size > c.cfg.MaxUncommittedBytes {
		return 0, 0, ErrOverloaded
	}
	c.stayAwakeForCall()
	first = c.log.last + 1
	for _, d := range data {
		c.appendOwn(EntryCommand, d)
	}
	return first, c.state.Term, nil
}

// ProposeEmpty appends an entry without data and returns its index. A member whose Match reaches that index was alive and could store
// entries after this call. The errors are ErrNotLeader and ErrTransferring.
func (c *Core) ProposeEmpty() (index uint64, err error) {
	if c.role != Leader {
		return 0, ErrNotLeader
	}
	if c.transfer.target != 0 {
		return 0, ErrTransferring
	}
	c.stayAwake()
	c.appendOwn(EntryEmpty, nil)
	return c.log.last, nil
}

// appendOwn appends an entry of the leader's own term.
func (c *Core) appendOwn(kind EntryKind, data []byte) {
	e := Entry{Index: c.log.last + 1, Term: c.state.Term, Kind: kind, Data: data}
	c.log.append(e)
	c.uncommittedBytes += entrySize(&e)
	c.mayReplicate = true
}

// releaseUncommitted subtracts committed entries from uncommittedBytes, which counts only entries of the leader's own term.
func (c *Core) releaseUncommitted(from, to uint64) {
	for i := max(from, c.termStart); i <= to; i++ {
		c.uncommittedBytes -= entrySize(c.log.inMemory(i))
	}
}

// maybeCommit commits the entries that a quorum has. An entry of an earlier term is committed only together with a later one of
// this term (paper 5.4.2).
func (c *Core) maybeCommit() {
	index := min(c.quorumMatch(), c.log.last)
	if index > c.state.Commit && index >= c.termStart {
		c.commitTo(index)
	}
}

// replicate adds all append messages that the limits of the followers allow.
func (c *Core) replicate(o *Output) {
	if !c.mayReplicate || c.role != Leader {
		return
	}
	c.mayReplicate = false
	for i := range c.peers {
		p := &c.peers[i]
		if p.id == c.cfg.ID {
			continue
		}
		for c.sendAppend(o, p) {
		}
	}
}

// sendAppend sends a follower its next entries and reports whether more may follow.
func (c *Core) sendAppend(o *Output, p *peer) bool {
	if p.Blocked(c.cfg.MaxInflightMessages, c.cfg.MaxInflightBytes) && !p.probe {
		return false
	}
	asked := p.probe
	p.probe = false
	if p.State == tracker.Snapshot || p.State == tracker.Replicate && p.Next > c.log.last && !asked {
		return false
	}
	prev := p.Next - 1
	prevTerm, ok := c.log.term(prev)
	if !ok {
		c.requestSnapshot(p)
		return false
	}
	m := Message{Kind: MsgAppend, From: c.cfg.ID, To: p.id, Term: c.state.Term, Index: prev, LogTerm: prevTerm, Commit: c.state.Commit, Context: c.round}
	more := false
	bytes := uint64(0)
	if p.Next <= c.log.last && !p.Blocked(c.cfg.MaxInflightMessages, c.cfg.MaxInflightBytes) {
		if p.Next >= c.log.memFirst {
			var end uint64
			end, bytes = c.log.spanWithin(p.Next, c.log.last+1, c.cfg.MaxAppendBytes)
			m.Entries = o.entries(&c.log, p.Next, end)
			more = p.State == tracker.Replicate
		} else {
			// The disk is read only once for each answer of the follower.
			entries, err := c.log.fromStorage(p.Next, c.log.last+1, c.cfg.MaxAppendBytes)
			if err != nil {
				c.storageErr = err
				p.Paused = true
				return false
			}
			m.Entries = entries
			for i := range entries {
				bytes += entrySize(&entries[i])
			}
		}
	}
	p.Sent(len(m.Entries), bytes)
	p.commitSent = max(p.commitSent, min(c.state.Commit, prev+uint64(len(m.Entries))))
	o.Messages = append(o.Messages, m)
	return more
}

func (c *Core) stepAppendReply(p *peer, m *Message) {
	c.mayReplicate = true
	if m.Reject {
		// No entry after the hint can match. Before it, no entry can match whose term in this log is above HintTerm.
		hint, _ := c.log.atMost(m.HintIndex, m.HintTerm)
		p.Rejected(m.Index, hint)
		return
	}
	if m.Index > c.log.last {
		return // no correct follower has it
	}
	accepted := m.Index+1 >= p.Next
	advanced := p.Acknowledged(m.Index)
	p.Paused = p.Paused && p.State == tracker.Probe
	switch {
	case p.State == tracker.Probe && (accepted || advanced):
		p.BecomeReplicate()
	case p.State == tracker.Snapshot && p.Match >= c.log.base:
		p.BecomeReplicate()
	}
	if !advanced {
		return
	}
	id := m.From
	c.maybeCommit()
	if c.role == Leader && c.transfer.target == id {
		c.tryTransfer()
	}
}

func (c *Core) stepHeartbeatReply(p *peer, m *Message) {
	p.Paused = false
	p.roundSeen = max(p.roundSeen, min(m.Context, c.round))
	if m.HintIndex != declined {
		p.roundPromised = max(p.roundPromised, min(m.Context, c.round))
	}
	if p.State == tracker.Replicate && p.Match+1 < p.Next && p.Match == p.beatMatch {
		// Nothing was acknowledged since the last heartbeat. The answer to another append shows whether a message was lost.
		p.probe = true
	}
	p.beatMatch = p.Match
	c.mayReplicate = true
	c.confirmRounds()
}

// sendHeartbeats sends a heartbeat to all members, which begins a round.
func (c *Core) sendHeartbeats() {
	c.heartbeatElapsed = 0
	c.openRound()
	for i := range c.peers {
		c.sendHeartbeat(&c.peers[i])
	}
}

// sendHeartbeat sends one heartbeat. Its commit index covers only entries that the follower is known to have.
func (c *Core) sendHeartbeat(p *peer) {
	if p.id == c.cfg.ID {
		return
	}
	commit := min(p.Match, c.state.Commit)
	term, ok := c.log.term(commit)
	if !ok {
		commit, term = 0, 0
	}
	p.commitSent = max(p.commitSent, commit)
	c.send(Message{Kind: MsgHeartbeat, To: p.id, Commit: commit, LogTerm: term, HintIndex: c.askedTicks(), Context: c.round})
}

// sendCommits sends a heartbeat to followers that have committed entries and were not told of the commit. It also looks for learners that
// have not answered yet: they are often added a moment before they start.
func (c *Core) sendCommits() {
	c.mustSendCommits = false
	for i := range c.peers {
		p := &c.peers[i]
		if p.id != c.cfg.ID && !p.voter && !p.outgoing && p.State == tracker.Replicate &&
			min(p.Next-1, c.state.Commit) > max(p.Match, p.commitSent) {
			// A learner may put off its syncs. An append can tell it of commits that it has not acknowledged.
			p.probe, c.mayReplicate = true, true
			continue
		}
		if p.id != c.cfg.ID && (min(p.Match, c.state.Commit) > p.commitSent || p.Match == 0 && p.roundSeen == 0 && !p.voter && !p.outgoing && !p.leaving) {
			c.sendHeartbeat(p)
			if c.quietness.allowed && p.Match == c.log.last {
				c.outbox[len(c.outbox)-1].Context = 0
			}
		}
	}
}

// Unreachable reports that messages to a member may have been lost. Replication continues when the member answers again.
func (c *Core) Unreachable(to MemberID) {
	if p := c.peerOf(to); c.role == Leader && p != nil && p.id != c.cfg.ID && p.State == tracker.Replicate {
		p.BecomeProbe()
		p.Paused = true
	}
}

// MinMatch returns the lowest index up to which all followers have the leader's log that were heard within the last election timeout. If the log
// is compacted up to there, none of them needs a snapshot. On a member that does not lead it is the commit index.
func (c *Core) MinMatch() uint64 {
	least := c.state.Commit
	if c.role != Leader {
		return least
	}
	for i := range c.peers {
		if p := &c.peers[i]; p.id != c.cfg.ID && c.recent(p) {
			least = min(least, p.Match)
		}
	}
	return least
}
