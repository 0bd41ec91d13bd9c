package past

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// An Allowance is a reason to accept something that the model cannot check. A run may use it Burst times, plus PerMille times in 1,000 calls.
type Allowance struct {
	Reason          string
	Burst, PerMille int
}

// Cap returns how often a run with so many calls may use the allowance.
func (a Allowance) Cap(calls int) int { return a.Burst + a.PerMille*calls/1000 }

// The uses come in clusters, so Burst is at least three times the most that one case has needed. PerMille is about twice the rate of the theme
// that needs the most.
var (
	canaryRefuses = Allowance{Reason: "a canary refuses a query that is not handed over", Burst: 40, PerMille: 3}
	indexUnproven = Allowance{Reason: "a read is refused, and its index is not known to have been ready", Burst: 60, PerMille: 15}
	afterFault    = Allowance{Reason: "a read or rewind fails soon after a fault, or with a wrong clock", Burst: 30, PerMille: 4}
	indexMigrated = Allowance{Reason: "an index is refused after a migration", Burst: 240, PerMille: 60}
	historyLost   = Allowance{Reason: "history is missing after a drop, a full disk, a removal, a restore or a recovery", Burst: 700, PerMille: 300}
	historyLimit  = Allowance{Reason: "history is missing in a case with a small size limit", Burst: 150, PerMille: 25}
	sideChanged   = Allowance{Reason: "the side table is refused after it was dropped or got another key", Burst: 60, PerMille: 10}
)

// Allowances counts how often each one was used.
type Allowances map[Allowance]int

// Add adds the counts of another case.
func (a Allowances) Add(other Allowances) {
	for reason, n := range other {
		a[reason] += n
	}
}

// Report returns a line for each allowance that a run with so many calls has used, and whether all are within their caps.
func (a Allowances) Report(calls int) (lines string, within bool) {
	within = true
	for _, used := range slices.SortedFunc(maps.Keys(a), func(a, b Allowance) int { return strings.Compare(a.Reason, b.Reason) }) {
		lines += fmt.Sprintf("%8d of at most %-6d %s\n", a[used], used.Cap(calls), used.Reason)
		within = within && a[used] <= used.Cap(calls)
	}
	return lines, within
}

// allow counts a use of an allowance. It returns true.
func (r *runner) allow(a Allowance) bool {
	r.Allowed[a]++
	return true
}

// giveUp ends a case of which the model has lost track. Such a case has not passed, so the callers of Try limit their share.
func (r *runner) giveUp(why string) {
	if r.goesOn() {
		r.Undecided = why
	}
}

// noteIndexed remembers that an index which only some builds have has answered for a time.
func (r *runner) noteIndexed(o *object, index string, g *reading) {
	used := g.Count > 0 && g.ByValue+g.ByShare != "" || g.ByMark != "" && g.ByMark != fmt.Sprint(map[int]int{})
	if !used {
		return
	}
	r.Counts["answers through an index that a deploy has added"]++
	if !r.indexWasReady(o, index, g.at) {
		o.indexed[index] = g.at
	}
}

// indexWasReady reports whether an index has answered for a time up to at, and nothing can have built it again since.
func (r *runner) indexWasReady(o *object, index string, at int64) bool {
	since := o.indexed[index]
	if r.anyNode(func(b build) bool { return b != r.programs[0].build }) {
		return false
	}
	return since <= at && since-2*int64(r.skew()) > max(r.installed, o.excused)
}

// excusesIndex reports whether an error says that an index cannot be read as of a time, and the model does not know better.
func (r *runner) excusesIndex(err error, o *object, index string, at int64) bool {
	if err == nil || index == "" || r.indexWasReady(o, index, at) {
		return false
	}
	blamed := strings.Contains(err.Error(), `index "`+index+`"`) || strings.Contains(err.Error(), "an index that was not ready at that time")
	return blamed && r.allow(indexUnproven)
}
