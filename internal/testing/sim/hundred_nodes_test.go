package sim

import (
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

func TestAHundredNodesSurviveTheLossOfTheCatalogsLeader(t *testing.T) {
	integration.OnlyMore(t)
	t.Parallel()
	p := NewPlan(Fleets, 24*firstSeed(t), Compact, Sound) // neither rooms nor lost catalogs
	p.Size, p.founders, p.zones, p.lateJoiner = Size{Nodes: 100, Groups: 100, Clients: 4}, 0, 3, 0
	p.Duration, p.think = 40*time.Second, 100*time.Millisecond
	var leaders []*node
	p.script = func(f *fleetRun) {
		crashLeader := func() {
			for _, n := range f.nodes {
				if n.up && n.host != nil && f.led(n)[f.catalog.id].Term != 0 {
					leaders = append(leaders, n)
					f.crashFor(n, 10*time.Second)
				}
			}
		}
		f.after(20*time.Second, crashLeader)
		f.after(26*time.Second, crashLeader)
	}
	t.Log(hold(t, p).Counts)
	if len(leaders) != 2 || leaders[0] == leaders[1] {
		t.Errorf("%d leaders have crashed, want one and then its successor", len(leaders))
	}
}
