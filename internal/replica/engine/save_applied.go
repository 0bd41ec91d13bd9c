package engine

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/storage/store"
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

// lastSnapshots counts the snapshots of a host that is being closed.
type lastSnapshots struct {
	host    *Host
	over    <-chan time.Time
	done    chan error
	running int
	ended   string // why no more are taken
	unsaved int    // members that may have needed one
}

// saveApplied takes those snapshots, the smallest first.
func (h *loader) saveApplied(members []*member) {
	if !h.closeSaves.Load() {
		return
	}
	defer h.closeSaves.Store(false)
	s := &lastSnapshots{host: h.host, done: make(chan error, maxSaving*savingShares)}
	if !h.config.Manual { // a simulated run does not depend on the real clock
		s.over = time.After(h.config.SaveOnClose)
	}
	if h.failed.Load() || h.wal.Full() {
		s.ended = "the disk is full or has failed"
	}
	slices.SortFunc(members, func(a, b *member) int {
		return cmp.Or(cmp.Compare(a.applier.Snapshots.SnapshotSize(), b.applier.Snapshots.SnapshotSize()), cmp.Compare(a.spec.Group, b.spec.Group))
	})
	for _, m := range members {
		switch a := &m.applier; {
		case m.spec.Group.IsCatalog() || m.failed != nil || !a.Snapshots.MayHaveRun():
		case m.applier.Busy() != nil || a.StuckSaving():
			s.unsaved++
		case s.begin(maxSaving):
			m.applier.Snapshots.SaveApplied(func(err error) { s.done <- err })
		}
	}
	s.saveDeferred()
	for _, g := range h.unloadedWithLog() {
		if s.begin(2) { // their states are large
			h.loadWorkers.Push(func() {
				h.saveUnloaded(g, func(err error) { s.done <- err })
			})
		}
	}
	s.wait(0)
	if s.unsaved += s.running; s.unsaved > 0 {
		h.log.Warn("members have stopped without a new snapshot; the next start runs their last commands again",
			"members", s.unsaved, "reason", cmp.Or(s.ended, "a call of the program is stuck, or a snapshot has failed"))
	}
}

// begin waits until fewer than most snapshots are under way, and counts another one. It returns false if no more are taken.
func (s *lastSnapshots) begin(most int) bool {
	if s.wait(most - 1); s.ended != "" {
		s.unsaved++
		return false
	}
	s.running++
	return true
}

// wait returns when at most so many snapshots are under way, or no more are taken.
func (s *lastSnapshots) wait(most int) {
	for h := s.host; s.running > most && s.ended == ""; {
		for h.config.Manual && len(s.done) == 0 {
			if !h.StepApply() && !h.StepSnapshots() {
				s.ended = "they do not end"
				return
			}
		}
		select {
		case <-s.over:
			s.ended = "the time is over, see Config.SnapshotOnClose"
		case err := <-s.done:
			if s.running--; err != nil && err != applier.ErrNothingNew {
				s.unsaved++
			}
			if errors.Is(err, store.ErrFull) || errors.Is(err, store.ErrFailed) {
				s.ended = "the disk is full or has failed"
			}
		}
	}
}

// unloadedWithLog returns the groups whose members were unloaded with entries behind their snapshots, and have no deferred one.
func (h *loader) unloadedWithLog() (groups []ident.GroupID) {
	logged := make(map[store.Key]uint64)
	v := h.members.View()
	v.EachUnloaded(func(g ident.GroupID, n *residency.Numbers, c *residency.Common) {
		if !c.Unlogged && n.Tail == 0 && !v.HasDeferred(g) { // only objects have tails
			logged[store.Key{Group: g, Member: c.Member}] = n.Index
		}
	})
	v.Close()
	for key, last := range logged {
		if s, found, err := h.store.SnapshotInfo(key); err == nil && found && s.Index < last {
			groups = append(groups, key.Group)
		}
	}
	slices.Sort(groups)
	return groups
}

// saveUnloaded is saveApplied for such a member. It reads the state only for that.
func (h *loader) saveUnloaded(g ident.GroupID, done func(error)) {
	_, u := h.find(g)
	m, small, err := h.reopen(g, u)
	if err == nil {
		err = m.applier.Load(Substitute(h.loadWorkers.Replace), small, u.Index, true)
	}
	if err != nil {
		done(err)
		return
	}
	m.applier.Snapshots.SaveApplied(done)
}
