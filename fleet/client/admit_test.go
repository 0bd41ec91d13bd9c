package client_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/client"
	"github.com/raftfleet/raftfleet/group"
)

func TestAnOverloadedClientRefusesCallsWithoutSendingThem(t *testing.T) {
	f := start(t, 1, func(c *fleet.Config) { c.OverloadDelay = -1 })
	c := connectWith(t, client.Config{Addresses: addresses(f), Token: walletToken, CallTimeout: patient, OverloadDelay: 10 * time.Millisecond})
	ctx, stop := context.WithCancelCause(t.Context())
	defer stop(nil)
	var callers sync.WaitGroup
	for range 3000 {
		callers.Go(func() {
			for ctx.Err() == nil {
				if _, err := add.Call(ctx, c, "w", 1); err != nil {
					stop(err)
				}
			}
		})
	}
	callers.Wait()
	refusal, ok := errors.AsType[*group.CallError](context.Cause(ctx))
	if !ok || !errors.Is(refusal, group.ErrOverloaded) || refusal.Outcome != group.NotProposed || refusal.Attempts != 0 {
		t.Errorf("%v", context.Cause(ctx))
	}
}
