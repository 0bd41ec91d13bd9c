package grouptest

import (
	"slices"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/upkeep"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// keepUp does at once what the leader of an object does in the background for its tables. It reports whether there was anything.
func (g *Group) keepUp() (did bool) {
	g.live.CheckAllKeys()
	for ; g.live.Ledger.Holder() == (protocol.ID{}); did = true {
		if due := g.live.UpkeepDue(); (due == 0 || due > g.now.UnixNano()) && !g.live.TablesBehind(tables.Alone{}) {
			break
		}
		g.evaluate([]protocol.Item{{Kind: protocol.ItemTime}})
	}
	return did
}

func (g *Group) checkOrder(e *timers.Effect) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	return upkeep.CheckOrder(g.live.Build.Definition(), e, func(e *timers.Effect) bool {
		all := g.pending()
		return slices.ContainsFunc(all[:max(slices.Index(all, e), 0)], func(older *timers.Effect) bool { return older.Precedes(e) })
	})
}

func (g *Group) currentName() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.live.Name
}

// Deploy restarts the group with another build of its type, from what it has stored. Use it to test [group.MigrateRows], a new index or a rollback.
// The indexes of the new build are built when it returns. No other call may run meanwhile. The test fails if the type has another name, or cannot
// read the state of a state machine.
func (g *Group) Deploy(typ group.Type) {
	g.t.Helper()
	typ = reveal(g.t, typ)
	g.mu.Lock()
	defer g.mu.Unlock()
	if typ.TypeName() != g.typ.TypeName() {
		g.t.Fatalf("grouptest: the group is of type %q, and cannot become one of type %q", g.typ.TypeName(), typ.TypeName())
	}
	stored, err := imageOf(g.live)
	if err == nil {
		stored.id.Type = typ
		g.live, err = stored.restore()
	}
	if err != nil {
		g.t.Fatalf("grouptest: the new build of type %q cannot take over the group: %v", typ.TypeName(), err)
	}
	g.typ, g.taken, g.older, g.live.Behavior = typ, nil, 0, g.live.Build.KnownBehavior()
	g.keepUp()
}
