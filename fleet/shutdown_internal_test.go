package fleet

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/placement"
)

// Gossip may lose the only node that stays for a moment while the others shut down. They wait until that node can take
// their votes in the catalog.
func TestNodesThatShutDownWaitForASuspectThatStays(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	ctx := t.Context()
	type nothing struct{}
	typ := group.Define("nothing", func() *nothing { return new(nothing) })
	nodes := activateSome(t, 3, typ)
	stays := nodes[2]
	for {
		s, err := stays.GroupStatus(ctx, catalog.GroupName)
		if err == nil && s.Replicas == 3 {
			break
		}
		if !stays.exec.Sleep(ctx, 10*time.Millisecond) {
			t.Fatalf("the catalog never got three voters: %+v, %v", s, err)
		}
	}
	// The node is heard all the time, and stays suspect until it has been heard for this long.
	if err := stays.SetLimits(ctx, map[string]string{"trust_after": "5s"}); err != nil {
		t.Fatal(err)
	}
	if _, err := stays.router.Propose(ctx, &catalog.SetNodeState{ID: stays.id, To: placement.Suspect}); err != nil {
		t.Fatal(err)
	}
	var all sync.WaitGroup
	for _, n := range nodes[:2] {
		if err := n.router.CatchUp(ctx); err != nil {
			t.Fatal(err)
		}
		all.Go(func() {
			if err := n.Shutdown(ctx, nil); err != nil {
				t.Errorf("shut down node %s: %v", n.Name(), err)
			}
		})
	}
	all.Wait()
	soon, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if err := stays.AddConsensusGroup(soon, "g", 1, typ); err != nil {
		t.Errorf("the catalog has lost its quorum: %v", err)
	}
}
