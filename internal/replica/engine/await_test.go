package engine

import (
	"context"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
)

// fragile is a machine that panics at an empty command.
type fragile struct {
	sum
	before func() // called just before the panic, when the state is already damaged
}

func (f *fragile) Apply(m group.Meta, b []byte) ([]byte, error) {
	if len(b) == 0 {
		f.n = 999
		if f.before != nil {
			f.before()
		}
		panic("broken")
	}
	return f.sum.Apply(m, b)
}
func (f *fragile) Restore(r io.Reader) error { return f.sum.Restore(r) }

var fragileType = group.RawType("fragile", func() group.Machine { return new(fragile) })

// Callers that wait for an index or for the state of a member get an error when the member ends.
func TestWaitersHearOfTheMembersEnd(t *testing.T) {
	for name, end := range map[string]func(*cluster){
		"failed": func(c *cluster) { c.host(1).Calls.Propose(g1, Proposal{}, func([]byte, error) {}) },
		"stopped by its event loop": func(c *cluster) {
			m := c.host(1).member(g1)
			m.loop.call(func() { m.fail(errors.New("test")) })
		},
		"destroyed": func(c *cluster) { c.host(1).Lifecycle.Destroy(g1) },
		"closed":    func(c *cluster) { c.host(1).Close() },
	} {
		runInBubble(t, name, func(t *testing.T) {
			c := newCluster(t, 1, fragileType)
			c.add(g1, "fragile", quick, 1)
			c.command(g1, Proposal{Body: number(1)})
			h := c.host(1)
			m := h.member(g1)
			done := make(chan error, 1)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			go func() { done <- h.Calls.AwaitApplied(ctx, g1, 1000) }()
			c.eventually("the waiter is known", func() bool {
				got := make(chan int, 1)
				m.applier.Do(func(w *applier.Worker) { got <- w.Awaited() })
				return <-got == 1
			})
			end(c)
			if err := <-done; err == nil || errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("waiting for an index: %v", err)
			}
			c.eventually("the member has ended", func() bool {
				info, ok := h.Directory.Info(g1)
				return !ok || info.Failed != nil || name == "closed"
			})
			if _, _, err := h.Snapshots.OpenState(ctx, g1); (err == nil && name != "stopped by its event loop") || errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("its state: %v", err)
			}
			if err := h.Calls.AwaitApplied(ctx, g1, 1000); err == nil || errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("waiting once more: %v", err)
			}
		})
	}
}

// After a panic, no query is answered from the damaged state, even before the event loop has stopped the member.
func TestNobodyReadsHalfACommand(t *testing.T) { inBubble(t, testNobodyReadsHalfACommand) }

func testNobodyReadsHalfACommand(t *testing.T) {
	f := &fragile{}
	c := newCluster(t, 1, group.RawType("fragile", func() group.Machine { return f }))
	c.add(g1, "fragile", quick, 1)
	c.command(g1, Proposal{Body: number(1)})
	h := c.host(1)
	held, let := make(chan struct{}), make(chan struct{})
	f.before = func() { h.member(g1).loop.call(func() { close(held); <-let }) }
	defer close(let)
	h.Calls.Propose(g1, Proposal{}, func([]byte, error) {})
	<-held // the event loop cannot stop the member yet
	if b, err := h.Calls.QueryLocal(t.Context(), g1, typedef.Query{}); err == nil {
		t.Errorf("a query was answered from the state that a panic left: %v", b)
	}
}
