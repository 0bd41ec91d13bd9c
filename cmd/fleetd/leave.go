package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
)

// With --leave-on-shutdown, the exit code 0 tells the platform that the disk can go. So every other end of the process
// is an error.

// activationTimeout is how long a node that must leave may still take to enter the fleet.
const activationTimeout = 3 * time.Second

// openToLeave opens a node, and goes on after a signal, because only an open node can leave. It also returns the time
// of that signal.
func (s *settings) openToLeave(
	start func(context.Context) (*fleet.Node, error), signals <-chan os.Signal,
) (*fleet.Node, time.Time, error) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	var node *fleet.Node
	opened := make(chan error, 1)
	go func() {
		var err error
		node, err = start(ctx)
		opened <- err
	}()
	select {
	case err := <-opened:
		return node, time.Time{}, err
	case <-signals:
	}
	signaled := time.Now()
	select {
	case err := <-opened:
		return node, signaled, err
	case <-signals:
	case <-time.After(time.Duration(s.DrainTimeout)):
	}
	return nil, signaled, s.mayBeNeeded()
}

// awaitActivation waits briefly for the end of an activation. A node that the fleet has given up must enter it again to
// learn which of its replicas are still needed. If that fails, so does the leave.
func awaitActivation(activated <-chan error) {
	select {
	case <-activated:
	case <-time.After(activationTimeout):
	}
}

// leave takes the node out of the fleet and closes it. The drain timeout counts from the signal.
func (s *settings) leave(node *fleet.Node, signaled time.Time, signals <-chan os.Signal, log *slog.Logger) error {
	timeout := max((time.Duration(s.DrainTimeout) - time.Since(signaled)).Round(100*time.Millisecond), time.Millisecond)
	log.Info("leaving the fleet; keep the data directory unless the process exits with 0", "data", s.Data,
		"timeout", timeout.String())
	result := make(chan error, 1)
	err := stopWithin(s.stopLimit(), signals, log, func(ctx context.Context) error {
		result <- shutDown(ctx, node, timeout, log)
		return nil
	})
	select {
	case err := <-result:
		return err
	default:
		return errors.Join(s.mayBeNeeded(), err)
	}
}

func (s *settings) mayBeNeeded() error {
	return fmt.Errorf("the node has not left, so the fleet may still need it: keep the data directory %s", s.Data)
}
