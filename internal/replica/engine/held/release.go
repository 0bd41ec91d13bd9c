package held

import (
	"slices"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/replica/engine/routes"
	"github.com/raftfleet/raftfleet/internal/state/rsm/snaphead"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

// Moved has the groups of a batch whose new members have all stored the whole change.
type Moved struct {
	Led        []ident.GroupID `msgpack:"l,omitempty"` // the driver's member leads on
	Leaderless []ident.GroupID `msgpack:"n,omitempty"` // the next call elects a leader
}

// Release ends the batch, and returns when the new snapshots are durable. A member that has moved gets its old state as a snapshot at the new index, and
// stays unloaded. Only if its log has commands, it is loaded to apply them. Any other member whose core was used is loaded as after a restart.
func (b *Batch) Release(moved Moved) {
	var finished []*member
	for _, m := range b.members {
		g, led := m.Spec.Group, slices.Contains(moved.Led, m.Spec.Group)
		if led || slices.Contains(moved.Leaderless, g) {
			m.stays = b.finish(m, led)
		}
		switch {
		case !m.used:
			b.host.Release(g, m.was)
		case m.stays == nil:
			b.host.Release(g, m.withoutLeader())
		case m.commands:
			b.host.Fold(g)
			b.host.Release(g, m.stays)
		default:
			finished = append(finished, m)
		}
	}
	b.save(finished)
}

// withoutLeader returns what stays of a member that must be loaded, since its disk has changed.
func (m *member) withoutLeader() *residency.Unloaded {
	u, was := *m.was, m.was.Common
	u.Common = &residency.Common{Type: was.Type, Member: was.Member, Term: was.Term, Unlogged: was.Unlogged && !m.logged, Changing: true}
	u.Common.TimerTrouble, u.Common.RemoveAfter = was.TimerTrouble, was.RemoveAfter
	return &u
}

// finish puts a core to sleep that has committed its whole change, and returns what stays of the member. It returns nil if something is left to do.
func (b *Batch) finish(m *member, led bool) *residency.Unloaded {
	h, core, last := &b.host, m.Core, m.Core.LastIndex()
	settled := !core.HasOutput() && core.Commit() == last && core.Durable() == last
	if b.failed != nil || m.setBack || !m.hasNewVoters() || !settled {
		return nil
	}
	u := m.withoutLeader()
	if led {
		if !core.Settle() || !core.SleepAlone() {
			return nil
		}
		core.Output(&b.out) // it only says that the member sleeps
		rested, ok := core.Rest()
		if !ok || len(rested.Behind) > 0 {
			return nil
		}
		u.Round, u.Common.Leader, u.Common.LeaderNode, u.Common.LeaderBoot = rested.Round, rested.Leader, m.routes.NodeOf(m.Core, rested.Leader), b.driverBoot
	}
	u.Index, u.ConfigIndex, u.Nodes, u.Common.Term = last, core.ConfigIndex(), residency.NodesOf(core.Configuration()), core.Term()
	u.Common.LastTerm, _ = core.TermOf(last)
	u.Common.Vote, u.Common.Follows = core.HardState().Vote, m.was.Common.Follows
	h.Peers.Count(routes.Others(core.Configuration(), h.Node), m.was.AppendOthers(nil, h.Node), h.Exec.Monotonic)
	h.Behind.Set(m.Spec.Group, nil, h.Peers.Gone)
	return u
}

// save writes the new snapshots, deletes the logs that they replace, and releases their members.
func (b *Batch) save(finished []*member) {
	h := &b.host
	var snapshots []durable.Prepared
	var prepared, saved []*member
	for _, m := range finished {
		if s, err := b.prepareSnapshot(m); err == nil {
			snapshots, prepared = append(snapshots, s), append(prepared, m)
		}
	}
	var logs []wal.Member
	for i, err := range h.Disk.CommitAll(snapshots) {
		if err == nil {
			logs, saved = append(logs, prepared[i].Disk.LogKey()), append(saved, prepared[i])
		}
	}
	deleted := len(logs) > 0 && h.DeleteLogs(logs, false) == nil
	for _, m := range saved {
		m.stays.Common.Changing, m.stays.Common.Unlogged, m.stays.Tail = false, deleted, 0
	}
	for _, m := range finished {
		h.Changed(m.Spec.Group, m.stays)
		b.host.Release(m.Spec.Group, m.stays)
	}
}

// prepareSnapshot writes the member's state again, with the new index, configuration and vote.
func (b *Batch) prepareSnapshot(m *member) (durable.Prepared, error) {
	core, k := m.Core, m.Spec.Key()
	meta := consensus.SnapshotMeta{Index: core.LastIndex(), Config: *core.Configuration(), ConfigIndex: core.ConfigIndex()}
	meta.Term, _ = core.TermOf(meta.Index)
	var s durable.Written
	if mark := m.Disk.Mark(); mark.Index >= m.Snapshot.Index { // no command has followed it
		s.Mark = durable.IdleMark{Index: meta.Index, Due: mark.Due, Trouble: mark.Trouble}
	}
	body := m.Snapshot.Body.Bytes()
	err := snaphead.PassInSnapshot(body, m.Snapshot.Index, meta.Index)
	if err == nil {
		s.Writer, err = b.host.Disk.CreateSmall(k, body)
	}
	return durable.Prepared{Writer: s.Writer, Header: s.Header(meta, durable.VoteOf(core.HardState()))}, err
}
