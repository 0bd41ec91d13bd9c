package driver

import (
	"cmp"
	"fmt"
)

// An Allowance is a reason to accept something that a check cannot verify. A search may use it Burst times, plus
// PerMille times in 1,000 opportunities.
type Allowance struct {
	Reason          string
	Of              string // the name of the count of opportunities; Calls if empty
	Burst, PerMille int
	// Focused replaces a lower PerMille in a search with chosen themes or features, where every case may need it.
	Focused int
}

// Every search has these counts of opportunities.
const (
	Calls = "calls"
	Cases = "cases"
)

// Limit returns how often a search with these counts may use the allowance.
func (a Allowance) Limit(counts map[string]int, focused bool) int {
	rate := a.PerMille
	if focused {
		rate = max(rate, a.Focused)
	}
	return a.Burst + rate*counts[cmp.Or(a.Of, Calls)]/1000
}

// Check returns a line for the report of a search, and an error if the search has used the allowance too often.
func (a Allowance) Check(used int, counts map[string]int, focused bool) (line string, err error) {
	limit := a.Limit(counts, focused)
	if used > limit {
		err = fmt.Errorf("this allowance has exceeded its cap: %s (%d of at most %d)", a.Reason, used, limit)
	}
	return fmt.Sprintf("%8d of at most %d: %s\n", used, limit, a.Reason), err
}
