package sim

import (
	"testing"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

// An entry of term 6 is committed in term 9. Then a replica replaces its copy with an entry of the leader of term 7.
func TestWhoMayReplaceACommittedEntry(t *testing.T) {
	for name, c := range map[string]struct {
		holders []ident.MemberID // 1 to 3 vote. The last one replaces its copy
		state   wal.State
		allowed bool
	}{
		"a learner":                           {[]ident.MemberID{1, 2, 4}, wal.State{Term: 7}, true},
		"a voter outside the quorum":          {[]ident.MemberID{1, 2, 3}, wal.State{Term: 7}, true},
		"a voter that the quorum needs":       {[]ident.MemberID{1, 4, 2}, wal.State{Term: 7}, false},
		"a replica that knows the later term": {[]ident.MemberID{1, 2, 3}, wal.State{Term: 9}, false},
		"a replica that knows of the commit":  {[]ident.MemberID{1, 2, 3}, wal.State{Term: 7, Commit: 2}, false},
	} {
		w := newWorld(NewPlan(Groups, 1, AllFaults, Sound))
		g := w.newGroup(9, "g", []engine.Peer{{Member: 1, Node: 1}, {Member: 2, Node: 2}, {Member: 3, Node: 3}})
		var l *memberLog
		for _, id := range c.holders {
			l = &memberLog{
				g: g, n: &node{id: ident.NodeID(id)}, id: id, state: wal.State{Term: 6}, base: 1, baseTerm: 1,
				baseChain: g.at(1).chain,
			}
			g.logs = append(g.logs, l)
			l.append([]wal.Entry{{Index: 2, Term: 6}})
		}
		g.newest = 9
		g.commitTo(2, l.n)
		if w.failure != nil {
			t.Fatal(w.failure)
		}
		l.state = c.state
		l.append([]wal.Entry{{Index: 2, Term: 7}})
		if allowed := w.failure == nil; allowed != c.allowed {
			t.Errorf("%s: the violation is %v", name, w.failure)
		}
	}
}
