package group

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// A Result is what one of many commands returned.
type Result[R any] struct {
	Value R
	Err   error
}

// CallAll sends at most togetherCommands commands at a time, and no more once they have togetherBytes.
const (
	togetherCommands = 1000
	togetherBytes    = 1 << 20
)

var errNotSent = errors.New("it was not sent, because an earlier one of the same call got no answer")

// CallAll calls a command with each argument, and returns the results in the same order. Programs that import or aggregate need it:
// many commands together take a fraction of the time and of the CPU time.
//
//	for i, r := range add.CallAll(ctx, node, "orders", amounts) {
//		if r.Err != nil {
//			log.Printf("add %d: %v", amounts[i], r.Err)
//		}
//	}
//
// Each command is applied at most once and fails alone, as with [Operation.Call]. They may be applied in another order, and with
// those of others between them. CallAll sends up to 1000 at a time. If one of them gets no answer, it does not send the next
// 1000. It refuses queries.
func (o *Operation[S, A, R]) CallAll(ctx context.Context, c Caller, group string, args []A, opts ...CallOption) []Result[R] {
	results := make([]Result[R], len(args))
	var stopped error // why nothing more is sent
	if o.info.Query {
		stopped = fmt.Errorf("%s of group %q is a query, and CallAll takes only commands: %w", o.info.Name, group, ErrInvalidArgument)
	}
	opts = slices.Concat(opts, o.options())
	var commands [][]byte
	var at []int // of each command, its place in args
	for next := 0; next < len(args); {
		if stopped != nil {
			results[next].Err = stopped
			next++
			continue
		}
		commands, at = commands[:0], at[:0]
		for bytes := 0; next < len(args) && len(commands) < togetherCommands && bytes < togetherBytes; next++ {
			b, err := o.encode(group, &args[next])
			if err != nil {
				results[next].Err = err
				continue
			}
			commands, at = append(commands, b), append(at, next)
			bytes += len(b)
		}
		for i, answer := range c.Commands(ctx, group, commands, opts...) {
			r := &results[at[i]]
			r.Value, r.Err = o.decode(group, answer.Value, answer.Err)
			if answer.Err != nil && OutcomeOf(answer.Err) != Final {
				stopped = &CallError{Op: "command", Group: group, Outcome: NotProposed, Err: errNotSent}
			}
		}
	}
	return results
}
