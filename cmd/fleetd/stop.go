package main

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"time"
)

const (
	// closeTimeout is how long a node may take to close, beside its drain and its snapshots.
	closeTimeout = 20 * time.Second
	// shortestStopLimit leaves a large node without a drain enough time. The systemd unit kills the process after 60 s.
	shortestStopLimit = 55 * time.Second
	// hurriedStopTimeout is how long a node that stops may still take after another signal.
	hurriedStopTimeout = 5 * time.Second
)

// stopLimit returns how long the node may take to stop.
func (s *settings) stopLimit() time.Duration {
	return max(shortestStopLimit, time.Duration(s.DrainTimeout)+time.Duration(s.SnapshotOnClose)+closeTimeout)
}

// stopWithin calls stop and returns its error. A signal ends the context of stop. Closing a node waits for its disk, which
// may never answer. So stopWithin also returns after the limit, with an error, and soon after a signal, without one. The
// data is then in the same state as after a kill.
func stopWithin(limit time.Duration, signals <-chan os.Signal, log *slog.Logger, stop func(context.Context) error) error {
	ctx, hurry := context.WithCancelCause(context.Background())
	defer hurry(nil)
	stopped := make(chan error, 1)
	go func() { stopped <- stop(ctx) }()
	late := time.After(limit)
	var hurried <-chan time.Time
	for {
		select {
		case err := <-stopped:
			return err
		case got := <-signals:
			hurry(fmt.Errorf("signal %s came again", got))
			signals, hurried = nil, time.After(hurriedStopTimeout)
		case <-hurried:
			log.Warn("the node has not closed, and the process ends without waiting for it; nothing that was acknowledged is lost")
			return nil
		case <-late:
			return fmt.Errorf("the node has not closed within %s: check whether its disk hangs; nothing that was acknowledged is lost", limit)
		}
	}
}
