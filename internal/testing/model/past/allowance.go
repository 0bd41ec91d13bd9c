package past

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Allowances counts how often the model has accepted something that it could not check, by reason.
type Allowances map[string]int

// Add adds the counts of another case.
func (a Allowances) Add(other Allowances) {
	for reason, n := range other {
		a[reason] += n
	}
}

// String has one indented line for each reason.
func (a Allowances) String() string {
	var b strings.Builder
	for _, reason := range slices.Sorted(maps.Keys(a)) {
		fmt.Fprintf(&b, "%8d  %s\n", a[reason], reason)
	}
	return b.String()
}

// allow counts a use of an allowance. It returns true.
func (r *runner) allow(reason string) bool {
	r.Allowed[reason]++
	return true
}

// giveUp ends a case of which the model has lost track. Such a case has not passed, so the callers of Try limit their share.
func (r *runner) giveUp(why string) {
	if r.goesOn() {
		r.Undecided = why
		r.allow("gave up: " + why)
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
	return blamed && r.allow("a read is refused, and its index is not known to have been ready")
}
