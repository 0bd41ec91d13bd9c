package storage_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/node/deps"
	"github.com/raftfleet/raftfleet/internal/replica/coordinator"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/testing/testbed"
)

// heldDecisions delays the decisions of the coordinators with a prefix, so that they stay locked.
type heldDecisions struct {
	coordinator.Poster
	prefix  string
	release chan struct{}
}

func (h heldDecisions) Post(ctx context.Context, to coordinator.Address, requests ...protocol.Request) []group.Result[protocol.Answer] {
	if requests[0].Kind == protocol.RequestDecide && strings.HasPrefix(to.Name, h.prefix) {
		<-h.release
	}
	return h.Poster.Post(ctx, to, requests...)
}

func TestHazard345_ARewindKeepsTheSumWhileNewObjectsArePaid(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		purses := group.DefineObject("purse", func() *int { return new(int) }).OnDemand(group.OnDemand{}).KeepHistory(time.Hour)
		pay := group.Command(purses, "pay", func(cents *int, n int) (int, error) { *cents += n; return *cents, nil })
		balance := group.Query0(purses, "balance", func(cents *int) (int, error) { return *cents, nil })
		release, ctx := make(chan struct{}), t.Context()
		n := newPartsFleet(t, purses).start(0, deps.Node{Poster: func(p coordinator.Poster) coordinator.Poster {
			return heldDecisions{p, "purse/a", release}
		}})

		// The rewind freezes 32 objects at a time. While transactions hold the first 32, it does not reach the payer.
		var callers sync.WaitGroup
		for i := range 32 {
			callers.Go(func() {
				step := func(prefix string) group.Step { return pay.On(fmt.Sprint("purse/", prefix, i), 0) }
				if err := group.Transact(ctx, n, step("a"), step("x"), step("y")); err != nil {
					t.Error(err)
				}
			})
		}
		time.Sleep(time.Second)
		_, err := pay.Call(ctx, n, "purse/payer", 0)
		noErrors(t, err)
		time.Sleep(time.Second)
		_, err = testbed.Undoer(n).Begin(ctx, view.RewindOptions{Type: "purse", To: time.Now()}, "ann")
		noErrors(t, err)
		synctest.Wait()

		callers.Go(func() { // it waits for the rewind
			if _, err := pay.Call(ctx, n, "purse/patient", 0); err != nil {
				t.Error(err)
			}
		})
		// The transaction holds the payer, so it must give up long before the rewind does.
		limited, cancel := context.WithTimeout(ctx, 2*time.Second)
		defer cancel()
		if err := group.Transact(limited, n, pay.On("purse/payer", -1), pay.On("purse/q", 1)); !errors.Is(err, group.ErrAborted) {
			t.Errorf("the payment of a new purse: %v", err)
		}
		close(release)
		r := awaitRewind(t, n)
		callers.Wait()

		payer, paid := balance.On("purse/payer"), balance.On("purse/q")
		noErrors(t, group.Transact(ctx, n, payer, paid))
		if sum := payer.Result() + paid.Result(); r.Failure != "" || sum != 0 {
			t.Errorf("the purses have %d cents after %+v", sum, r)
		}
	})
}
