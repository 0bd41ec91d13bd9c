package past

import (
	"cmp"
	"fmt"
	"math"
	"slices"
)

// A reading is an answer about one object.
type reading struct {
	picture
	at      int64 // 0 for the present
	real    span  // of the call
	how     string
	scanned bool // it has only the state and Rows
	erased  int  // of the object, when the call began

	// The answers for this and other times leave these versions.
	first, last int
}

func (g *reading) shows(v *version) bool {
	got, want := &g.picture, &v.shown
	switch {
	case got.state != want.state || got.Rows != want.Rows:
		return false
	case g.scanned:
		return true
	}
	sameLog := slices.Equal(got.Log, want.Log)
	if got.Plain {
		return sameLog
	}
	agrees := func(got, want string) bool { return got == "" || got == want }
	return sameLog && got.Count == want.Count && got.ByCode == want.ByCode && got.ByTag == want.ByTag && got.Part == want.Part &&
		agrees(got.Replayed, want.Replayed) && agrees(got.ByValue, want.ByValue) && agrees(got.ByShare, want.ByShare) &&
		agrees(got.Notes, want.Notes) && agrees(got.ByMark, want.Notes)
}

// candidates returns the versions that an answer shows, and those of them that the object may have had at its time.
func (o *object) candidates(g *reading) (ever, then []int) {
	replaced := int64(math.MaxInt64) // when a later version has begun at the latest
	for i, v := range slices.Backward(o.versions) {
		begins, asked := v.timed, span{g.at, g.at + 1}
		if g.at == 0 {
			begins, asked = v.real, span{g.real.to, g.real.from}
		}
		if g.shows(v) {
			if ever = append(ever, i); begins.from <= asked.from && asked.to <= replaced {
				then = append(then, i)
			}
		}
		replaced = min(replaced, begins.to)
	}
	slices.Reverse(then)
	return ever, then
}

// check compares all answers so far with the versions, which must be up to date.
func (r *runner) check() {
	for _, o := range r.objects {
		r.checkObject(o)
	}
	for _, l := range r.links {
		r.checkLink(l)
	}
}

// checkObject drops the answers about the present, and sorts the others by their times.
func (r *runner) checkObject(o *object) {
	slices.SortStableFunc(o.readings, func(a, b *reading) int { return cmp.Compare(a.at, b.at) })
	var past []*reading
	possible := make(map[int64][]int)
	for _, g := range o.readings {
		ever, then := o.candidates(g)
		switch {
		case len(ever) == 0:
			r.failOn(o, "an answer shows what the object never had", "%s", r.describe(g))
		case len(then) == 0:
			r.failOn(o, "an answer shows another time", "versions %v: %s", ever, r.describe(g))
		case g.at != 0 && !lags(g.how) && then[len(then)-1] < g.erased && !o.versions[then[0]].blank():
			r.failOn(o, "dropped history is still there", "%s", r.describe(g))
		}
		if g.at == 0 {
			continue
		}
		if others, read := possible[g.at]; read {
			then = slices.DeleteFunc(then, func(i int) bool { return !slices.Contains(others, i) })
		}
		if past, possible[g.at] = append(past, g), then; len(then) == 0 {
			r.failOn(o, "one time has two answers", "versions %v: %s", ever, r.describe(g))
			return
		}
	}
	o.readings = past
	first, last := 0, len(o.versions)
	for _, g := range past {
		i, _ := slices.BinarySearch(possible[g.at], first)
		if i == len(possible[g.at]) {
			r.failOn(o, "a later time shows an earlier version", "%v after %d: %s", possible[g.at], first, r.describe(g))
			return
		}
		first = possible[g.at][i]
		g.first = first
	}
	for _, g := range slices.Backward(past) {
		i, _ := slices.BinarySearch(possible[g.at], last+1)
		last = possible[g.at][i-1]
		g.last = last
	}
}

func (r *runner) checkLink(l link) {
	i := slices.IndexFunc(l.effect.readings, func(g *reading) bool { return g.first >= l.effect.index })
	if i < 0 || !r.GoesOn() {
		return
	}
	seen := l.effect.readings[i]
	for _, g := range l.cause.readings {
		if g.at >= seen.at && g.last < l.cause.index {
			r.failOn(l.cause.object, l.broken, "as of %s, %s has %s, but version %d is missing in %s",
				r.clock(seen.at), l.effect.name, l.effect.version().cause, l.cause.index, r.describe(g))
		}
	}
}

func (r *runner) describe(g *reading) string {
	return fmt.Sprintf("%s as of %s, asked at %s: %+v", g.how, r.clock(g.at), r.clock(g.real.from), g.picture)
}

// failOn also notes the versions of an object.
func (r *runner) failOn(o *object, kind, format string, args ...any) {
	if !r.GoesOn() {
		return
	}
	for i, v := range o.versions {
		r.note("version %d, %s to %s, %s: %d cents, rows %s, timers %s, recurring %d at %s, %d items, notes %v, forms %d", i, r.clock(v.timed.from), r.clock(v.timed.to), v.cause,
			v.Cents, v.shown.Rows, v.timerKeys(), v.recurring.id, r.clock(v.recurring.due.from), len(v.log), v.notes, v.forms)
	}
	r.Fail(kind, "%s: %s", o.name, fmt.Sprintf(format, args...))
}
