package engine

import (
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
)

// While very many groups are awake, new ones that are idle do not stay awake for SleepAfter.
func TestManyNewGroupsSleepEarly(t *testing.T) { inBubble(t, testManyNewGroupsSleepEarly) }

func testManyNewGroupsSleepEarly(t *testing.T) {
	c := newCluster(t, 1, sumType)
	h := c.host(1)
	few := liveness.ManyAwake * len(h.loops)
	for g := range few + 200 {
		c.add(ident.GroupID(g+1), "sum", group.Config{SleepAfter: time.Hour}, 1)
	}
	c.eventually("only a few groups are awake", func() bool {
		return len(h.Directory.LoadedIf(func(info *Info) bool { return !info.Asleep })) <= few
	})
}
