package diagnostics

import (
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/quote"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/replica/effects"
	"github.com/raftfleet/raftfleet/internal/replica/engine/trouble"
)

// stuckEffectProblems returns one problem for each action whose effects neither succeed nor fail on this node.
func (in *Inspector) stuckEffectProblems(only string) (out []view.Problem) {
	all := in.EffectRunner.Stuck(effects.Filter{Group: only})
	for _, s := range all[:min(len(all), maxProblems)] {
		e := s.Example
		if e.Action == globalindex.Reserved { // see lagProblems
			continue
		}
		what := "is not getting a turn to run"
		if s.Hanging > 0 {
			what = "does not return"
		}
		which := fmt.Sprintf("--type %s --action %s", quote.Shell(e.Of.Type), quote.Shell(e.Action))
		p := view.Problem{
			Kind: "effect_stuck", Thing: e.Of.Group, Since: in.ago(s.For), Command: "fleetctl effect ls " + which,
			Reason: fmt.Sprintf("its effect %s with the key %q %s on node %s", e.Action, e.Key, what, in.name()),
		}
		if s.Hanging+s.Waiting > 1 {
			p.Reason += fmt.Sprintf(" (effects of this action there: %d hanging, %d waiting)", s.Hanging, s.Waiting)
		}
		p.Remedy = "fix whatever the action is waiting for, give it a Timeout, and make it return when its context ends. List the effects: " + p.Command + "; to discard them use fleetctl effect cancel"
		out = append(out, p)
	}
	return out
}

// timerProblems describes timers that are overdue, or whose commands are refused again and again.
func (in *Inspector) timerProblems(only string) (out []view.Problem) {
	all := about(only, in.Reports.LateTimers(), func(t trouble.LateTimer) string { return t.Group })
	for i, t := range all {
		p := view.Problem{Kind: timersLate, Thing: t.Group, Command: "fleetctl group show " + quote.Operand(t.Group)}
		if t.Err != nil {
			p.Reason = fmt.Sprintf("its timer %s with the key %q keeps being rejected: %s", t.Operation, t.Key, quote.Shorten(firstLine(t.Err.Error()), 500))
			p.Remedy = "fix the cause given in the error, and the timer will run within about a minute. List the timers: " + p.Command + "; to discard one use fleetctl timer cancel"
		} else {
			p.Reason, p.Since = "its timers are due, and its leader on node "+in.name()+" does not fire them", in.ago(t.By)
			p.Remedy = "a timer can only fire if the group can commit; look for a full disk, a transaction that has locked the group, or members that do not answer: " + p.Command
		}
		if i == maxProblems {
			p.Thing, p.Reason = "groups", fmt.Sprintf("the timers of %s are late, such as %q: %s", count(len(all)-i, "more group"), t.Group, p.Reason)
			return append(out, p)
		}
		out = append(out, p)
	}
	return out
}

func (in *Inspector) ago(d time.Duration) time.Time {
	return in.Exec.Now().Add(-d).UTC().Truncate(time.Second)
}
