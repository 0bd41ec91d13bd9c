package engine

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/records"
	"github.com/raftfleet/raftfleet/internal/replica/engine/routes"
	"github.com/raftfleet/raftfleet/internal/replica/engine/snapshotlimit"
	"github.com/raftfleet/raftfleet/internal/replica/engine/traffic"
	"github.com/raftfleet/raftfleet/internal/replica/engine/workers"
	"github.com/raftfleet/raftfleet/internal/storage/rowstore"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// LimitSnapshots changes how many snapshots this node sends at a time, and how many it receives.
func (h *Snapshots) LimitSnapshots(out, in snapshotlimit.Limit) { h.streams.Set(out, in) }

// longLog is how many entries take longer to read than a small snapshot takes to write and send. Among those of many other groups, each needs a read
// of its own.
const longLog = 32

// PrepareForLearners takes a snapshot of this node's member if its log is long. The log is then compacted, unless a
// follower lags, and new members get the snapshot. It returns when that is done or has failed, or when ctx ends.
func (h *Snapshots) PrepareForLearners(ctx context.Context, g ident.GroupID) {
	m := h.member(g)
	if m == nil {
		return
	}
	_, _ = workers.Await(ctx, h.exec, func(answer func(struct{}, error)) {
		done := func(err error) { answer(struct{}{}, err) }
		if !m.loop.call(func() {
			if !m.running() || m.applier.Busy() != nil || h.health.lacksSpace() || !m.snapshotBeatsLog() {
				done(nil)
			} else {
				m.applier.Snapshots.WantSnapshot(done)
			}
		}) {
			done(ErrStopped)
		}
	})
}

// snapshotBeatsLog reports whether a new member would catch up sooner with a new snapshot. It runs on the event loop.
func (m *member) snapshotBeatsLog() bool {
	sn := &m.applier.Snapshots
	if m.spec.Group.IsCatalog() { // its log has every move, and a new node is not ready until it has applied them
		return sn.LogBytes() > max(sn.StoredBytes()/2, durable.LongSnapshot)
	}
	saved, _ := m.core.SnapshotIndex()
	entries := uint64(longLog)
	if saved > 1 { // new members need a snapshot in any case, so only writing it costs extra
		entries /= 4
	}
	return sn.StoredBytes() <= durable.LongSnapshot && m.appliedAt >= saved+entries
}

// sendSnapshot sends the newest snapshot of a member to a follower that lags behind the log. It is called on the event loop
// and works in the background.
func (h *Snapshots) sendSnapshot(m *member, to consensus.MemberID) {
	node, msg := m.routes.NodeOf(m.core, to), m.core.SnapshotMessage(to)
	h.copies.Requeue(traffic.Copy{Group: m.spec.Group, To: node})
	send := func() {
		index, err := h.stream(m.spec.Key(), &m.applier.Snapshots, node, msg)
		if err != nil {
			h.log.Debug("a snapshot did not arrive", "group", m.spec.Name, "peer", node, "error", err)
		}
		m.whileRunning(func() {
			m.core.SnapshotSent(to, index, err == nil)
			m.loop.touch(m)
		})
	}
	h.background(func(ctx context.Context) { h.streams.Send(ctx, node, m.applier.Snapshots.StoredBytes(), send) })
}

// stream sends the newest snapshot of a member to a node, and returns its index.
func (h *Snapshots) stream(k store.Key, from *applier.Snapshots, node ident.NodeID, msg consensus.Message) (index uint64, err error) {
	s, body, err := h.disk.OpenSnapshot(k, from.ReplaceSnapshot)
	if err != nil {
		return 0, err
	}
	defer body.Close()
	config, err := consensus.DecodeConfiguration(s.Config)
	if err != nil {
		return 0, err
	}
	msg.Snapshot = &consensus.SnapshotMeta{Index: s.Index, Term: s.Term, Config: config, ConfigIndex: s.ConfigIndex}
	followed := h.copies.Follow(traffic.Copy{Group: k.Group, To: node}, body, from.CopySize(s), h.exec.Monotonic)
	return s.Index, h.config.Transport.SendSnapshot(h.ctx, node, routes.AppendMessage(nil, k.Group, &msg), followed)
}

// CopyProgress returns how much of a group's state this node has sent to another one. It is nil unless the copy is large and has begun.
func (h *Snapshots) CopyProgress(g ident.GroupID, to ident.NodeID) *traffic.Progress {
	return h.copies.Progress(traffic.Copy{Group: g, To: to}, h.exec.Monotonic())
}

// Snapshot receives a snapshot from another node's member. It returns when the body is in the store.
func (h *Snapshots) Snapshot(from ident.NodeID, header []byte, body io.Reader) error {
	if len(header) < messageHeader {
		return fmt.Errorf("snapshot: header of %d bytes: %w", len(header), binfmt.ErrMalformed)
	}
	msg, err := consensus.DecodeMessage(header[messageHeader:])
	if err != nil || msg.Snapshot == nil {
		return fmt.Errorf("snapshot: %w: %v", binfmt.ErrMalformed, err)
	}
	m, err := h.loader.loaded(h.ctx, ident.GroupID(binary.LittleEndian.Uint64(header)))
	if err != nil || consensus.MemberID(m.spec.Member) != msg.To {
		return fmt.Errorf("snapshot for a member that is not here: %w", group.ErrNoMember)
	}
	var s durable.Written
	moved := !m.spec.Group.IsCatalog() && !msg.Snapshot.Config.IsVoter(msg.To) // no commit waits for it
	err = h.streams.Receive(h.ctx, body, func(body io.Reader) error {
		s = h.disk.ReceiveFor(h.ctx, m.spec.Key(), body, moved)
		return s.Err
	})
	if errors.Is(err, rowstore.ErrNoRoomForBoth) { // each further attempt would end alike
		m.whileRunning(func() {
			if m.routes.SpeaksFor(m.core, from, msg.From) && msg.Term >= m.core.Term() && m.core.Commit() < msg.Snapshot.Index { // else it may not need this one
				m.fail(rowstore.ErrNoRoomForBoth)
			}
		})
	}
	if err != nil && err == h.ctx.Err() {
		err = ErrStopped
	}
	if err != nil {
		return fmt.Errorf("receive the snapshot: %w", err)
	}
	return m.offerSnapshot(from, msg, s)
}

// offerSnapshot passes a received snapshot to the event loop.
func (m *member) offerSnapshot(from ident.NodeID, msg consensus.Message, s durable.Written) error {
	if !m.loop.call(func() { m.snapshotReceived(from, msg, s) }) {
		s.Writer.Abort()
		return ErrStopped
	}
	return nil
}

// receiveSmallState takes a snapshot whose body is in its message, see records.Node.StateMessage. It runs on the event
// loop.
func (m *member) receiveSmallState(from ident.NodeID, msg consensus.Message) {
	_, state := records.SplitNote(&msg)
	if len(state) == 0 || !m.routes.SpeaksFor(m.core, from, msg.From) {
		return
	}
	h, body := m.host, bytes.NewReader(bytes.Clone(state))
	msg.Note, msg.Entries = nil, nil // they belong to the event loop
	h.snapshotWorkers.Push(func() {
		s := h.disk.ReceiveFor(h.ctx, m.spec.Key(), body, false)
		err := s.Err
		if err == nil {
			err = m.offerSnapshot(from, msg, s)
		}
		if err != nil { // the leader notices, and sends its state again
			h.log.Debug("a snapshot could not be received", "group", m.spec.Name, "peer", from, "error", err)
		}
	})
}

// snapshotReceived installs a received snapshot if the core accepts it. It runs on the event loop.
func (m *member) snapshotReceived(from ident.NodeID, msg consensus.Message, s durable.Written) {
	if !m.running() || m.fenced != 0 || m.core.Installing() {
		s.Writer.Abort() // the leader notices, and sends one again
		return
	}
	if !m.routes.SpeaksFor(m.core, from, msg.From) {
		m.host.log.Debug("a snapshot of a member came from another node and was dropped", "group", m.spec.Name, "peer", from, "member", msg.From)
		s.Writer.Abort()
		return
	}
	if err := m.core.Step(msg); err != nil {
		m.host.log.Debug("a snapshot was refused", "group", m.spec.Name, "peer", from, "error", err)
	}
	out := &m.loop.out
	m.core.Output(out)
	if out.Write.Install != nil {
		m.log.compactAt, m.log.commitMoved = nil, false
		s.Patient = !m.core.Configuration().IsVoter(m.core.ID()) // no commit waits for a learner
		m.install(s, out.Write)
	} else {
		s.Writer.Abort() // the member has all of it already
	}
	m.loop.dispatch(m)
	m.loop.touch(m)
}

// installRetry is the pause before another attempt to install a snapshot for which the disk had no space.
const installRetry = time.Second

// install makes durable a snapshot that the core has accepted. Until Persisted is called, the core returns no other
// writes and no entries to apply.
func (m *member) install(s durable.Written, w consensus.Write) {
	m.host.snapshotWorkers.Push(func() {
		m.disk.Commit(s, *w.Install, durable.VoteOf(w.State), func(err error) {
			if errors.Is(err, store.ErrFull) {
				m.host.exec.AfterFunc(installRetry, func() { m.install(s, w) })
				return
			}
			m.whileRunning(func() { m.installed(w, err) })
		})
	})
}

// installed resets the log to begin after the snapshot, and restores the machine. It runs on the event loop.
func (m *member) installed(w consensus.Write, err error) {
	if m.host.disk.Note(err) != nil {
		m.fail(fmt.Errorf("install a snapshot at %d: %w", w.Install.Index, err))
		return
	}
	l := m.loop
	m.disk.NoteVote(w.State)
	l.openBatch().Reset(m.disk.LogKey(), w.Install.Index, w.Install.Term, durable.LogState(w.State))
	m.log.unlogged = false
	l.writes.tickets = append(l.writes.tickets, reached{m, w.Ticket})
	m.applier.Restore()
	l.touch(m)
}

// Copying returns the large snapshots that this node sends and that have made progress within some time.
func (h *Snapshots) Copying(within time.Duration) []traffic.Copy {
	return h.copies.Since(h.exec.Monotonic() - int64(within))
}
