package engine

import (
	"slices"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/replica/engine/routes"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

// Moved has the groups of a batch whose new members have all stored the whole change.
type Moved struct {
	Led        []ident.GroupID `msgpack:"l,omitempty"` // the driver's member leads on
	Leaderless []ident.GroupID `msgpack:"n,omitempty"` // the next call elects a leader
}

// Release ends the batch, and returns when the new snapshots are durable. A member that has moved gets its old state as a snapshot at the new index, and
// stays unloaded. Only if its log has commands, it is loaded to apply them. Any other member whose core was used is loaded as after a restart.
func (b *Held) Release(moved Moved) {
	var finished []*heldMember
	for _, m := range b.members {
		g, led := m.spec.Group, slices.Contains(moved.Led, m.spec.Group)
		if led || slices.Contains(moved.Leaderless, g) {
			m.stays = b.finish(m, led)
		}
		switch {
		case !m.used:
			b.release(g, m.was)
		case m.stays == nil:
			b.release(g, m.withoutLeader())
		case m.commands:
			b.host.loader.fold(g)
			b.release(g, m.stays)
		default:
			finished = append(finished, m)
		}
	}
	b.save(finished)
}

// withoutLeader returns what stays of a member that must be loaded, since its disk has changed.
func (m *heldMember) withoutLeader() *residency.Unloaded {
	u, was := *m.was, m.was.Common
	u.Common = &residency.Common{Type: was.Type, Member: was.Member, Term: was.Term, Unlogged: was.Unlogged && !m.logged, Changing: true}
	return &u
}

// finish puts a core to sleep that has committed its whole change, and returns what stays of the member. It returns nil if something is left to do.
func (b *Held) finish(m *heldMember, led bool) *residency.Unloaded {
	h, core, last := b.host, m.core, m.core.LastIndex()
	if b.failed != nil || m.setBack || !m.hasNewVoters() || core.HasOutput() || core.Commit() != last || core.Durable() != last {
		return nil
	}
	u := m.withoutLeader()
	if led {
		if !core.Settle() || !core.SleepAlone() {
			return nil
		}
		core.Output(&b.writer.out) // it only says that the member sleeps
		rested, ok := core.Rest()
		if !ok || len(rested.Behind) > 0 {
			return nil
		}
		u.Round, u.Common.Leader, u.Common.LeaderNode, u.Common.LeaderBoot = rested.Round, rested.Leader, m.routes.NodeOf(m.core, rested.Leader), b.driverBoot
	}
	u.Index, u.ConfigIndex, u.Nodes, u.Common.Term = last, core.ConfigIndex(), residency.NodesOf(core.Configuration()), core.Term()
	h.Health.peers.Count(routes.Others(core.Configuration(), h.node), m.was.AppendOthers(nil, h.node), h.exec.Monotonic)
	h.Health.behind.Set(m.spec.Group, nil, h.Health.gone)
	return u
}

// save writes the new snapshots, deletes the logs that they replace, and releases their members.
func (b *Held) save(finished []*heldMember) {
	h, ended := b.host, make(chan struct{}, len(finished))
	for i, m := range finished {
		m.writeSnapshot(i < len(finished)-1, func(err error) { // they share a transaction, and calls may wait for it
			m.saveErr = err
			ended <- struct{}{}
		})
	}
	for range finished {
		if _, err := scheduler.Await(h.ctx, h.exec, ended); err != nil {
			return // the host is closed
		}
	}
	var logs []wal.Member
	for _, m := range finished {
		if h.disk.Note(m.saveErr) == nil {
			logs = append(logs, m.disk.LogKey())
		}
	}
	deleted := len(logs) > 0 && h.deleteLogs(logs, false) == nil
	for _, m := range finished {
		if m.saveErr == nil {
			m.stays.Common.Changing, m.stays.Common.Unlogged = false, deleted
		}
		if h.config.OnChange != nil {
			h.config.OnChange(h.Directory.infoOf(m.spec.Group, m.stays))
		}
		b.release(m.spec.Group, m.stays)
	}
}

// writeSnapshot stores the member's state again, with the new index, configuration and vote.
func (m *heldMember) writeSnapshot(patient bool, done func(error)) {
	core, k := m.core, m.spec.Key()
	meta := consensus.SnapshotMeta{Index: core.LastIndex(), Config: *core.Configuration(), ConfigIndex: core.ConfigIndex()}
	meta.Term, _ = core.TermOf(meta.Index)
	s := durable.Written{Patient: patient}
	if mark := m.disk.Mark(); mark.Index == m.was.Index {
		s.Mark = durable.IdleMark{Index: meta.Index, Due: mark.Due}
	}
	body := m.snapshot.Body.Bytes()
	err := rsm.PassInSnapshot(body, m.snapshot.Index, meta.Index)
	if err == nil {
		s.Writer, err = m.host.disk.CreateSmall(k, body)
	}
	if err != nil {
		done(err)
		return
	}
	m.host.loader.commitDeferred(&residency.Deferred{Key: k, Writer: s.Writer, Header: s.Header(meta, durable.VoteOf(core.HardState()))}, done)
}

// release ends the hold of one member, and loads it if that is needed.
func (b *Held) release(g ident.GroupID, u *residency.Unloaded) {
	if h := &b.host.loader; h.members.Release(g, u) {
		h.loadWorkers.Push(func() { h.reload(g, u) })
	}
}

// isChanging reports whether the member of a group is held, or is being loaded after that.
func (h *shared) isChanging(g ident.GroupID) bool {
	_, u := h.find(g)
	return u != nil && u.Common.Changing
}
