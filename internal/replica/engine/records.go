package engine

import (
	"slices"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
	"github.com/raftfleet/raftfleet/internal/replica/engine/records"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/replica/engine/routes"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

// Members that are not loaded are driven by package records. This file gives it the event loop and the loader.

// recordDriver is an event loop as a records.Driver.
type recordDriver eventLoop

func (d *recordDriver) Now() int64              { return (*eventLoop)(d).now() }
func (d *recordDriver) Down() []ident.NodeID    { return d.down }
func (d *recordDriver) Batch() *wal.Batch       { return (*eventLoop)(d).openBatch() }
func (d *recordDriver) Await(w records.Write)   { d.writes.records = append(d.writes.records, w) }
func (d *recordDriver) Journal(g ident.GroupID) { d.host.journal.note(g) }

func (d *recordDriver) TakesWrites() bool {
	return !d.blocked && !d.host.wal.Full() && !d.host.failed.Load()
}

func (d *recordDriver) Send(to ident.NodeID, g ident.GroupID, msg *consensus.Message) {
	d.sender.group, d.sender.message = g, msg
	_ = d.host.config.Transport.Send(to, d.sender.encode) // the other member asks again
}

func (d *recordDriver) Redeliver(g ident.GroupID, m residency.Message) {
	(*eventLoop)(d).stepRecord(g, m)
}

// connectRecords gives the node's records what they need.
func (h *loader) connectRecords() {
	h.records = records.Node{
		ID: h.node, Members: &h.members, Memory: &h.memory, Peers: &h.health.peers, Disk: &h.disk,
		RoughNow: h.clock.RoughNow, Identity: h.identityOf, LoadToFold: h.fold, OnLoop: h.folded,
		Behind: &h.health.behind, LoadFor: h.deliver,
		Load: func(g ident.GroupID) { h.load(g, false, 0, func(error) {}) },
		Go:   func(f func()) { h.loadWorkers.Push(f) },
		LeaderChanged: func(g ident.GroupID) {
			if _, u := h.find(g); u != nil {
				h.directory.reportUnloaded(g, u)
			}
		},
		Polls: records.Polls{Exec: h.exec, Send: func(to ident.NodeID, g ident.GroupID, msg consensus.Message) {
			encode := func(dst []byte) []byte { return routes.AppendMessage(dst, g, &msg) }
			_ = h.config.Transport.Send(to, encode) // the poll then asks others, or fails
		}},
	}
}

func (h *loader) identityOf(g ident.GroupID, u *residency.Unloaded) (program.Identity, error) {
	r, err := h.directory.recordOf(g, u)
	return h.appliers.Identity(&r.Spec), err
}

func (h *loader) folded(f records.Folded) {
	g := f.Key.Group
	l := h.loopOf(g)
	l.call(func() {
		if u := l.records.Folded(f); u != nil {
			h.loadWorkers.Push(func() { h.reload(g, u) })
		}
	})
}

// stepRecord handles a message for a member that was a record when the message came. It does not keep the body.
func (l *eventLoop) stepRecord(g ident.GroupID, msg residency.Message) {
	if l.records.Step(g, msg) {
		return
	}
	msg.Body = slices.Clone(msg.Body)
	switch m, u := l.host.find(g); {
	case m != nil:
		l.step(&inMessage{member: m, from: msg.From, boot: msg.Boot, body: msg.Body})
	case u != nil && needs(u, msg.Body):
		l.host.loader.deliver(g, msg)
	}
}

// fold loads a member only so that it applies its log and takes a snapshot. That causes no election.
func (h *loader) fold(g ident.GroupID) {
	h.await(g, residency.Waiter{Folds: true, Then: func(error) {
		if m := h.member(g); m != nil {
			m.whileRunning(m.leaveAtOnce)
		}
	}})
}

// onlyFolds reports whether a member was loaded for nothing but a snapshot.
func onlyFolds(waiters []residency.Waiter) bool {
	return len(waiters) > 0 && !slices.ContainsFunc(waiters, func(w residency.Waiter) bool { return !w.Folds })
}

// leaveAtOnce unloads a member that sleeps, without waiting for UnloadAfter.
func (m *member) leaveAtOnce() {
	if m.pace() == liveness.Asleep {
		m.loop.putOff(m, liveness.Asleep, 1)
	}
}
