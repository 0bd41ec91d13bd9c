package engine

import (
	"sync"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/replica/engine/reads"
	"github.com/raftfleet/raftfleet/internal/replica/engine/workers"
)

func TestHazard292_ReadsReachTheFollowersThatNeedThem(t *testing.T) {
	inBubble(t, testReadsReachTheFollowersThatNeedThem)
}

func testReadsReachTheFollowersThatNeedThem(t *testing.T) {
	c, leader := quietGroup(t, neverDue)
	calls := c.host(leader).Calls
	var mu sync.Mutex
	heard := make(map[consensus.MemberID]bool)
	c.loses.Store(new(func(m *consensus.Message) bool {
		mu.Lock()
		defer mu.Unlock()
		if m.Kind == consensus.MsgHeartbeat {
			heard[m.To] = true
		}
		return false
	}))
	// asked returns how many followers got a heartbeat during one read.
	asked := func(grant func(ident.GroupID, func(ReadGrant, error))) int {
		t.Helper()
		mu.Lock()
		clear(heard)
		mu.Unlock()
		if _, err := workers.Await(t.Context(), scheduler.System, func(done func(ReadGrant, error)) { grant(g1, done) }); err != nil {
			t.Fatal(err)
		}
		mu.Lock()
		defer mu.Unlock()
		return len(heard)
	}

	c.eventually("a read asks only one follower", func() bool {
		asked(calls.Grant)
		return asked(calls.Grant) == 1
	})
	for range 5 {
		if n := asked(calls.GrantToFollower); n != 2 {
			t.Errorf("a read for a follower asks %d followers, want both", n)
		}
	}
	for range 3 {
		time.Sleep(reads.AskAllEvery)
		if n := asked(calls.Grant); n != 2 {
			t.Errorf("a read after a pause asks %d followers, want both", n)
		}
	}
}
