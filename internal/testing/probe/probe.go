// Package probe makes one call of each kind, so that the simulator and fleetchaos can check how long calls take on a bad network.
package probe

import (
	"context"
	"time"

	"github.com/raftfleet/raftfleet/group"
)

// From Grace after a fault, each step of a call must take less than Limit.
const Grace, Limit = 10 * time.Second, time.Second

type state struct{ Added, Sent, Received int }

// Type is that of the objects that probes call.
var Type = group.DefineObject("probe", func() *state { return new(state) }).OnDemand(group.OnDemand{})

var (
	add      = group.Command0(Type, "add", func(s *state) (int, error) { s.Added++; return s.Added, nil })
	received = group.Query0(Type, "received", func(s *state) (int, error) { return s.Received, nil })
	receive  = group.Command0(Type, "receive", func(s *state) (int, error) { s.Received++; return s.Received, nil })
	send     = group.CommandWithMeta(Type, "send", func(m group.Meta, s *state, to string) (int, error) {
		s.Sent++
		return s.Sent, receive.Send(m, to)
	})
)

// A Call uses one or two objects. Nobody else should use them meanwhile, or it may wait for their locks.
type Call struct {
	Through       group.Caller
	Object, Other string
	// Done is called at the end of each step, which began when the one before it ended. A step that fails is the last.
	Done func(step string, err error)
}

// Kinds has each kind of call.
var Kinds = []func(Call, context.Context){Call.Command, Call.Query, Call.Transaction, Call.Message}

// Command changes the object, and creates it if necessary.
func (c Call) Command(ctx context.Context) {
	_, err := add.Call(ctx, c.Through, c.Object)
	c.Done("command", err)
}

// Query reads the object.
func (c Call) Query(ctx context.Context) {
	_, err := received.Call(ctx, c.Through, c.Object)
	c.Done("query", err)
}

// Transaction changes both objects.
func (c Call) Transaction(ctx context.Context) {
	c.Done("transaction", group.Transact(ctx, c.Through, add.On(c.Object), add.On(c.Other)))
}

// Message watches the object, lets the other one send it a message, and waits until the watch shows that.
func (c Call) Message(ctx context.Context) {
	step := "watch"
	for _, err := range received.Watch(ctx, c.Through, c.Object) {
		if c.Done(step, err); err != nil || step == "message" {
			return
		}
		_, err = send.Call(ctx, c.Through, c.Other, c.Object)
		if c.Done("command", err); err != nil {
			return
		}
		step = "message"
	}
}
