package engine

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/followers"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

// Unloaded followers are driven by package followers. This file gives it the event loop and the loader.

// followerDriver is an event loop as a followers.Driver.
type followerDriver eventLoop

func (d *followerDriver) Now() int64              { return (*eventLoop)(d).now() }
func (d *followerDriver) Batch() *wal.Batch       { return (*eventLoop)(d).openBatch() }
func (d *followerDriver) Await(w followers.Write) { d.writes.appends = append(d.writes.appends, w) }

func (d *followerDriver) Journal(g ident.GroupID) { d.host.journal.note(g) }

func (d *followerDriver) TakesWrites() bool {
	return !d.blocked && !d.host.wal.Full() && !d.host.failed.Load()
}

func (d *followerDriver) Send(to ident.NodeID, g ident.GroupID, msg *consensus.Message) {
	d.sender.group, d.sender.message = g, msg
	_ = d.host.config.Transport.Send(to, d.sender.encode) // the leader asks again
}

// connectTails gives the node's tails what they need.
func (h *loader) connectTails() {
	h.tails = followers.Tails{
		Members: &h.members, Memory: &h.memory, Peers: &h.health.peers, Log: h.wal, RoughNow: h.clock.RoughNow, StoreFull: h.health.StoreFull,
		Load: func(g ident.GroupID) { h.load(g, false, 0, func(error) {}) }, Fold: h.fold, Redeliver: h.deliverLoaded,
	}
}

// logIdle tells the next start that the tail of a member gives it nothing to do. After a query, the log says so already.
func (l *eventLoop) logIdle(m *member) {
	state := durable.LogState(m.core.HardState())
	state.Idle = true
	if logged, _ := l.host.wal.Load(m.disk.LogKey()); logged.State != state {
		l.openBatch().Append(m.disk.LogKey(), &state, nil)
	}
}

// stepUnloaded handles a message for a member that was unloaded when it came. The body still has its header.
func (l *eventLoop) stepUnloaded(in *inMessage) {
	h, g := l.host, ident.GroupID(binary.LittleEndian.Uint64(in.body))
	if in.body = in.body[messageHeader:]; l.followers.Step(g, in.from, in.body) {
		in.memory.Release()
		return
	}
	m, u := h.find(g)
	if in.member = m; m != nil {
		l.step(in)
		return
	}
	if u != nil && needs(u, in.body) {
		h.loader.deliver(in.from, g, bytes.Clone(in.body))
	}
	in.memory.Release()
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
