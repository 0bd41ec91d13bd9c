package operator

import (
	"errors"
	"fmt"
	"strings"

	"github.com/raftfleet/raftfleet/internal/testing/model/driver"
)

// A Tally counts the steps of runs, the paths that they have reached, and the allowances that they have used.
type Tally map[string]int

// allowance returns a way in which the check accepts less than a success that it can verify. Its cap is a share of
// the count named of, about twice what a whole search uses. The burst is for short runs.
func allowance(reason, of string, burst, perMille int) driver.Allowance {
	return driver.Allowance{Reason: reason, Of: of, Burst: burst, PerMille: perMille}
}

var (
	callRepeated  = allowance("a call had to be repeated", "calls", 15, 4)
	importStopped = allowance("an import stopped at a row that its mode forbids", "imports", 5, 90)
	resumeRefused = allowance("an import refused to continue after its rows had changed", "resume", 3, 800)
	resumeKept    = allowance("a resumed import kept a later edit of its rows", "resume", 3, 50)
	historyGone   = allowance("the past was refused after an erase, a removal or a restore",
		"uses of the past", 6, 15)
	nothingChosen   = allowance("a rewind selected no object", "rewind", 3, 10)
	oldRows         = allowance("a backup with rows from before a migration was refused", "reads of backups", 4, 500)
	comparedAsText  = allowance("a query warned that it compares a time as text", "sql", 3, 20)
	outsideDecision = allowance("a partial restore lost its part of a racing transaction with another tenant",
		"restore", 3, 50)
	callAwaitedIndex = allowance("a call waited until a unique index was built for a migration", "calls", 15, 1)
	keyWasInTheWay   = allowance("an import stopped at a key that it would have freed later", "imports", 3, 10)

	allowances = []driver.Allowance{
		callRepeated, importStopped, resumeRefused, resumeKept, historyGone, nothingChosen, oldRows, comparedAsText,
		outsideDecision, callAwaitedIndex, keyWasInTheWay,
	}
)

// Check returns an error for each allowance that was used more often than its cap.
func (t Tally) Check() (err error) {
	for _, a := range allowances {
		_, exceeded := a.Check(t[a.Reason], t, false)
		err = errors.Join(err, exceeded)
	}
	return err
}

// Missing returns the kinds of steps that never ran.
func (t Tally) Missing() (names []string) {
	for _, s := range steps {
		if t[s.name] == 0 {
			names = append(names, s.name)
		}
	}
	return names
}

func (t Tally) String() string {
	var counts, allowed strings.Builder
	isAllowance := make(map[string]bool)
	for _, a := range allowances {
		isAllowance[a.Reason] = true
		line, _ := a.Check(t[a.Reason], t, false)
		allowed.WriteString(line)
	}
	for _, name := range keysOf(t) {
		if !isAllowance[name] {
			fmt.Fprintf(&counts, "%7d  %s\n", t[name], name)
		}
	}
	return counts.String() + "allowances:\n" + allowed.String()
}
