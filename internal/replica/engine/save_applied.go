package engine

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/saving"
	"github.com/raftfleet/raftfleet/internal/replica/watchdog"
)

// The next start of a node may run another build, and that would run the commands in the log again. So Close takes a snapshot of each state
// machine that has run a command since its last one. It does so when the event loops have ended: no command is acknowledged after it.
//
// Nothing depends on these snapshots. If the time is over or the disk is full, the log still has all commands.

// ApplyStored waits until the followers have applied the entries that they store now, or until ctx ends. They hear of a commit only with the
// leader's next message, so leaders here send one. Call it before Close.
func (h *Lifecycle) ApplyStored(ctx context.Context) {
	type behind struct {
		m    *member
		last uint64
	}
	for _, l := range h.loops {
		all, _ := ask(ctx, l, func() (all []behind, _ error) {
			for _, m := range l.inOrder() {
				k := m.applier.Kind()
				isMachine := k != nil && !k.Object && !m.spec.Group.IsCatalog()
				if !isMachine || !m.running() || m.core.Asleep() {
					continue
				}
				if leader := m.core.Leader(); m.role == consensus.Leader && len(m.peers.nodes) > 0 {
					_ = l.read(readRequest{member: m, done: func(ReadGrant, error) {}})
				} else if leader != 0 && m.core.Commit() < m.core.LastIndex() && !h.health.peers.Gone(uint64(m.routes.NodeOf(m.core, leader))) {
					all = append(all, behind{m, m.core.LastIndex()})
				}
			}
			return all, nil
		})
		for _, b := range all {
			_ = b.m.applier.AwaitApplied(ctx, b.last) // what it lacks is like an entry that comes while the node is down
		}
	}
}

// saveApplied takes those snapshots, the smallest first.
func (h *loader) saveApplied(members []*member) {
	if !h.closeSaves.Load() {
		return
	}
	defer h.closeSaves.Store(false)
	s := saving.NewClosing()
	if h.config.Manual { // a simulated run does not depend on the real clock
		s.Step = func() bool { return h.host.StepApply() || h.host.StepSnapshots() }
	} else {
		s.Over = time.After(h.config.SaveOnClose)
	}
	if h.failed.Load() || h.wal.Full() {
		s.LackDisk()
	}
	slices.SortFunc(members, func(a, b *member) int {
		return cmp.Or(cmp.Compare(a.applier.Snapshots.SnapshotSize(), b.applier.Snapshots.SnapshotSize()), cmp.Compare(a.spec.Group, b.spec.Group))
	})
	for _, m := range members {
		if !m.spec.Group.IsCatalog() && m.failed == nil {
			s.SaveLoaded(&m.applier)
		}
	}
	for _, g := range saving.UnloadedWithLog(&h.members, h.store) {
		if s.Begin(2) { // their states are large
			h.loadWorkers.Push(func() {
				h.saveUnloaded(g, s.Done)
			})
		}
	}
	s.Finish(h.log)
}

// saveUnloaded is saveApplied for such a member. It reads the state only for that.
func (h *loader) saveUnloaded(g ident.GroupID, done func(error)) {
	_, u := h.find(g)
	m, small, err := h.reopen(g, u)
	if err == nil {
		err = m.applier.Load(watchdog.Substitute(h.loadWorkers.Replace), small, u.Index, true)
	}
	if err != nil {
		done(err)
		return
	}
	m.applier.Snapshots.SaveApplied(done)
}
