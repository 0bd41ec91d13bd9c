package engine

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
)

// wordy is a sum whose queries have large results. It counts those that run beside another.
type wordy struct {
	sum
	running, together *atomic.Int32
}

func (w *wordy) Query([]byte) ([]byte, error) {
	if w.running.Add(1) > 1 {
		w.together.Add(1)
	}
	defer w.running.Add(-1)
	runtime.Gosched()
	return make([]byte, applier.LargeResult+1), nil
}

// It runs alone: beside busy tests, each Gosched takes so long that the last queries are refused.
func TestQueriesWithLargeResultsRunOneAtATime(t *testing.T) {
	var running, together atomic.Int32
	c := newCluster(t, 1, group.RawType("wordy", func() group.Machine { return &wordy{running: &running, together: &together} }))
	c.add(g1, "wordy", quick, 1)
	h := c.host(c.leader(g1))
	query := func() {
		if result, err := h.Calls.QueryLocal(t.Context(), g1, typedef.Query{}); err != nil ||
			len(result) <= applier.LargeResult {
			t.Errorf("%d bytes: %v", len(result), err)
		}
	}
	const queries = 200
	query()
	var all sync.WaitGroup
	for range queries {
		all.Go(query)
	}
	if all.Wait(); together.Load() > queries/10 { // a few may, if the process stands still for the applier's largeResultsFor
		t.Errorf("%d queries ran beside another", together.Load())
	}
}
