package consensus

// Output is work for the caller. Pass the same Output to Core.Output again: its slices are reused, so only the data of entries
// may be kept after the next call.
type Output struct {
	// Messages must be sent at once, in any order. The core holds back messages that depend on a write.
	Messages []Message
	// Write must be made durable.
	Write Write
	// Committed are the next entries to apply, in order and of all kinds. A quorum has them, but they may not be durable here
	// yet.
	Committed []Entry
	// Reads are answers to Read.
	Reads []ReadReady
	// NeedSnapshot are followers that need the leader's newest snapshot. Call SnapshotSent for each, however the
	// transfer ends.
	NeedSnapshot []MemberID
	// Changed says that role, term, leader, configuration, transfer or sleep have changed since the last Output.
	Changed bool
	// StorageErr is an error of Storage. The core tries again after the next tick. If the error persists, stop the member.
	StorageErr error

	arena              []Entry
	sharedLo, sharedHi uint64  // the range of sharedEntries
	sharedEntries      []Entry // the entries of the last message
}

// Write must be made durable, in the order of the tickets.
type Write struct {
	// Ticket must be passed to Persisted when the write is durable. If it is 0, there is nothing to write, or with StateChanged
	// only a new commit index. Write that at any time, without a sync and without a report.
	Ticket uint64
	State  HardState
	// StateChanged: State differs from that of the last Write.
	StateChanged bool
	// Entries are consecutive and replace everything at or after the first one.
	Entries []Entry
	// Install is a received snapshot that was accepted, see duty 5. No other Write comes before this one is reported
	// with Persisted.
	Install *SnapshotMeta
}

// ReadReady allows a read to be answered when Index is applied.
type ReadReady struct{ ID, Index uint64 }

func (o *Output) reset() {
	clear(o.Messages)
	clear(o.Committed)
	clear(o.Write.Entries)
	clear(o.arena)
	*o = Output{
		Messages:     o.Messages[:0],
		Write:        Write{Entries: o.Write.Entries[:0]},
		Committed:    o.Committed[:0],
		Reads:        o.Reads[:0],
		NeedSnapshot: o.NeedSnapshot[:0],
		arena:        o.arena[:0],
	}
}

// entries copies entries of the log for a message. Followers that need the same entries share them.
func (o *Output) entries(l *raftLog, lo, hi uint64) []Entry {
	if lo == o.sharedLo && hi == o.sharedHi {
		return o.sharedEntries
	}
	n := int(hi - lo)
	if cap(o.arena)-len(o.arena) < n {
		// Messages still refer to the full arena.
		o.arena = make([]Entry, 0, max(2*cap(o.arena), n, 16))
	}
	start := len(o.arena)
	o.arena = l.appendTo(o.arena, lo, hi)
	o.sharedLo, o.sharedHi, o.sharedEntries = lo, hi, o.arena[start:len(o.arena):len(o.arena)]
	return o.sharedEntries
}

// HasOutput reports whether Output may return something.
func (c *Core) HasOutput() bool {
	return c.changed || c.mayReplicate || c.mustSendCommits || c.mustAck || len(c.outbox) > 0 ||
		c.writeWaiting() || c.commitWaiting() || c.applyWaiting() ||
		len(c.readsReady) > 0 || len(c.needSnapshot) > 0 || c.readsWaiting()
}

// Output fills o with everything that must be done now.
func (c *Core) Output(o *Output) {
	o.reset()
	o.Messages = append(o.Messages, c.outbox...)
	clear(c.outbox)
	outbox := c.outbox[:0]
	c.outbox = o.Messages // so that the member needs no memory for what it sends now
	c.startReads()
	if c.mustSendCommits {
		c.sendCommits()
	}
	c.sendAck()
	c.write(&o.Write)
	o.Messages, c.outbox = c.outbox, outbox
	c.replicate(o)
	c.apply(o)
	o.Reads = append(o.Reads, c.readsReady...)
	c.readsReady = c.readsReady[:0]
	o.NeedSnapshot = append(o.NeedSnapshot, c.needSnapshot...)
	c.needSnapshot = c.needSnapshot[:0]
	o.Changed, c.changed = c.changed, false
	o.StorageErr = c.storageErr
	if c.asleep {
		c.outbox = c.inline.outbox[:0]
	}
}

func (c *Core) writeWaiting() bool {
	return c.installing == 0 && (c.install != nil || c.stateDirty || c.log.unsaved <= c.log.last)
}

// commitWaiting reports whether a commit index alone should be written. No restart needs it, so it is written at most once a
// tick.
func (c *Core) commitWaiting() bool {
	return c.installing == 0 && c.commitDirty && (c.commitDue || c.asleep || c.quietness.quiet)
}

// write returns everything that was not handed out for writing yet. While a snapshot is installed there is no other write, so
// that the log's reset happens in order.
func (c *Core) write(w *Write) {
	if !c.writeWaiting() {
		if c.commitWaiting() {
			w.State, w.StateChanged = c.state, true
			c.commitDirty, c.commitDue = false, false
		}
		return
	}
	c.tickets.last++
	w.Ticket, w.State = c.tickets.last, c.state
	w.StateChanged = c.stateDirty || c.commitDirty
	if c.stateDirty {
		c.stateTicket = w.Ticket
	}
	record := write{ticket: w.Ticket}
	if c.install != nil {
		w.Install, c.install = c.install, nil
		w.StateChanged = true
		w.State.Commit = w.Install.Index
		record.last, record.install = w.Install.Index, true
		c.installing = w.Ticket
		c.commitDirty = c.state.Commit > w.Install.Index
	} else {
		w.Entries = c.log.appendTo(w.Entries, c.log.unsaved, c.log.last+1)
		c.log.unsaved = c.log.last + 1
		record.last = c.log.last
		c.commitDirty = false
	}
	c.stateDirty, c.commitDue = false, false
	c.tickets.writes = append(c.tickets.writes, record)
}

func (c *Core) applyWaiting() bool {
	return c.handed < c.state.Commit && c.install == nil && c.installing == 0 && c.storageErr == nil &&
		c.applyBytes < c.cfg.MaxApplyBytes
}

// apply hands out committed entries up to MaxApplyBytes.
func (c *Core) apply(o *Output) {
	if !c.applyWaiting() {
		return
	}
	lo, hi := c.handed+1, c.state.Commit+1
	room := c.cfg.MaxApplyBytes - c.applyBytes
	bytes := uint64(0)
	if lo >= c.log.memFirst {
		hi, bytes = c.log.spanWithin(lo, hi, room)
		o.Committed = c.log.appendTo(o.Committed, lo, hi)
	} else {
		entries, err := c.log.fromStorage(lo, hi, room)
		if err != nil {
			c.storageErr = err
			return
		}
		o.Committed = append(o.Committed, entries...)
		for i := range entries {
			bytes += entrySize(&entries[i])
		}
		hi = lo + uint64(len(entries))
	}
	c.handed = hi - 1
	c.applyBytes += bytes
	c.applying = append(c.applying, applyBatch{c.handed, bytes})
}

// Applied reports that the state machine has applied all entries up to index. It ignores an index that was not handed out or was
// reported before.
func (c *Core) Applied(index uint64) {
	if index <= c.applied || index > c.handed {
		return
	}
	c.applied = index
	done := 0
	for done < len(c.applying) && c.applying[done].last <= index {
		c.applyBytes -= c.applying[done].bytes
		done++
	}
	c.applying = append(c.applying[:0], c.applying[done:]...)
	c.evict()
}
