package diagnostics

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/quote"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// failingTimerProblems returns, for each type, one problem about its failing timers and one about its failed timers.
func (in *Inspector) failingTimerProblems(only string) (out []view.Problem) {
	failing, failed := make(map[string]timerSum), make(map[string]timerSum)
	for _, t := range about(only, in.Reports.TimerTroubles(), func(t engine.TimerTrouble) string { return t.Group }) {
		failing[t.Type], failed[t.Type] = failing[t.Type].plus(t.Group, t.Failing), failed[t.Type].plus(t.Group, t.Failed)
	}
	for _, name := range slices.Sorted(maps.Keys(failing)) {
		for _, sum := range [...]timerSum{failing[name], failed[name]} {
			if sum.timers > 0 {
				out = append(out, failingTimerProblem(in.Name, name, sum))
			}
		}
	}
	return out
}

// A timerSum counts timers of several objects, and keeps an example.
type timerSum struct {
	timers  int
	group   string
	example timers.Sample
}

func (s timerSum) plus(group string, more timers.Sample) timerSum {
	if s.timers == 0 {
		s.group, s.example = group, more
	}
	s.timers += more.Timers
	return s
}

func failingTimerProblem(node, typeName string, sum timerSum) view.Problem {
	e, which := sum.example, "--type "+quote.Shell(typeName)
	p := view.Problem{
		Kind: "timer_failing", Thing: sum.group, Command: "fleetctl timer failures " + which,
		Since:  viewFailure(e.Failure).Since.Truncate(time.Second),
		Remedy: "fix the cause given in the error. The timers are still being retried. To list them: ",
	}
	p.Remedy += p.Command
	what := "keeps failing"
	if e.Failure.Final {
		p.Kind, what = "timer_failed", "has failed and is no longer retried"
		p.Command = "fleetctl timer retry " + which
		p.Remedy = "fix the cause given in the error, and then retry the timers: " + p.Command +
			"; to list them use fleetctl timer failures; to give them up use fleetctl timer discard"
	}
	p.Reason = fmt.Sprintf("its timer %s with the key %q %s: %s", e.Operation, e.Key, what, firstLine(e.Failure.Error))
	if sum.timers > 1 { // without the node's name, equal counts of several nodes would be shown as one
		others := count(sum.timers-1, "other timer")
		p.Reason += fmt.Sprintf(" (and %s in objects of type %q on node %s)", others, typeName, node)
	}
	return p
}
