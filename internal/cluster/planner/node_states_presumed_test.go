package planner

import (
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/placement"
)

// The hearing is taken before the planner asks other nodes, so it may be older than the catalog and than TrustAfter.
func TestOnlyGossipMakesASuspectNodeActiveAgain(t *testing.T) {
	f := newFleet(t, 6, 3, 30)
	f.finish()
	f.silence(1)
	f.do()
	f.hearing[1] = Hearing{Alive: true, Since: f.now, Presumed: true}
	f.after(f.limits.TrustAfter + time.Millisecond)
	f.do()
	if f.state(1) != placement.Suspect {
		t.Errorf("a node that nobody has heard is %s", f.state(1))
	}
	f.hear(1)
	f.after(f.limits.TrustAfter + time.Millisecond)
	f.do()
	if f.state(1) != placement.Active {
		t.Errorf("a node that gossip hears again is %s", f.state(1))
	}
}
