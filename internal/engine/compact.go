package engine

import "github.com/raftfleet/raftfleet/consensus"

// snapshotSaved compacts the log up to a durable snapshot. It runs on the event loop.
func (m *member) snapshotSaved(meta consensus.SnapshotMeta) {
	if !m.running() {
		return
	}
	if m.compactAt != nil {
		m.compact() // slow followers had enough time: since then another snapshot was taken
	}
	m.compactAt, m.tooLarge = &meta, false // it may have shrunk
	m.compactWhenFollowed()
	if m.leaveSoon(); m.running() {
		m.loop.touch(m)
	}
}

// compactWhenFollowed compacts the log once every active follower has the entries, so that a short lag does not cost a
// snapshot.
func (m *member) compactWhenFollowed() {
	if m.compactAt == nil || m.core.Installing() || m.core.Role() == consensus.Leader && m.core.MinMatch() < m.compactAt.Index {
		return
	}
	m.compact()
}

// compact removes the log up to compactAt.
func (m *member) compact() {
	meta := *m.compactAt
	m.compactAt = nil
	if err := m.core.Compact(meta); err != nil {
		m.host.log.Debug("the log was not compacted", "group", m.spec.Name, "index", meta.Index, "error", err)
		return
	}
	if m.unlogged {
		return
	}
	m.loop.openBatch()
	m.loop.batch.Compact(m.walKey(), meta.Index, meta.Term)
}

// compactToSnapshot removes the log that the newest snapshot has made needless, as Close leaves it. It runs on the event loop.
func (m *member) compactToSnapshot() {
	if m.unlogged {
		return
	}
	index, term := m.core.SnapshotIndex()
	if logged, ok := m.host.wal.Load(m.walKey()); ok && logged.Base < index && index <= logged.Last {
		m.loop.openBatch()
		m.loop.batch.Compact(m.walKey(), index, term)
	}
}
