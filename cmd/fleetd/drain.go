package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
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
		log.Warn("the drain was stopped; the remaining members stay, and continue after a restart", append(left, "reason", err)...)
	}
	return node.Close() // the node is closed already; Close returns the error of that
}

// leave stops a node that has --leave-on-shutdown. The exit code 0 tells the platform that the disk can go, so every other end is an error.
func (s *settings) leave(node *fleet.Node, signals <-chan os.Signal, log *slog.Logger) error {
	log.Info("leaving the fleet; keep the data directory unless the process exits with 0", "data", s.Data, "timeout", s.DrainTimeout.String())
	result := make(chan error, 1)
	err := stopWithin(s.stopLimit(), signals, log, func(ctx context.Context) error {
		result <- shutDown(ctx, node, max(time.Duration(s.DrainTimeout), time.Nanosecond), log) // a reload may have set it to 0
		return nil
	})
	select {
	case err := <-result:
		return err
	default:
		return errors.Join(fmt.Errorf("the fleet may still need this node: keep the data directory %s", s.Data), err)
	}
}
