package main

import (
	"context"
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
)

func TestANodeThatMustLeaveOpensDespiteASignal(t *testing.T) {
	for _, c := range []struct {
		signals int
		takes   time.Duration
		opens   bool
	}{{0, time.Hour, true}, {1, time.Second, true}, {1, time.Hour, false}, {2, time.Second, false}} {
		synctest.Test(t, func(t *testing.T) {
			s, signals := defaultSettings(), make(chan os.Signal, 2)
			s.Data = "kept"
			for range c.signals {
				signals <- syscall.SIGTERM
			}
			node, signaled, err := s.openToLeave(func(ctx context.Context) (*fleet.Node, error) {
				select {
				case <-time.After(c.takes):
					return new(fleet.Node), nil
				case <-ctx.Done():
					return nil, ctx.Err()
				}
			}, signals)
			keeps := err != nil && strings.Contains(err.Error(), "keep the data directory kept")
			if (node != nil) != c.opens || keeps == c.opens || signaled.IsZero() != (c.signals == 0) {
				t.Errorf("%+v: opened %v, signal at %s, error %v", c, node != nil, signaled, err)
			}
		})
	}
}
