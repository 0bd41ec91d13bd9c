package diagnostics

import (
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/quote"
	"github.com/raftfleet/raftfleet/internal/replica/engine/trouble"
	"github.com/raftfleet/raftfleet/internal/state/rsm/schedule"
)

// tableProblems returns one problem for each subject of the findings about the tables that are led here.
func (in *Inspector) tableProblems(only string) (out []view.Problem) {
	var examples []trouble.Finding
	groups := make(map[trouble.Subject][]string)
	for _, f := range about(only, in.Reports.TableFindings(), func(f trouble.Finding) string { return f.Group }) {
		if groups[f.Subject] = append(groups[f.Subject], f.Group); len(groups[f.Subject]) == 1 && len(examples) < maxProblems {
			examples = append(examples, f)
		}
	}
	for _, f := range examples {
		p := tableProblem(f, in.name())
		if others := groups[f.Subject][1:]; len(others) > 0 {
			p.Reason += " (also " + first(others, 5) + ")"
		}
		out = append(out, p)
	}
	for _, b := range about(only, in.Reports.BeyondLimits(), func(b trouble.BeyondLimit) string { return b.Group }) {
		out = append(out, beyondLimitProblem(b))
	}
	return out
}

func beyondLimitProblem(b trouble.BeyondLimit) view.Problem {
	p := view.Problem{Kind: "table_limit", Thing: b.Group}
	what, remedy := "a message to it was not applied", "The message is not sent again; use group.Ask if the sender should receive such errors"
	if b.Timer {
		what, remedy = "its timer has failed", fmt.Sprintf("A timer stops after %d retries", schedule.TimerRetries)
	}
	p.Reason = fmt.Sprintf("%s, because command %q has exceeded a fixed limit of tables: %s", what, b.Operation, quote.Shorten(firstLine(b.Err.Error()), 500))
	if b.Count > 1 {
		p.Reason += fmt.Sprintf(" (%s in groups of type %q)", count(b.Count, "time"), b.Type)
	}
	p.Remedy = "change the program so that the command stays within the limit. " + remedy + ". This problem clears an hour after the last failure"
	return p
}

// tableProblem is for everybody who may see the fleet. Its command shows keys and errors to those who may see states.
func tableProblem(f trouble.Finding, node string) view.Problem {
	p := view.Problem{Kind: string(f.Kind), Thing: f.Group, Command: "fleetctl group rows " + quote.Operand(f.Group)}
	lacks := fmt.Sprintf("which type %q lacks on node %s", f.Type, node)
	switch f.Kind {
	case trouble.IndexDuplicates:
		p.Reason = fmt.Sprintf("the unique index %q of its table %q has found %s, so it cannot be read", f.Part, f.Table, count(int(f.Count), "duplicate"))
		p.Remedy = "change or delete these rows with commands, and the index becomes ready; to see one of their keys: "
	case trouble.IndexUnknown:
		p.Reason = fmt.Sprintf("its table %q refuses puts: it has the unique index %q, %s", f.Table, f.Part, lacks)
		p.Remedy = "deploy a build that has the index, or that declares it with DroppedIndexes; to list its indexes: "
	case trouble.TableFailing:
		p.Reason = fmt.Sprintf("node %s cannot maintain its table or stream %q, so indexes or consumers may wait", node, f.Table)
		p.Remedy = "fix the cause, and maintenance resumes within a minute; to see the error: "
	case trouble.TableUnknown:
		p.Reason = fmt.Sprintf("it stores the table or stream %q with %s, %s; the rows are kept", f.Table, count(int(f.Count), "row"), lacks)
		p.Remedy = "deploy a build that has it, or that declares it with DroppedTables; to list its tables: "
	case trouble.TablesFull:
		p.Reason = fmt.Sprintf("its tables have used %d%% of their %d bytes, and cannot grow beyond that limit", 100*f.Count/f.Limit, f.Limit)
		p.Remedy = "delete rows, trim its streams, or raise the type's MaxTableBytes; to see the sizes: "
	case trouble.HistoryShort:
		p.Reason = fmt.Sprintf("its history is shorter than the %v that type %q asks for, because %s", time.Duration(f.Limit), f.Type, f.Part)
		p.Remedy = "raise its limit (MaxHistoryBytes, or fleetctl history keep --max-bytes), add disk space, or change less in one command. " +
			"This clears when the window has filled again; to see where the history begins: "
		p.Command = "fleetctl history " + quote.Operand(f.Group)
	case trouble.ConsumerUnknown:
		p.Reason = fmt.Sprintf("its stream %q keeps all new items for the consumer %q, %s", f.Table, f.Part, lacks)
		p.Remedy = "deploy a build that has the consumer, or that declares it with DroppedConsumers; to list its consumers: "
	case trouble.ConsumerBehind:
		p.Reason = fmt.Sprintf("the consumer %q of its stream %q is %s behind, and the stream cannot trim them", f.Part, f.Table, count(int(f.Count), "item"))
		p.Remedy = "fix the consumer or make it faster. Each batch runs as an effect, and canceling the effect skips its items; to see whether it is failing: "
		p.Since, p.Command = time.Unix(0, f.Since).UTC(), "fleetctl effect ls --action "+quote.Shell(f.Part)+" "+quote.Operand(f.Group)
	}
	p.Remedy += p.Command
	return p
}
