package past

import (
	"context"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/testing/model/rig"
)

// plan runs the dry run of a rewind, and checks it. Timers may fire meanwhile, so it may describe any version that an object has had since the step began.
func (r *runner) plan(w *rewinding) {
	known := make(map[*object]int)
	for _, o := range w.selected {
		known[o] = len(o.versions)
	}
	var plan view.RewindPlan
	began, err := r.now(), rig.ErrCrashed
	r.Operate(func(ctx context.Context, n Node) { plan, err = n.Undoer.Plan(ctx, w.RewindOptions) })
	w.real = span{began, r.now()}
	r.Calls++
	r.catchUp()
	if r.check(); !r.GoesOn() {
		return
	}
	if err != nil {
		r.refusedRewind(w, err.Error(), w.selected...)
		return
	}
	var sum tally
	changed := 0
	for _, o := range w.selected {
		var got tally
		if i := slices.IndexFunc(plan.Objects, func(p view.ObjectRewind) bool { return p.Name == o.name }); i >= 0 {
			got = tallyOf(plan.Objects[i].RewindCounts)
		}
		for i, n := range got {
			sum[i] += n
		}
		changed += min(1, got[states]+got[inserted]+got[updated]+got[deleted]+got[timers])
		switch i := slices.IndexFunc(plan.Problems, func(p string) bool { return strings.HasPrefix(p, o.name+": ") }); {
		case i >= 0:
			r.refusedRewind(w, plan.Problems[i], o)
		case r.violates(w, o):
			r.failOn(o, "a dry run misses a unique index", "as of %s", r.clock(w.To.UnixNano()))
		case w.targets[o] != nil && r.stranded == 0: // otherwise timers may have fired unseen
			r.checkPlan(w, o, known[o], got)
		}
	}
	if total := tallyOf(plan.RewindCounts); total != sum || plan.Changed != changed {
		r.Fail("a dry run does not add up", "%v in %d objects, and not %v in %d", total, plan.Changed, sum, changed)
	}
}

// A tally has the counts of a dry run that the model knows.
type tally [len(tallyNames)]int

// The positions in a tally.
const (
	states = iota
	inserted
	updated
	deleted
	timers
	fired
	emptied
	revived
)

var tallyNames = [...]string{"states", "inserted", "updated", "deleted", "timers", "fired", "emptied", "revived"}

func tallyOf(c view.RewindCounts) tally {
	return tally{c.States, c.Inserted, c.Updated, c.Deleted, c.Timers, c.Fired, c.Emptied, c.Revived}
}

// checkPlan compares the counts of one object, which had so many versions before the dry run.
func (r *runner) checkPlan(w *rewinding, o *object, known int, got tally) {
	var least, most tally
	for end := known; end <= len(o.versions); end++ {
		for to := w.targets[o].first; to <= w.targets[o].last; to++ {
			least, most = r.expected(w, o.versions[min(to, end-1):end])
			fits := true
			for i, n := range got {
				fits = fits && least[i] <= n && n <= most[i]
			}
			if !fits {
				continue
			}
			for i, n := range got {
				r.Counts["dry runs with "+tallyNames[i]] += min(n, 1)
			}
			return
		}
	}
	r.failOn(o, "a dry run has the wrong counts", "as of %s, %v are %v, and not %v to %v", r.clock(w.To.UnixNano()), tallyNames, got, least, most)
}

// expected returns the limits of the counts for a rewind from the last of some versions to the first.
func (r *runner) expected(w *rewinding, since []*version) (least, most tally) {
	count := func(what int, surely, perhaps bool) {
		if surely {
			least[what]++
		}
		if surely || perhaps {
			most[what]++
		}
	}
	now, then := since[len(since)-1], rewound(since, w.FireTimers, r.onClocks(w.real))
	count(states, now.state != then.state || now.blank() != then.blank(), r.seen&migratedState != 0)
	count(emptied, !now.blank() && then.blank(), false)
	if now.blank() && !then.blank() { // the model does not see that an emptied object without items expires
		count(revived, now.life == ended, now.life == unknownLife || r.settings.RemoveAfter != 0)
	}
	for key, old := range then.rows {
		present, exists := now.rows[key]
		count(inserted, !exists, false)
		count(updated, exists && present != old, exists && r.seen != 0) // the stored form counts
	}
	for key := range now.rows {
		_, existed := then.rows[key]
		count(deleted, !existed, false)
	}
	for key := range noteKeys {
		if was, is := then.notes[key], now.notes[key]; was != is && r.base.Side.Table != dropped {
			count(inserted, is == 0, false)
			count(updated, was != 0 && is != 0, false)
			count(deleted, was == 0, false)
		}
	}
	for id, due := range then.timers {
		count(timers, now.timers[id] == 0, r.mayPutOff(due))
	}
	for id := range now.timers {
		count(timers, then.timers[id] == 0, false)
	}
	for id := range since[0].timers {
		count(fired, slices.ContainsFunc(since[1:], func(v *version) bool { return v.fired == id }), false)
	}
	a, b := now.recurring, then.recurring
	putOff := r.mayPutOff(a.due.from) || r.mayPutOff(b.due.from)
	count(timers, a.id != b.id || !putOff && (a.due.to < b.due.from || b.due.to < a.due.from), putOff || a.due != b.due || a.due.from != a.due.to)
	surely, perhaps := recurringFired(since)
	count(fired, surely, perhaps)
	return least, most
}
