package calls_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
)

// The lookups between the attempts of a call have timeouts of their own, which must not extend the call. The time is
// virtual, so the test does not depend on the machine.
func TestCallTimeoutEndsEveryCallWithoutAQuorum(t *testing.T) {
	t.Parallel()
	s := newSavings()
	s.KeepHistory(time.Hour)
	others := group.DefineObject("other", func() *int { return new(int) })
	misplaced := group.Command0(others, "misplaced", func(*int) (int, error) { return 0, nil })
	calls := map[string]func(ctx context.Context, n *fleet.Node, name string) error{
		"query": func(ctx context.Context, n *fleet.Node, name string) error {
			return errorOf(s.balance.Call(ctx, n, name))
		},
		"query of any member": func(ctx context.Context, n *fleet.Node, name string) error {
			return errorOf(s.balance.Call(ctx, n, name, group.AnyMember()))
		},
		"query of the past": func(ctx context.Context, n *fleet.Node, name string) error {
			return errorOf(s.balance.Call(ctx, n, name, group.AsOf(time.Now())))
		},
		"command": func(ctx context.Context, n *fleet.Node, name string) error {
			return errorOf(s.topUp.Call(ctx, n, name, 1))
		},
		"command with a key": func(ctx context.Context, n *fleet.Node, name string) error {
			return errorOf(s.credit.Call(ctx, n, name, 1, group.WithKey("key")))
		},
		"command of another type": func(ctx context.Context, n *fleet.Node, name string) error {
			return errorOf(misplaced.Call(ctx, n, name))
		},
		"batch": func(ctx context.Context, n *fleet.Node, name string) error {
			return s.topUp.CallAll(ctx, n, name, []int{1, 2, 3})[2].Err
		},
		"watch": func(ctx context.Context, n *fleet.Node, name string) (err error) {
			for _, err = range s.balance.Watch(ctx, n, name) {
				break
			}
			return err
		},
		"function": func(ctx context.Context, n *fleet.Node, name string) error {
			return errorOf(group.Atomically(ctx, n, func(tx group.Caller) (int, error) {
				return s.topUp.Call(ctx, tx, name, 1)
			}))
		},
	}
	for _, timeout := range []time.Duration{time.Second, 3 * time.Second, 10 * time.Second} {
		fleettest.Synctest(t, func(t *testing.T) {
			config := fleet.Config{Types: []group.Type{s, others}, CallTimeout: timeout}
			ctx, f := t.Context(), fleettest.StartWith(t, config, config, config)
			patient, cancel := context.WithTimeout(ctx, time.Minute)
			defer cancel()
			gives(t, 0)(s.open.Call(patient, f.Node(0), "called", 0))
			gives(t, 0)(s.open.Call(patient, f.Node(1), "elsewhere", 0))
			f.Stop(1, 2)
			time.Sleep(time.Second) // leases end
			var all sync.WaitGroup
			for kind, call := range calls {
				for _, name := range []string{"called", "elsewhere", "missing"} {
					all.Go(func() {
						began := time.Now()
						err := call(ctx, f.Node(0), name)
						if took := time.Since(began); !errors.Is(err, context.DeadlineExceeded) || took > timeout {
							t.Errorf("%s of %q returns after %v, with a timeout of %v: %v", kind, name, took, timeout, err)
						}
						if group.OutcomeOf(err) == group.Final {
							t.Errorf("%s of %q has a final outcome: %v", kind, name, err)
						}
					})
				}
			}
			all.Wait()
		})
	}
}

func errorOf(_ int, err error) error { return err }
