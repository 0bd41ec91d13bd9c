package engine

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/budget"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
)

// Budget returns the node's budget for background work. It follows how long calls wait for the event loops and for the
// log.
func (h *shared) Budget() *budget.Budget { return &h.budget }

// Background describes the background work of a node.
type Background struct {
	budget.Report
	// CatchingUp has the returned nodes that get the entries which they have missed, while that work is Running.
	CatchingUp []ident.NodeID
	Remaining  time.Duration // about how long that still takes, 0 if it is not known
}

// Background reports what this node does besides serving calls.
func (h *Health) Background() Background {
	b := Background{Report: h.budget.Policy.Report(h.exec.Monotonic())}
	if slices.Contains(b.Running, budget.CatchUp) {
		b.CatchingUp, _ = h.behind.Backlog(h.gone)
		b.Remaining = h.backlog.Remaining()
	}
	return b
}

// callWaits sums up the waits since the last heartbeat. Only the first call of each iteration is measured.
type callWaits struct {
	count, waited atomic.Int64
	// The totals of the log at that heartbeat.
	syncs   uint64
	syncing time.Duration
}

// noteArrival records when the first call of an iteration is posted. Calls of the catalog do not count, since
// background work makes most of them.
func (in *inbox) noteArrival(m *member) {
	if in.arrived == 0 && !m.spec.Group.IsCatalog() {
		in.arrived = scheduler.Elapsed(m.host.exec)
	}
}

func (w *callWaits) add(waited int64) {
	w.count.Add(1)
	w.waited.Add(waited)
}

// adaptBudget runs with each heartbeat.
func (h *Health) adaptBudget() {
	w, log := &h.callWaits, h.wal.Stats()
	var s budget.Sample
	if count, waited := w.count.Swap(0), w.waited.Swap(0); count > 0 {
		s.HadCalls, s.Wait = true, time.Duration(waited/count)
	}
	if syncs := log.Rounds - w.syncs; syncs > 0 {
		s.Sync = (log.Busy - w.syncing) / time.Duration(syncs)
	}
	w.syncs, w.syncing = log.Rounds, log.Busy
	h.budget.Policy.Observe(s)
	_, groups := h.behind.Backlog(h.gone)
	h.backlog.Observe(groups, h.exec.Monotonic())
}
