package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/view"
)

// shutDown stops the node. Members that other nodes can take move there first, until the timeout or the end of ctx. With
// a timeout of 0 no member moves.
func shutDown(ctx context.Context, node *fleet.Node, timeout time.Duration, log *slog.Logger) error {
	if timeout == 0 {
		return node.Close()
	}
	ctx, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	late := time.AfterFunc(timeout, func() { giveUp(fmt.Errorf("it took longer than %s", timeout)) })
	defer late.Stop()
	var left []any
	var logged time.Time
	err := node.Shutdown(ctx, func(p view.DrainProgress) {
		left = []any{"members", p.Members, "leaders", p.Leaders}
		if time.Since(logged) < time.Second && p.Members > 0 {
			return
		}
		logged = time.Now()
		log.Info("draining", left...)
		notify(fmt.Sprintf("STATUS=draining: %d members and %d leaders are left", p.Members, p.Leaders))
	})
	if errors.Is(err, fleet.ErrStillNeeded) {
		return err
	}
	if cause := context.Cause(ctx); cause != nil {
		err = cause
	}
	if err != nil {
		log.Warn("the drain was stopped; the remaining members continue after a restart if they are on disk",
			append(left, "reason", err)...)
	}
	return node.Close() // the node is closed already; Close returns the error of that
}
