package past

import (
	"fmt"
	"strings"

	"github.com/raftfleet/raftfleet/internal/testing/model/driver"
)

var (
	canaryRefuses = driver.Allowance{
		Reason: "a canary refuses a query that is not handed over",
		Burst:  40, PerMille: 1, Focused: 3,
	}
	indexUnproven = driver.Allowance{
		Reason: "a read is refused, and its index is not known to have been ready",
		Burst:  60, PerMille: 1, Focused: 15,
	}
	afterFault = driver.Allowance{
		Reason: "a read or rewind fails soon after a fault, or with a wrong clock",
		Burst:  30, PerMille: 1, Focused: 4,
	}
	indexMigrated = driver.Allowance{
		Reason: "an index is refused after a migration",
		Burst:  240, PerMille: 4, Focused: 60,
	}
	historyLost = driver.Allowance{
		Reason: "history is missing after a drop, a full disk, a removal, a restore or a recovery",
		Burst:  700, PerMille: 55, Focused: 300,
	}
	historyLimit = driver.Allowance{
		Reason: "history is missing in a case with a small size limit",
		Burst:  150, PerMille: 12, Focused: 25,
	}
	sideChanged = driver.Allowance{
		Reason: "the side table is refused after it was dropped or got another key",
		Burst:  60, PerMille: 1, Focused: 10,
	}
	notHosted = driver.Allowance{
		Reason: "a local read is repeated because its node has no replica",
		Burst:  200, PerMille: 22, Focused: 60,
	}
	repeated = driver.Allowance{
		Reason: "a call succeeds only when it is repeated",
		Burst:  30, PerMille: 4, Focused: 20,
	}
)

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
	return blamed && r.Allow(indexUnproven)
}
