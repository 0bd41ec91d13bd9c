package consensus

import "fmt"

// stepAppend takes entries from the leader (paper 5.3).
func (c *Core) stepAppend(m *Message) error {
	prev, entries := m.Index, m.Entries
	if err := c.checkDiverged(m); err != nil {
		return err
	}
	switch {
	case prev < c.state.Commit:
		// Committed entries are the same everywhere.
		skip := min(c.state.Commit-prev, uint64(len(entries)))
		entries = entries[skip:]
		prev = c.state.Commit
	case !c.log.matches(prev, m.LogTerm):
		hint, term := c.log.atMost(prev, m.LogTerm)
		c.reply(Message{Kind: MsgAppendReply, To: m.From, Term: c.state.Term, Reject: true, Index: prev, HintIndex: hint, HintTerm: term})
		return nil
	}
	for i := range entries {
		e := &entries[i]
		if c.log.matches(e.Index, e.Term) {
			continue
		}
		if e.Index <= c.log.last {
			c.truncate(e.Index)
		}
		c.appendFromLeader(entries[i:])
		break
	}
	end := prev + uint64(len(entries))
	c.matched = max(c.matched, end)
	// The logs are known to be equal only up to here.
	c.commitTo(min(m.Commit, end))
	// If they are not durable yet, Persisted acknowledges them.
	c.mustAck = c.mustAck || c.matched <= c.log.durable
	return nil
}

// checkDiverged returns an error if a message contradicts a committed entry. Only disks that lost acknowledged data can cause that, or
// data folders that were set back to backups of different moments.
func (c *Core) checkDiverged(m *Message) error {
	differs := func(index, term uint64) error {
		own, ok := c.log.term(index)
		if !ok {
			own = min(term, c.log.baseTerm) // only the snapshot has it; terms never fall along a log
		}
		if index <= c.state.Commit && own != term {
			return fmt.Errorf("%w: entry %d has term %d here and %d at leader %v; most members have lost it, or were set back to older backups", ErrDiverged, index, own, term, m.From)
		}
		return nil
	}
	if err := differs(m.Index, m.LogTerm); err != nil {
		return err
	}
	for i := range m.Entries {
		e := &m.Entries[i]
		if e.Index > c.state.Commit {
			break
		}
		if err := differs(e.Index, e.Term); err != nil {
			return err
		}
	}
	return nil
}

func (c *Core) appendFromLeader(entries []Entry) {
	for i := range entries {
		e := &entries[i]
		if e.Kind == EntryConfig && c.pushConfig(e) == nil { // check has decoded it
			c.changed = true
		}
		c.log.append(*e)
	}
}

// truncate removes entries that the leader does not have, with their configurations and pending writes.
func (c *Core) truncate(index uint64) {
	for n := len(c.configs); n > 1 && c.configs[n-1].index >= index; n-- {
		c.configs = c.configs[:n-1]
		c.changed = true
	}
	c.tickets.clip(index)
	c.log.truncate(index)
	c.matched = min(c.matched, index-1)
	c.acked = min(c.acked, index-1)
}

func (c *Core) stepHeartbeat(m *Message) {
	if m.Commit > c.state.Commit && c.log.matches(m.Commit, m.LogTerm) {
		c.commitTo(m.Commit)
	}
	if m.Context != 0 || !c.quietness.allowed { // else it only tells of a commit
		c.reply(Message{Kind: MsgHeartbeatReply, To: m.From, Term: c.state.Term, HintIndex: c.answerToAsk(m), Context: m.Context})
	}
}

// sendAck acknowledges the entries that are durable and equal to the leader's. One answer is enough for all messages
// since the last answer.
func (c *Core) sendAck() {
	if !c.mustAck {
		return
	}
	c.mustAck = false // becomeFollower clears it, so there is a leader
	index := min(c.log.durable, c.matched)
	c.acked = max(c.acked, index)
	c.reply(Message{Kind: MsgAppendReply, To: c.leader, Term: c.state.Term, Index: index})
}
