package engine

import (
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
)

func TestAGrantCountsTheWaitForABusyEventLoop(t *testing.T) {
	inBubble(t, testAGrantCountsTheWaitForABusyEventLoop)
}

func testAGrantCountsTheWaitForABusyEventLoop(t *testing.T) {
	const busy = 20 * time.Millisecond
	c := newCluster(t, 1, sumType)
	c.add(g1, "sum", group.Config{}, 1)
	c.command(g1, Proposal{Body: number(5)})
	h, granted := c.host(1), make(chan ReadGrant, 1)
	h.loopOf(g1).callWait(func() {
		h.Calls.Grant(g1, func(g ReadGrant, _ error) { granted <- g })
		time.Sleep(busy)
	})
	if w := (<-granted).Waits; w.Early < busy {
		t.Errorf("the query has waited for %v, and its grant says %+v", busy, w)
	}
}
