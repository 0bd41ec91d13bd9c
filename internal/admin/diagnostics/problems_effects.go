package diagnostics

import (
	"fmt"
	"slices"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/quote"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/replica/effects"
)

const effectFailing = "effect_failing"

// effectProblems returns one problem for each cause, except those that lagProblems reports.
func effectProblems(causes effects.Causes) (out []view.Problem) {
	causes = slices.DeleteFunc(causes, func(c effects.Cause) bool { return c.Example.Action == globalindex.Reserved })
	for _, c := range causes[:min(len(causes), maxProblems)] {
		e := c.Example
		reason := fmt.Sprintf("its effect %s with the key %q has failed %s: %s", e.Action, e.Key, count(e.Failures, "time"), firstLine(e.Error))
		if e.State == effects.Unreadable {
			reason = fmt.Sprintf("its effect %s with the key %q is waiting, because the leader's build cannot run it: %s", e.Action, e.Key, firstLine(e.Error))
		}
		if e.State == effects.Unrecorded {
			reason = fmt.Sprintf("its effect %s with the key %q has run, but its result is too large to record: %s",
				e.Action, e.Key, firstLine(e.Error))
		}
		if c.Effects > 1 {
			reason += fmt.Sprintf(" (and %s of this action in groups of type %q)", count(c.Effects-1, "other effect"), e.Of.Type)
		}
		which := fmt.Sprintf("--type %s --action %s", quote.Shell(e.Of.Type), quote.Shell(e.Action))
		out = append(out, view.Problem{
			Kind: effectFailing, Thing: e.Of.Group, Reason: reason, Command: "fleetctl effect ls " + which,
			Remedy: fmt.Sprintf("fix the cause. Effects are retried about once a minute. To retry them now: fleetctl effect retry %s; to discard them (for a consumer, its whole batch) use fleetctl effect cancel; to skip one item of a batch use fleetctl effect skip", which),
		})
		if e.State == effects.Unreadable {
			out[len(out)-1].Remedy = "deploy a build that has the action and can read its argument, declaring old fields with Renamed or Dropped; to discard the effects use fleetctl effect cancel; to skip one item of a consumer's batch use fleetctl effect skip"
		}
		if e.State == effects.Unrecorded {
			out[len(out)-1].Remedy = "raise MaxCommandBytes or MaxStateBytes, or deploy a build with a smaller result. " +
				"Then run it again with fleetctl effect retry " + which + ", or discard it with fleetctl effect cancel"
		}
	}
	return out
}
