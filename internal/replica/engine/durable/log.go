package durable

import (
	"slices"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

// LogKey returns the key of the member's log.
func (m *Member) LogKey() wal.Member { return LogKey(m.spec.Key()) }

// LogState converts the state of a core for the log.
func LogState(s consensus.HardState) wal.State {
	return wal.State{Term: s.Term, Vote: uint64(s.Vote), Commit: s.Commit}
}

// BeginLog resets a member's log, so that it begins after the snapshot. Nothing waits for this write: every later promise comes after it in
// the same log.
func (m *Member) BeginLog(b *wal.Batch, core *consensus.Core) {
	index, term := core.SnapshotIndex()
	state := LogState(core.HardState())
	state.Commit = index
	b.Reset(m.LogKey(), index, term, state)
}

// An Appender adds the entries of cores to batches of the log, and reuses its memory for that. It is not safe for concurrent use.
type Appender struct{ entries []wal.Entry }

// Append adds entries and a state, which may be nil.
func (a *Appender) Append(b *wal.Batch, key wal.Member, state *wal.State, entries []consensus.Entry) {
	for i := range entries {
		e := &entries[i]
		a.entries = append(a.entries, wal.Entry{Index: e.Index, Term: e.Term, Kind: uint8(e.Kind), Data: e.Data})
	}
	b.Append(key, state, a.entries)
	a.entries = slices.Delete(a.entries, 0, len(a.entries))
}

// Write adds one write of a member's core, and notes its vote.
func (a *Appender) Write(b *wal.Batch, m *Member, w *consensus.Write) {
	m.NoteVote(w.State)
	state := LogState(w.State)
	a.Append(b, m.LogKey(), &state, w.Entries)
}

// LacksAcknowledged reports whether a message that a core has taken proves that its member lost entries. A heartbeat commits only what
// its receiver has acknowledged, and committed entries are never removed from the end of a log.
func LacksAcknowledged(core *consensus.Core, msg *consensus.Message) bool {
	return msg.Kind == consensus.MsgHeartbeat && msg.Term == core.HardState().Term && msg.Commit > core.LastIndex()
}
