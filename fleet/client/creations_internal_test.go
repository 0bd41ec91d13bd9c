package client

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

func TestCreationsGoToOneNodeAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c creator
		expectAfter := func(pause time.Duration, want ident.NodeID) {
			t.Helper()
			time.Sleep(pause)
			got := c.current()
			if got != want {
				t.Fatalf("it is the turn of node %d, want %d", got, want)
			}
		}
		expectAfter(0, 0)
		c.use(1)
		expectAfter(creatorTurn*2/3, 1)
		c.use(1) // further requests do not prolong a turn
		expectAfter(creatorTurn*2/3, 0)
		c.use(2)
		c.use(3) // a retry
		expectAfter(creatorTurn*2/3, 3)
	})
}
