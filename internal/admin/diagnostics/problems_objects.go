package diagnostics

import (
	"fmt"
	"strings"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/quote"
	"github.com/raftfleet/raftfleet/internal/replica/engine/trouble"
)

// troubleProblems returns what this node's build cannot do with its groups: one problem for each type and cause.
func (in *Inspector) troubleProblems(only string) (out []view.Problem) {
	var causes []trouble.Trouble
	groups := make(map[trouble.Trouble][]string)
	for _, t := range about(only, in.Reports.Troubles(), func(t trouble.Trouble) string { return t.Group }) {
		cause := t
		cause.Group = ""
		if groups[cause] = append(groups[cause], t.Group); len(groups[cause]) == 1 && len(causes) < maxProblems {
			causes = append(causes, t)
		}
	}
	for _, t := range causes {
		p := view.Problem{Thing: t.Group}
		switch t.Kind {
		case trouble.StateMismatch:
			p.Kind, p.Reason = "state_mismatch", fmt.Sprintf("node %s refuses its calls, and nothing is lost: %s", in.name(), firstLine(t.Detail))
			p.Remedy = "deploy a build that fits the stored state; see docs/guides/schema-changes.md"
		case trouble.RowsUnreadable:
			p.Kind, p.Reason = "state_mismatch", fmt.Sprintf("node %s refuses the calls that use some of its rows, and nothing is lost: %s", in.name(), firstLine(t.Detail))
			p.Remedy = "deploy a build that fits the stored rows; see docs/guides/schema-changes.md. Without a deploy, this clears an hour after the last such call"
		case trouble.KeyChanged:
			p.Kind, p.Reason = "key_changed", fmt.Sprintf("node %s refuses the calls that use one of its tables: %s", in.name(), firstLine(t.Detail))
			p.Remedy = "deploy a build whose key functions match the stored rows; see docs/guides/schema-changes.md"
		case trouble.FieldsCarried:
			p.Kind, p.Reason = "fields_unknown", fmt.Sprintf("it stores %s, which type %q lacks on node %s; the values are kept, and calls work", t.Detail, t.Type, in.name())
			p.Remedy = "deploy a build that has these fields, or that declares them with Dropped"
		case trouble.FieldsDropped:
			p.Kind, p.Reason = "fields_dropped", fmt.Sprintf("its snapshot had %s, which type %q lacks on node %s; that node loses the values with its next snapshot", t.Detail, t.Type, in.name())
			p.Remedy = "deploy a build that has these fields, or that declares them with Renamed or Dropped; if the values are already gone, restore them from a backup"
		case trouble.NotAnObject:
			p.Kind, p.Reason = "not_an_object", "it stays a state machine, so its commands must be deterministic: "+firstLine(t.Detail)
			p.Remedy = "remove the cause; for a large state, raise the type's MaxStateBytes or shrink the state. The group tries to become an object again after each snapshot"
		case trouble.TimersWait:
			p.Kind, p.Reason = "timers_wait", fmt.Sprintf("its timers for %s wait, because a build cannot run them", t.Detail)
			p.Remedy = "deploy a build that has these commands and can read the state and their arguments, declaring old fields with Renamed or Dropped; to discard the timers use fleetctl timer cancel"
			p.Command = "fleetctl group show " + quote.Operand(t.Group)
		}
		t.Group = ""
		const named = 5
		if others := groups[t][1:]; len(others) > named {
			p.Reason += fmt.Sprintf(" (also %s, and at least %s)", strings.Join(others[:named], ", "), count(len(others)-named, "other group"))
		} else if len(others) > 0 {
			p.Reason += fmt.Sprintf(" (also %s)", strings.Join(others, ", "))
		}
		out = append(out, p)
	}
	return out
}
