package engine

import (
	"maps"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
	"github.com/raftfleet/raftfleet/internal/replica/watch"
)

// idleWatches has the watched queries of an event loop's leaders that are unloaded. Any entry loads its leader first,
// so their answers stay true for as long as the record leads.
type idleWatches struct {
	byGroup map[ident.GroupID]idleWatch
	checkAt int64 // monotonic time, see check
}

type idleWatch struct {
	table *watch.Table
	term  uint64
}

// keep takes the watched queries of a member that has been unloaded.
func (w *idleWatches) keep(m *member) {
	t := m.applier.Queries.ReleaseWatched()
	if t == nil {
		return
	}
	if w.byGroup == nil {
		w.byGroup = make(map[ident.GroupID]idleWatch)
	}
	w.byGroup[m.spec.Group] = idleWatch{t, m.term}
}

// giveBack passes them to a member that has been loaded, or ends them if that does not lead on.
func (w *idleWatches) giveBack(m *member) {
	kept, has := w.byGroup[m.spec.Group]
	if !has {
		return
	}
	delete(w.byGroup, m.spec.Group)
	if m.running() && m.core.Role() == consensus.Leader && m.core.Term() == kept.term {
		m.applier.Queries.AdoptWatched(kept.table)
	} else {
		kept.table.Fail(&NotLeaderError{Group: m.spec.Name})
	}
}

// tableOf returns the watched queries of a record that still leads, or nil.
func (w *idleWatches) tableOf(h *Host, g ident.GroupID) *watch.Table {
	kept, has := w.byGroup[g]
	if !has {
		return nil
	}
	info, _ := h.Directory.Info(g)
	leads := info.Role == consensus.Leader && info.Term == kept.term
	if !leads || h.Directory.LeavesToOthers(g) || h.config.Retired.Has(g) {
		return nil
	}
	return kept.table
}

// check drops the tables that nobody uses, and ends those of records that no longer lead, as after the loss of their
// quorum. It runs at each tick, and looks about as often as such a loss can be noticed.
func (w *idleWatches) check(l *eventLoop) {
	if len(w.byGroup) == 0 || l.now() < w.checkAt {
		return
	}
	w.checkAt = l.now() + int64(max(liveness.NodeTimeout, timePerWatch*time.Duration(len(w.byGroup))))
	w.end(&NotLeaderError{}, func(g ident.GroupID) bool { return !w.tableOf(l.host, g).InUse() })
}

// timePerWatch keeps the checks of very many tables at a small share of the event loop's time.
const timePerWatch = 50 * time.Microsecond

// end fails the polls of some groups, in the same order in each simulated run.
func (w *idleWatches) end(err error, ends func(ident.GroupID) bool) {
	groups := slices.DeleteFunc(slices.Collect(maps.Keys(w.byGroup)), func(g ident.GroupID) bool { return !ends(g) })
	slices.Sort(groups)
	for _, g := range groups {
		w.byGroup[g].table.Fail(err)
		delete(w.byGroup, g)
	}
	if len(w.byGroup) == 0 {
		w.byGroup = nil // a map never gets smaller
	}
}
