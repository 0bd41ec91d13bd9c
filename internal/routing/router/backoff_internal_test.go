package router

import (
	"slices"
	"testing"

	"github.com/raftfleet/raftfleet/cache"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/transport/wire"
)

// A group that sleeps without a leader elects one only when a call reaches a member.
func TestACallLooksForALeaderAmongTheNodesThatItCanReach(t *testing.T) {
	dead := cache.Route{Group: 7, Leader: 1, Term: 2}
	for _, err := range []error{wire.ErrNotSent, group.ErrNoMember} {
		b := backoff{exec: scheduler.System}
		b.note(dead, err)
		if asked := b.others([]ident.NodeID{1, 2, 3}); !slices.Equal(asked, []ident.NodeID{2, 3}) {
			t.Errorf("after %q it asks %v", err, asked)
		}
		if b.avoids(dead) {
			t.Errorf("after %q it avoids the node even where that is known to lead", err)
		}
	}
}

func TestARequestThatWaitsForALockReturnsToItsLeaderAtOnce(t *testing.T) {
	leader := cache.Route{Group: 7, Leader: 1, Term: 2}
	for _, request := range []bool{false, true} {
		c := commandCall{router: &Router{Health: new(engine.Health), Table: cache.New()}, backoff: backoff{exec: scheduler.System}}
		c.noteFailure(leader, &calloption.Options{Request: request}, rpc.ErrNoAnswer)
		if c.backoff.avoids(leader) == request {
			t.Errorf("a request: %t; it avoids its leader: %t", request, request)
		}
		if asked := c.backoff.others([]ident.NodeID{1, 2, 3}); !slices.Equal(asked, []ident.NodeID{2, 3}) {
			t.Errorf("it asks %v who leads", asked)
		}
	}
}
