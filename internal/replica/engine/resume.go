package engine

import (
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

// A logList has the members that a start finds in the log. The records come in the same order, so hardly any
// needs a search.
type logList struct {
	sorted  []wal.Member
	claimed []bool
	next    int // the position after the last search
}

func newLogList(sorted []wal.Member) *logList {
	return &logList{sorted: sorted, claimed: make([]bool, len(sorted))}
}

// claim notes that a member has a record, and reports whether it has a log.
func (l *logList) claim(m wal.Member) bool {
	i, all := l.next, l.sorted
	found := i < len(all) && all[i] == m
	between := (i == 0 || all[i-1].Compare(m) < 0) && (i == len(all) || m.Compare(all[i]) < 0)
	if !found && !between {
		i, found = slices.BinarySearchFunc(all, m, wal.Member.Compare)
	}
	if l.next = i; found {
		l.claimed[i], l.next = true, i+1
	}
	return found
}

// orphans returns the members without a record.
func (l *logList) orphans() (members []wal.Member) {
	for i, m := range l.sorted {
		if !l.claimed[i] && m.Group != 0 { // group 0 is the node's own
			members = append(members, m)
		}
	}
	return members
}

// leaveOnDisk begins the members that have nothing to do as unloaded ones. It returns the records of the others. There may be a million of
// them, and the node answers nobody before that. So it allocates little: fresh memory costs a new process more than the work. The catalog's record usually
// comes first. Its member starts at once, so that its state is read meanwhile. It claims the logs that have a record.
func (h *Lifecycle) leaveOnDisk(logs *logList) (others []store.MemberRecord, err error) {
	var newest ident.GroupID
	w := h.resting.NewResumer(h.hooks, h.config.Deaths, h.memory.RoomAtStart())
	h.members.Listing(true, 0)
	for page, err := range h.store.MemberPages() {
		for i := 0; i < len(page) && err == nil; i++ {
			r := &page[i]
			hasLog := logs.claim(durable.LogKey(r.Key))
			if !r.Key.Group.IsCatalog() {
				newest = max(newest, r.Key.Group)
			}
			if r.Key.Group == ident.Catalog {
				err = h.resume(r, 0)
			} else if !w.Leave(r, hasLog) {
				others = append(others, r.Clone())
			}
		}
		if err != nil {
			return nil, err
		}
	}
	h.members.Listing(false, w.Latest()-int64(liveness.ClockTolerance))
	h.TellWitness(newest)
	return others, nil
}

// A start may load tens of thousands of members, which know no leader. If all of them asked for one at once, the fleet would serve nobody for a minute.
// So beyond the first startsAtOnce, one begins to tick in each startInterval. A call, a message, an effect or a timer lets a member begin at once.
const (
	startsAtOnce  = 2048
	startInterval = time.Millisecond
)

// turnOf returns the monotonic time at which the i-th member of a start begins to tick, 0 for now.
func (h *Lifecycle) turnOf(i int) int64 {
	if i < h.startsAtOnce {
		return 0
	}
	return h.exec.Monotonic() + int64(i-h.startsAtOnce+1)*int64(h.startInterval)
}

// takeTurn lets a member begin now. The caller touches it.
func (m *member) takeTurn() { m.turnAt = min(m.turnAt, 1) }

// awaitsTurn reports whether a member that has a turn still waits for it.
func (m *member) awaitsTurn() bool {
	idle := m.applier.UnloadAfter() > 0 && !m.applier.Leadership.HasEffects() && (!m.applier.HasDue() || m.nap() > 0)
	if idle && m.loop.now() < m.turnAt && m.core.Role() == consensus.Follower && m.core.Leader() == 0 {
		return true
	}
	m.turnAt = 0
	m.publish()
	return false
}
