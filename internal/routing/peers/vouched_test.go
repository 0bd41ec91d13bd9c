package peers

import (
	"slices"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/gossip"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/replica/engine/links"
)

// oneMember is gossip that knows a single other node.
type oneMember struct {
	Gossip
	member gossip.Member
}

func (g oneMember) Member(ident.NodeID) (gossip.Member, bool) { return g.member, true }
func (g oneMember) Members() []gossip.Member                  { return []gossip.Member{g.member} }

func TestHeartbeatsKeepANodeAliveThatGossipHasLost(t *testing.T) {
	const here, there, boot = 1, 2, 7
	for name, c := range map[string]struct {
		boot         uint64
		left, silent bool
		alive        bool
	}{
		"its heartbeats arrive":    {boot: boot, alive: true},
		"they have stopped":        {boot: boot, silent: true},
		"another process sends":    {boot: boot + 1},
		"it has said that it left": {boot: boot, left: true},
	} {
		p, other := New(here, nil, scheduler.System), links.New(there)
		lost := gossip.Member{Left: c.left, Since: time.Now().Add(-time.Minute)}
		lost.Node, lost.Boot = there, boot
		p.Start(oneMember{member: lost})
		var down []ident.NodeID
		for round := range int64(3) {
			now := int64(time.Minute) + round*int64(200*time.Millisecond)
			if round == 2 && c.silent {
				down = []ident.NodeID{there}
			}
			p.Links.Check(now, []ident.NodeID{there}, down)
			other.Check(now, []ident.NodeID{here}, nil)
			other.Receive(here, 1, p.Links.AppendReport(nil, there, now), now)
			p.Links.Receive(there, c.boot, other.AppendReport(nil, here, now), now)
		}
		if p.Hears(there) != c.alive || slices.Contains(p.WithoutGossip(), there) != c.alive {
			t.Errorf("%s: heard %t, without gossip %v", name, p.Hears(there), p.WithoutGossip())
		}
	}
}
