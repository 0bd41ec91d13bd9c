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
//
//go:noinline
func (o *Operation[S, A, R]) CallAll(ctx context.Context, c Caller, group string, args []A, opts ...CallOption) []Result[R] {
	results := make([]Result[R], len(args))
	o.core.callAll(ctx, c, group, len(args), opts, func(i int) oneCall {
		return oneCall{&args[i], &results[i].Value, &results[i].Err}
	})
	return results
}

// oneCall points to the argument, the result and the error of one command of CallAll.
type oneCall struct {
	arg, result any
	err         *error
}

func (o *operation) callAll(
	ctx context.Context, c Caller, group string, count int, opts []CallOption, call func(i int) oneCall,
) {
	var stopped error // why nothing more is sent
	if o.info.Query {
		stopped = fmt.Errorf("%s of group %q is a query, and CallAll takes only commands: %w", o.info.Name, group, ErrInvalidArgument)
	}
	opts = slices.Concat(opts, o.options())
	var commands [][]byte
	var at []int // of each command, its place among the arguments
	for next := 0; next < count; {
		if stopped != nil {
			*call(next).err = stopped
			next++
			continue
		}
		commands, at = commands[:0], at[:0]
		for bytes := 0; next < count && len(commands) < togetherCommands && bytes < togetherBytes; next++ {
			b, err := o.encode(group, call(next).arg)
			if err != nil {
				*call(next).err = err
				continue
			}
			commands, at = append(commands, b), append(at, next)
			bytes += len(b)
		}
		for i, answer := range c.Commands(ctx, group, commands, opts...) {
			r := call(at[i])
			*r.err = o.decode(group, answer.Value, answer.Err, r.result)
			if answer.Err != nil && OutcomeOf(answer.Err) != Final {
				stopped = &CallError{Op: "command", Group: group, Outcome: NotProposed, Err: errNotSent}
			}
		}
	}
}
