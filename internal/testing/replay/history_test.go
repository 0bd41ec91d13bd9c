package replay

import (
	"errors"
	"iter"
	"math"
	"time"

	"github.com/raftfleet/raftfleet/internal/data/appversion"
	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/timeline"
)

// pastTime returns a time around one of the group's entries, or seldom one that has not come.
func (g *replicaSet) pastTime() int64 {
	if g.oneIn(12) {
		return g.now + int64(pick(g.world, 0, time.Second))
	}
	recent := g.times[max(0, len(g.times)-pick(g.world, 4, 15, 1000)):]
	return pick(g.world, recent...) + pick[int64](g.world, 0, 0, -1, 1)
}

func (g *replicaSet) tendHistory() {
	switch g.below(8) {
	case 0:
		g.request(protocol.HistoryRequest(pick(g.world, protocol.HistoryDrop, protocol.HistoryFree), history.Rewind{}), nil)
	case 1:
		g.request(protocol.TrimRequest(), nil)
	default:
		at := g.pastTime()
		g.request(protocol.HistoryRequest(protocol.HistorySettle, history.Rewind{To: at}), func(protocol.Answer, error) { g.queryAt(g.leader, at) })
	}
}

// rewind mostly sends the next request of a rewind, and sometimes one of another stage or another rewind.
func (g *replicaSet) rewind() {
	verb := protocol.RewindFreeze
	r := history.Rewind{Number: g.now, To: g.pastTime(), At: g.now + int64(g.below(3)), FireTimers: g.oneIn(2), By: "operator"}
	if h := g.leader.Object.History(); h != nil && h.Rewind != nil && g.leader.Ledger.Frozen() {
		if verb, r.Number = protocol.RewindRelease, h.Rewind.Number; h.Rewind.Pending() {
			verb = protocol.RewindApply
		}
	}
	if g.oneIn(3) {
		verb = pick(g.world, protocol.RewindFreeze, protocol.RewindApply, protocol.RewindRelease)
		r.Number += pick[int64](g.world, 0, 0, -1, 1)
	}
	g.request(protocol.HistoryRequest(verb, r), func(a protocol.Answer, _ error) {
		if a.Status == protocol.StatusDeclined && g.oneIn(2) {
			g.wake()
		}
		if a.Status != protocol.StatusDone && g.oneIn(3) {
			pick(g.world, g.restore, g.changeFleet, g.call, g.rewind)()
		}
		if g.oneIn(2) {
			g.query()
		}
	})
}

// Withholds implements timeline.Members.
func (m members) Withholds(s appversion.Stored) error {
	if m.differ && len(s.Fields) == 2 {
		return errors.New("another build cannot read the new shape")
	}
	return nil
}

// listChanges shows the history as an operator sees it, and the dry run of a rewind.
func (g *replicaSet) listChanges() {
	at := pick(g.world, 0, g.pastTime(), g.pastTime())
	h, err := g.leader.Past().Pinned(at, g.members)
	if g.logf("  history at %d: %s", at, showError(err)); err != nil {
		return
	}
	g.logf("  since %d, floor %d, ended %d, burying %t, dormant %t, rewind %v", h.Since, h.Floor, h.Ended, h.Burying, h.Dormant, h.Rewind)
	left := 8
	for c := range h.Changes(h.Rows, at, history.After(math.MaxInt64-1)) {
		g.logf("  change %v %v", c.Position, c.Label)
		g.logDifferences(h.Differences(c, func(c timeline.Changed) bool { return c.Key != "1" }))
		if left--; left == 0 {
			break
		}
	}
	if at != 0 {
		g.logDifferences(h.Rewinding(at, g.oneIn(2), g.now))
	}
}

func (w *world) logDifferences(all iter.Seq2[timeline.Difference, error]) {
	left := 30
	for d, err := range all {
		w.logf("    %q %q: %s %s → %s %s, fired %t, %s", d.Space, d.Key, show(d.Old), showTimer(d.OldTimer), show(d.New), showTimer(d.NewTimer), d.Fired, showError(err))
		if left--; left == 0 {
			return
		}
	}
}
