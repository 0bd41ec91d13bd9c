package bootstrap

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/scheduler"
)

// activationGrace is how long a drain waits for an Activate that has proposals in flight. Canceling would not withdraw
// them.
const activationGrace = 2 * time.Second

// activations are the calls of Activate that are running or waiting for their turn.
type activations struct {
	mu  sync.Mutex
	all []*activation
}

type activation struct {
	cancel func()
	done   chan struct{}
}

func (b *Bootstrap) beginActivation(ctx context.Context) (_ context.Context, end func()) {
	ctx, cancel := scheduler.WithCancel(ctx, b.Exec)
	s, own := &b.activations, &activation{cancel, make(chan struct{})}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all = append(s.all, own)
	return ctx, func() {
		cancel()
		close(own.done)
		s.mu.Lock()
		defer s.mu.Unlock()
		s.all = slices.DeleteFunc(s.all, func(a *activation) bool { return a == own })
	}
}

// EndActivations returns when the calls of Activate that have begun are over, and cancels them if necessary. They would
// otherwise undo a later drain.
func (b *Bootstrap) EndActivations(ctx context.Context) error {
	b.activations.mu.Lock()
	running := slices.Clone(b.activations.all)
	b.activations.mu.Unlock()
	for _, a := range running {
		if !b.MayBeListed() {
			a.cancel()
		}
		b.Exec.AfterFunc(activationGrace, a.cancel)
	}
	for _, a := range running {
		if _, err := scheduler.Await(ctx, b.Exec, a.done); err != nil {
			return err
		}
	}
	return nil
}
