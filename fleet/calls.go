package fleet

import (
	"context"
	"iter"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/base/quota"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/stray"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/node/metrics"
	"github.com/raftfleet/raftfleet/internal/replica/coordinator"
	"github.com/raftfleet/raftfleet/internal/routing/admission"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
)

// Command replicates a command in a group, and returns the answer of the group's machine. Any node can be called. The
// command is tried again until ctx ends or, if ctx has no deadline, until Config.CallTimeout is over. All attempts have
// the same command id, so the command is applied at most once. The error is a *group.MachineError if the machine
// returned it, and otherwise a *group.CallError. While the fleet is overloaded, calls are refused at once: see
// Config.OverloadDelay.
func (n *Node) Command(ctx context.Context, name string, command []byte, opts ...group.CallOption) ([]byte, error) {
	n.noteStray(name, command, opts)
	began := n.exec.Now()
	place, err := n.admit(ctx, began, "command", name, opts, &n.metrics.Command)
	if err != nil {
		return nil, err
	}
	o := calloption.Resolve(opts)
	result, err := n.command(ctx, began, name, command, &o, opts)
	if took := n.leave(&place, began, err); !o.Holds {
		n.metrics.Command.Observe(took, err)
	}
	return result, err
}

// Commands is like Command for many commands of one group. It sends them to the group's leader together, waits for all answers, and
// returns the result of each in the same order. They may be applied in another order. All of them are in memory and under way at
// the same time, so give it at most some thousand. group.Operation.CallAll does that for you.
func (n *Node) Commands(ctx context.Context, name string, commands [][]byte, opts ...group.CallOption) []group.Result[[]byte] {
	began := n.exec.Now()
	if len(commands) == 0 {
		return []group.Result[[]byte]{}
	}
	n.noteStray(name, nil, opts)
	place, err := n.admit(ctx, began, "command", name, opts, &n.metrics.Command)
	if err != nil {
		return slices.Repeat([]group.Result[[]byte]{{Err: err}}, len(commands))
	}
	results := n.router.Commands(ctx, began, name, commands, opts...)
	took := n.leave(&place, began, results[0].Err)
	n.countCaller(name, new(calloption.Resolve(opts)), results[0].Err) // the commands share one round trip
	for i := range results {
		n.metrics.Command.Observe(took, results[i].Err)
		n.outcomes.Count(name, began, results[i].Err)
	}
	return results
}

// Query asks a group, and returns the answer of its machine. By default the answer is linearizable: it includes every
// command that was acknowledged before the query began. Options can ask for less. The query is tried again until ctx
// ends or, if ctx has no deadline, until Config.CallTimeout is over.
func (n *Node) Query(ctx context.Context, name string, query []byte, opts ...group.CallOption) ([]byte, error) {
	stray.Read(ctx, name)
	began := n.exec.Now()
	place, err := n.admit(ctx, began, "query", name, nil, &n.metrics.Query)
	if err != nil {
		return nil, err
	}
	q := typedef.ReadQuery(query)
	if globalindex.IsRead(name, q) {
		result, err := n.indexes.Answer(ctx, query)
		n.metrics.Query.Observe(n.leave(&place, began, err), err)
		return result, err
	}
	result, err := n.router.QueryDecoded(ctx, began, name, q, opts...)
	n.metrics.Query.Observe(n.leave(&place, began, err), err)
	n.outcomes.Count(name, began, err)
	n.countReader(name, opts, err)
	return result, err
}

// noteStray warns about a command that must wait for the transaction function that sends it.
func (n *Node) noteStray(name string, command []byte, opts []group.CallOption) {
	if held := stray.Command(name, command, opts); held != "" {
		n.log.Warn("a transaction function sends a command through the node, so it is applied in each run: pass tx instead",
			"group", held)
	}
}

// admit refuses a call while the fleet is overloaded, see Config.OverloadDelay. Without an error, call leave when the call has ended.
func (n *Node) admit(ctx context.Context, now time.Time, op, name string, opts []group.CallOption, m *metrics.Calls) (admission.Slot, error) {
	user := quota.UserOf(ctx, name)
	place, err := n.admission.Enter(now, user)
	if err == nil {
		return place, nil
	}
	n.refusals.Add(now, user, quota.Overload)
	m.Refused()
	refusal := &group.CallError{Op: op, Group: name, Outcome: group.NotProposed, Err: err}
	if id := group.CommandID(calloption.Resolve(opts).CommandID); !id.IsZero() {
		refusal.Outcome, refusal.CommandID = group.Unknown, id // an earlier call may have proposed it
	}
	return place, refusal
}

// leave returns how long a call took.
func (n *Node) leave(place *admission.Slot, began time.Time, err error) time.Duration {
	took := scheduler.Since(n.exec, began)
	n.admission.Leave(place, began, took, isAnswered(err))
	return took
}

// Watch yields the answer of a group's machine to a query, and each new answer after commands have changed it. Any node can be
// called; all its watchers of a query share one request to the group's leader. See group.Operation.Watch. The answers must not
// be changed. Without an answer within Config.CallTimeout, the first error ends the watch. After the first answer, it waits for as
// long as it takes.
func (n *Node) Watch(ctx context.Context, name string, query []byte, opts ...group.CallOption) iter.Seq2[[]byte, error] {
	answers := n.router.Watch(ctx, name, query, opts...)
	return func(yield func([]byte, error) bool) {
		stray.Read(ctx, name)
		began, first := n.exec.Now(), true
		for answer, err := range answers {
			if first || err != nil && ctx.Err() == nil { // a watch is one call, and should end with its context
				n.outcomes.Count(name, began, err)
			}
			if first = false; !yield(answer, err) {
				return
			}
		}
	}
}

// hookCaller is what hooks and effects call groups with. The first of them begin before the node is open. Their calls wait
// until it is.
type hookCaller struct{ node *Node }

func (c hookCaller) Command(ctx context.Context, name string, command []byte, opts ...group.CallOption) ([]byte, error) {
	if err := c.node.exec.Await(ctx, 0, c.node.ready); err != nil {
		return nil, err
	}
	return c.node.Command(ctx, name, command, opts...)
}

func (c hookCaller) Commands(ctx context.Context, name string, commands [][]byte, opts ...group.CallOption) []group.Result[[]byte] {
	if err := c.node.exec.Await(ctx, 0, c.node.ready); err != nil {
		return slices.Repeat([]group.Result[[]byte]{{Err: err}}, len(commands))
	}
	return c.node.Commands(ctx, name, commands, opts...)
}

func (c hookCaller) Query(ctx context.Context, name string, query []byte, opts ...group.CallOption) ([]byte, error) {
	if err := c.node.exec.Await(ctx, 0, c.node.ready); err != nil {
		return nil, err
	}
	return c.node.Query(ctx, name, query, opts...)
}

func (c hookCaller) Watch(ctx context.Context, name string, query []byte, opts ...group.CallOption) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		if err := c.node.exec.Await(ctx, 0, c.node.ready); err != nil {
			yield(nil, err)
			return
		}
		c.node.Watch(ctx, name, query, opts...)(yield)
	}
}

// Events returns the events of this node that follow the one with the given sequence number; 0 returns all. The node
// keeps the last 4096 events. With wait, Events returns only when there is at least one, or when ctx ends.
func (n *Node) Events(ctx context.Context, after uint64, wait bool) ([]view.Event, error) {
	for {
		events, changed := n.events.After(after)
		if len(events) > 0 || !wait {
			return events, nil
		}
		if err := n.exec.Await(ctx, 0, changed); err != nil {
			if ctx.Err() == nil {
				err = rpc.ErrClosed
			}
			return nil, err
		}
	}
}

// command sends a command, or carries out a transaction. o is what opts add up to.
func (n *Node) command(ctx context.Context, began time.Time, name string, command []byte, o *calloption.Options, opts []group.CallOption) ([]byte, error) {
	if !o.Transaction {
		result, err := n.router.Command(ctx, began, name, command, opts...)
		n.outcomes.Count(name, began, err)
		n.countCaller(name, o, err)
		return result, err
	}
	ctx, cancel := n.router.WithTimeout(ctx)
	defer cancel()
	return n.transact(ctx, began, n.poster, name, command, o)
}

// transact carries out the steps of a transaction. Those that only take or release holds are no call of the program, so they neither succeed nor fail.
func (n *Node) transact(ctx context.Context, began time.Time, p coordinator.Poster, name string, steps []byte, o *calloption.Options) ([]byte, error) {
	ctx, end := n.router.TraceTransaction(ctx, name, o.Holds)
	result, err := coordinator.Transact(ctx, p, o.Key, steps)
	end(err)
	if o.Holds {
		n.metrics.CountHold(result)
	} else {
		n.outcomes.CountTransaction(name, began, steps, result, err)
		n.countSteps(steps, err)
	}
	return result, err
}
