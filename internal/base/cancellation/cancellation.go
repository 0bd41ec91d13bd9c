// Package cancellation tells a query that its caller, which runs in another process, no longer waits for it.
//
// Few callers give up, so nothing is registered for a query. A Log has the tickets of the last callers that did, and a query looks there only
// if the log has grown since its last look.
package cancellation

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// A Ticket identifies one attempt of a query.
type Ticket struct{ Sender, Number uint64 }

// remembered is the number of tickets in a Log. A query that misses its own runs to its end.
const remembered = 4096

// A Log has the tickets of callers that have given up. The zero value is ready, and safe for concurrent use.
type Log struct {
	added  atomic.Uint64
	mu     sync.Mutex
	recent []Ticket // a ring
}

// Add notes that a caller has given up.
func (l *Log) Add(t Ticket) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.recent) < remembered {
		l.recent = append(l.recent, t)
	} else {
		l.recent[l.added.Load()%remembered] = t
	}
	l.added.Add(1)
}

// Lost notes that the node is gone through which some queries have come, see Caller.Via.
func (l *Log) Lost(node uint64) { l.Add(Ticket{Sender: node, Number: allNumbers}) }

// allNumbers in a ticket stands for all queries that have come through its sender.
const allNumbers = 1<<64 - 1

// Caller returns the caller of a query that has just arrived. Tickets that were added earlier do not count for it.
func (l *Log) Caller(ctx context.Context, t Ticket) Caller {
	return Caller{Context: ctx, log: l, ticket: t, seen: l.added.Load()}
}

// A Caller is a context in which Of finds it. Its Done and Err are those of its parent: whoever runs the query polls Left. Only one goroutine may do so.
type Caller struct {
	context.Context
	// Overtime is how much longer than the deadline of the query's context the caller waits, while a leader is working on the query.
	Overtime time.Duration
	// Via is the node that has sent the query here, 0 for a client.
	Via uint64

	log    *Log
	ticket Ticket
	seen   uint64 // of log.added
	left   bool
}

type callerKey struct{}

// Value implements context.Context.
func (c *Caller) Value(key any) any {
	if key == (callerKey{}) {
		return c
	}
	return c.Context.Value(key)
}

// Of returns the Caller from which a context is derived, or nil.
func Of(ctx context.Context) *Caller {
	c, _ := ctx.Value(callerKey{}).(*Caller)
	return c
}

// Left returns an error once the caller has given up, or the parent context has ended.
func (c *Caller) Left() error {
	if l := c.log; !c.left && l.added.Load() != c.seen {
		l.mu.Lock()
		added := l.added.Load()
		for i := max(c.seen, added-uint64(len(l.recent))); i < added && !c.left; i++ {
			t := l.recent[i%remembered]
			c.left = t == c.ticket || c.Via != 0 && t == Ticket{c.Via, allNumbers}
		}
		c.seen = added
		l.mu.Unlock()
	}
	if c.left {
		return context.Canceled
	}
	return c.Err()
}

// Check returns the function that tells whether anybody still waits for a query with this context. If the context has a Caller, its deadline
// does not count: that limits only the search for a leader.
func Check(ctx context.Context) func() error {
	if c := Of(ctx); c != nil {
		return c.Left
	}
	return ctx.Err
}
