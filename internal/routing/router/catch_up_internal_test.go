package router

import (
	"context"
	"errors"
	"testing"

	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
)

// Callers take context.Canceled for their own decision, and do not retry.
func TestACatchUpThatEndsWithTheNodeIsNotCanceled(t *testing.T) {
	r := &Router{Exec: scheduler.NewScope(scheduler.System)}
	round := &catchUp{done: make(chan struct{}), err: context.Canceled}
	r.catchUps.running, r.catchUps.next = true, round
	r.Exec.End(rpc.ErrClosed)
	close(round.done)
	if err := r.CatchUp(t.Context()); !errors.Is(err, rpc.ErrClosed) || errors.Is(err, context.Canceled) {
		t.Errorf("the error is %v", err)
	}
}
