package series

import (
	"flag"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftfleet/raftfleet/internal/testing/seed"
)

var seeds = flag.Int("seeds", 8, "number of histories for TestHazard490_SeriesProperties")

// Nodes write a series through faults of all kinds. No point of the window is ever lost, no node reports a point that
// is newer than the truth, and the series recovers when the faults end.
func TestHazard490_SeriesProperties(t *testing.T) {
	first := (seed.Of(t) - 1) * uint64(*seeds)
	for number := first; number < first+uint64(*seeds); number++ {
		synctest.Test(t, func(t *testing.T) {
			if violated := runHistory(number); violated != "" {
				t.Fatalf("history %d:\n%s", number, violated)
			}
		})
	}
}

func oneOf[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

// A history checks a world at intervals.
type history struct {
	*world
	whole  map[*bucket][]File // the points that could be restored at the last check
	jumped bool
}

func runHistory(seed uint64) string {
	r := rand.New(rand.NewPCG(seed, 0))
	h := &history{world: newWorld(seed, 2, r.IntN(4) > 0), whole: make(map[*bucket][]File)}
	h.interval, h.window = oneOf(r, 2*time.Minute, 5*time.Minute), oneOf(r, 10*time.Minute, time.Hour, 90*time.Minute)
	h.tick = 14 * time.Second
	// Each history has only some kinds of events, so that those occur often and in combination.
	possible := slices.DeleteFunc(slices.Clone(faults), func(fault) bool { return r.IntN(2) > 0 })
	events := []func(*rand.Rand){h.restart, h.isolate, h.jump, h.replace, h.recoverCatalog, h.loseFile, h.rest}
	events = slices.DeleteFunc(events, func(func(*rand.Rand)) bool { return r.IntN(2) > 0 })
	h.startAll()
	for range 14 {
		h.watch(time.Duration(r.Int64N(int64(oneOf(r, 5*time.Minute, 30*time.Minute, 3*time.Hour)))))
		switch event := r.IntN(10); {
		case event < 4 && len(events) > 0:
			oneOf(r, events...)(r)
		case event < 7 && len(possible) > 0:
			h.do(func() {
				h.faults[oneOf(r, possible...)] = true
				h.tell("faults: %q", slices.Sorted(maps.Keys(h.faults)))
			})
		default:
			h.heal()
		}
	}
	h.heal()
	h.watch(surveyEvery + 2*h.interval + time.Minute)
	h.checkRecovered()
	h.watch(h.window + grace + 2*surveyEvery)
	h.checkRemoved()
	h.stopAll()
	return h.violated
}

func (h *history) heal() {
	h.do(func() {
		clear(h.faults)
		for _, n := range h.nodes {
			n.frozen, n.cutOff = nil, false
		}
		h.tell("the faults end")
	})
	h.startAll()
}

func (h *history) restart(r *rand.Rand) {
	if n := oneOf(r, h.nodes...); n.writer == nil {
		n.start()
		h.do(func() { h.tell("node %d starts", int(n.id)) })
	} else {
		n.stop()
		h.do(func() { h.tell("node %d stops", int(n.id)) })
	}
}

// isolate cuts the writer off from the catalog, so that there are two writers, or else from its store.
func (h *history) isolate(r *rand.Rand) {
	h.do(func() {
		if writer := parseRecord(h.fleet.Setting, NameOf(h.fleet.History)).Node; writer != 0 && r.IntN(4) > 0 {
			h.nodes[writer-1].frozen = new(h.fleet)
			h.tell("node %d loses the catalog", int(writer))
		} else if writer != 0 {
			h.nodes[writer-1].cutOff = true
			h.tell("node %d loses its store", int(writer))
		}
	})
}

// jump changes the clock while all nodes run. A node that starts later could not notice it, so no more restarts follow.
func (h *history) jump(r *rand.Rand) {
	h.heal()
	time.Sleep(time.Minute)
	h.do(func() {
		by := oneOf(r, time.Minute, 2*time.Hour, 400*24*time.Hour) * oneOf[time.Duration](r, 1, -1)
		if h.skew.Abs() > time.Hour {
			by = -h.skew
		}
		h.skew, h.jumped = h.skew+by, true
		h.tell("the clock jumps by %s", by)
	})
	h.watch(h.window + grace)
}

// replace stands for a new fleet, which is restored from the same store.
func (h *history) replace(r *rand.Rand) {
	h.stopAll()
	h.do(func() {
		if r.IntN(2) == 0 {
			h.fleet.History.Fleet++
			h.fleet.Setting = ""
		} else {
			h.fleet.History.Restored += "again"
		}
		h.tell("the series is now %s", NameOf(h.fleet.History))
	})
	h.heal()
}

func (h *history) recoverCatalog(*rand.Rand) {
	h.do(func() {
		h.fleet.Catalog++
		h.tell("the catalog is recovered")
	})
}

func (h *history) loseFile(r *rand.Rand) {
	h.do(func() {
		b := oneOf(r, h.nodes...).bucket
		if files := b.listing(NameOf(h.fleet.History)).Files; len(files) > 0 {
			name := files[max(0, len(files)-1-r.IntN(20))].Name()
			delete(b.objects, name)
			b.lost, h.whole[b] = time.Now(), nil
			h.tell("%s is lost", name)
		}
	})
}

func (h *history) rest(*rand.Rand) {
	h.do(func() {
		h.idle = !h.idle
		h.tell("the fleet is idle: %t", h.idle)
	})
}

func (h *history) watch(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); {
		time.Sleep(min(time.Until(end), 9*time.Minute))
		var newest time.Time
		h.do(func() { newest = h.checkStores() })
		for _, n := range h.nodes {
			if n.writer != nil {
				h.checkReport(n, newest)
			}
		}
	}
}

// checkStores compares the points with those of the last check, and returns when the newest one really started.
func (h *history) checkStores() (newest time.Time) {
	own := NameOf(h.fleet.History)
	for i, n := range h.nodes {
		if i > 0 && n.bucket == h.nodes[0].bucket {
			continue
		}
		var whole []File
		covers := make(map[string]time.Time) // by series, the newest start of a point from before the window
		for _, l := range Split(n.bucket.sizes()) {
			for _, f := range l.Points() {
				if !l.Whole(f) {
					continue
				}
				whole = append(whole, f)
				made := h.links[f.ID]
				if l.Series == own && made.start.After(newest) {
					newest = made.start
				}
				if time.Since(made.end) > h.window && made.start.After(covers[f.Series]) {
					covers[f.Series] = made.start
				}
			}
		}
		for _, f := range h.whole[n.bucket] {
			made := h.links[f.ID]
			superseded := time.Since(made.end) > h.window && (!covers[f.Series].Before(made.start) || h.jumped)
			if !superseded && !slices.ContainsFunc(whole, func(o File) bool { return o.ID == f.ID }) {
				h.violate("point %s can no longer be restored", f.Name())
			}
		}
		h.whole[n.bucket] = whole
	}
	return newest
}

func (h *history) checkReport(n *node, newest time.Time) {
	status, problems := n.writer.Status()
	h.do(func() {
		lost := slices.ContainsFunc(h.nodes, func(n *node) bool { return !n.bucket.lost.IsZero() })
		switch {
		case status == nil, lost: // checkRecovered covers lost files
		case status.Newest != nil && h.links[status.Newest.ID].start.After(newest):
			h.violate("node %d reports point %s, but the newest one started at %s", int(n.id), status.Newest.ID, newest)
		case h.jumped, status.Newest == nil:
		case status.Age < time.Since(newest):
			h.violate("node %d reports the age %s, but it is %s", int(n.id), status.Age, time.Since(newest))
		case time.Since(newest) > lateAfter(h.interval) && len(problems) == 0:
			h.violate("node %d reports no problem, but the newest point started at %s", int(n.id), newest)
		}
	})
}

func (h *history) checkRecovered() {
	for _, n := range h.nodes {
		status, problems := n.writer.Status()
		h.do(func() {
			if len(problems) > 0 || status.Newest == nil || time.Since(h.links[status.Newest.ID].start) > 2*h.interval {
				h.violate("node %d reports %+v and %v after the faults have ended", int(n.id), status, problems)
				return
			}
			l := h.writerNow().bucket.listing(NameOf(h.fleet.History))
			if f, _ := l.Choose(time.Time{}); !l.Whole(f) || time.Since(h.links[f.ID].start) > 2*h.interval {
				h.violate("a restore would choose %s", f.Name())
			}
		})
	}
}

func (w *world) writerNow() *node {
	return w.nodes[parseRecord(w.fleet.Setting, NameOf(w.fleet.History)).Node-1]
}

// checkRemoved checks that only one old chain is left of the time with faults: that of the window's first point.
func (h *history) checkRemoved() {
	h.do(func() {
		l, old := h.writerNow().bucket.listing(NameOf(h.fleet.History)), 0
		for _, f := range l.Files {
			if f.Kind == Base && time.Since(h.links[f.ID].end) > h.window+grace+2*surveyEvery {
				old++
			}
		}
		if old > 1 && !h.jumped {
			h.violate("%d bases from before the window remain", old)
		}
	})
}
