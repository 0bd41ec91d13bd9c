package fleet

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/replica/coordinator"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

func TestAFailedTransactionCountsForTheGroupThatHasFailed(t *testing.T) {
	for name, unreachable := range map[string]bool{"its step panics": false, "it does not answer": true} {
		t.Run(name, func(t *testing.T) {
			d := defineNumber("number")
			divide := group.Command(d, "divide", func(n *int, by int) (int, error) { *n++; return *n / by, nil })
			h := startHurried(t, Config{}, d)
			var lost atomic.Bool
			lost.Store(unreachable)
			h.LoseErrands(func(r protocol.Request) bool { return r.Kind == protocol.RequestPrepare && lost.Load() })
			_, err := divide.Call(t.Context(), h, "sick", 1)
			h.must(err)
			transact := func(by int) error {
				return group.Transact(t.Context(), h, divide.On("healthy", 1), divide.On("sick", by))
			}
			h.until("calls_failing", "sick", true, func() {
				if _ = transact(0); h.problem("calls_failing", "healthy").Kind != "" {
					t.Fatal("the coordinator is blamed")
				}
			})
			lost.Store(false)
			for range 100 {
				h.must(transact(1))
			}
			if failing := h.outcomes.Failing(); len(failing) > 0 {
				t.Errorf("after many transactions have succeeded: %+v", failing)
			}
		})
	}
}

func TestACallerThatGivesUpDoesNotBlameTheCoordinator(t *testing.T) {
	d := defineNumber("number")
	touch := group.Command0(d, "touch", func(n *int) (int, error) { *n++; return *n, nil })
	h := startHurried(t, Config{}, d)
	h.must(group.Transact(t.Context(), h, touch.On("healthy"), touch.On("sick")))
	steps := typedef.StepsFormat.Append(nil, typedef.Steps{{Group: "healthy"}, {Group: "sick"}})
	_, err := coordinator.Transact(t.Context(), neverDecides{}, "", steps)
	h.until("calls_failing", "sick", true, func() {
		if h.outcomes.CountTransaction("healthy", h.exec.Now(), steps, nil, err); h.problem("calls_failing", "healthy").Kind != "" {
			t.Fatal("the coordinator is blamed")
		}
	})
}

// neverDecides begins transactions, and lets their callers run out of time.
type neverDecides struct{ coordinator.Poster }

func (neverDecides) Post(_ context.Context, _ coordinator.Address, requests ...protocol.Request) []group.Result[protocol.Answer] {
	if requests[0].Kind == protocol.RequestBegin {
		return []group.Result[protocol.Answer]{{Value: protocol.Answer{Status: protocol.StatusPending, Body: make([]byte, len(protocol.ID{}))}}}
	}
	return []group.Result[protocol.Answer]{{Err: &group.CallError{Err: context.DeadlineExceeded}}}
}
