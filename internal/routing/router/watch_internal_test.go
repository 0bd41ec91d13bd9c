package router

import (
	"fmt"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/watch"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
)

// Answers overtake each other, since several nodes are asked while the leader changes.
func TestHazard56_ASubscriptionKeepsTheNewestAnswer(t *testing.T) {
	s := &subscription{}
	for i, step := range []struct {
		offered watch.Answer
		want    string
		number  uint64
	}{
		{watch.Answer{Index: 5, Body: []byte("five")}, "five", 1},
		{watch.Answer{Index: 4, Body: []byte("four")}, "five", 1},
		{watch.Answer{Index: 7, Body: []byte("five")}, "five", 1}, // the commands did not change it
		{watch.Answer{Index: 6, Body: []byte("six")}, "five", 1},
		{watch.Answer{Index: 9}, "five", 1}, // a poll without a change
		{watch.Answer{Index: 8, Body: []byte("eight")}, "eight", 2},
	} {
		s.offer(step.offered)
		if got, _ := s.newest(); string(got.body) != step.want || got.number != step.number {
			t.Errorf("step %d: answer %d is %s, want %d, %s", i+1, got.number, got.body, step.number, step.want)
		}
	}
}

// leaderOfRelease5 is a wire to a node that knows no watches with tickets.
type leaderOfRelease5 struct{ rpc.Wire }

func (leaderOfRelease5) CallAsync(_ ident.NodeID, request []byte, _ time.Time, done func([]byte, error)) {
	if rpc.Operation(request[0]) == rpc.OpWatch {
		done(rpc.AnswerBody(rpc.EncodeWatched(watch.Answer{Index: 5})), nil)
	} else {
		done(rpc.AnswerFor(fmt.Errorf("%w: unknown operation %d", rpc.ErrMalformedRequest, request[0])), nil)
	}
}

func TestANodeWithoutACatalogWatchesAtALeaderOfRelease5(t *testing.T) {
	withSlowLeader(t, 0, func(t *testing.T, r *Router) {
		r.Wire = leaderOfRelease5{}
		if a, err := r.poll(t.Context(), slowRoute, nil, watch.Known{}, time.Now().Add(time.Second)); a.Index != 5 {
			t.Errorf("%+v, %v", a, err)
		}
	})
}
