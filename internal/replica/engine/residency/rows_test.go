package residency

import (
	"errors"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/watchdog"
)

func TestTheUnloadedTableIsLikeAMapAndUsesItsMemoryAgain(t *testing.T) {
	const groups, longest = 3 * rowsInPage, 40
	random := rand.New(rand.NewPCG(1, 2))
	var table unloadedTable
	want := make(map[ident.GroupID]*Unloaded)
	for range 50_000 {
		g := ident.GroupID(1 + random.IntN(groups))
		if got := table.get(g); !reflect.DeepEqual(got, want[g]) {
			t.Fatalf("group %d: %+v instead of %+v", g, got, want[g])
		}
		if want[g] != nil {
			table.remove(table.row(g))
			delete(want, g)
			continue
		}
		letter := string(rune('a' + random.IntN(26)))
		want[g] = &Unloaded{
			Numbers{Index: random.Uint64()}, strings.Repeat(letter, random.IntN(longest+1)), Nodes(letter),
			&Common{Term: random.Uint64N(groups)}, nil,
		}
		table.add(g, want[g])
	}
	if table.count != len(want) || len(table.pages) > 3 || len(table.names.bytes) > groups*longest || len(table.commons.values) > groups {
		t.Errorf("%d rows for %d, %d pages, %d bytes of names, %d common parts", table.count, len(want), len(table.pages), len(table.names.bytes), len(table.commons.values))
	}
	View{&Table{unloaded: table}}.EachUnloaded(func(g ident.GroupID, _ *Numbers, _ *Common) {
		if want[g] == nil {
			t.Fatalf("group %d is listed twice, or was removed", g)
		}
		delete(want, g)
	})
	if len(want) > 0 {
		t.Errorf("%d groups are not listed", len(want))
	}
	for g := range ident.GroupID(groups + 1) {
		if row := table.row(g); row != nil {
			table.remove(row)
		}
	}
	if !reflect.ValueOf(table).IsZero() {
		t.Error("an empty table keeps its memory")
	}
}

func TestOriginsAreLimitedAndFreed(t *testing.T) {
	var table unloadedTable
	specOf := func(g ident.GroupID) durable.Spec {
		return durable.Spec{InitialVoters: []durable.Peer{{Member: 1, Node: ident.NodeID(g)}, {Member: 2, Node: 7}}, Config: []byte{byte(g)}, Loaded: g%2 == 0}
	}
	add := func(g ident.GroupID) {
		table.add(g, &Unloaded{Common: new(Common), Origin: OriginOf(new(specOf(g)))})
	}
	for g := range ident.GroupID(maxOrigins + 1) {
		add(g + 1)
	}
	if table.get(maxOrigins+1).Origin != nil {
		t.Error("an origin beyond the limit is kept")
	}
	table.remove(table.row(1))
	add(9000)
	for _, g := range []ident.GroupID{2, maxOrigins - 1, 9000} {
		var got durable.Spec
		if table.get(g).Origin.Complete(&got); !reflect.DeepEqual(got, specOf(g)) {
			t.Errorf("group %s has %+v", g, got)
		}
	}
}

func TestTheStagesOfAMember(t *testing.T) {
	var table Table
	table.Init(func() bool { return false }, func(Member, bool) {})
	await := func(want Stage, begins bool) {
		t.Helper()
		f, begin, _ := table.Await(7, Waiter{Bytes: 10}, func(f Found) error {
			if f.Stage == Absent || f.Stage == Stuck {
				return errors.New("refused")
			}
			return nil
		})
		if f.Stage != want || begin != begins {
			t.Fatalf("stage %d, a load begins: %t", f.Stage, begin)
		}
	}
	first, second, load := new("first"), new("second"), new(Load)
	await(Absent, false)
	table.Add(7, first)
	await(InMemory, false)
	table.Remove(7, first, &Unloaded{Common: &Common{Member: 1, Leader: 1}})
	if table.Add(7, second) {
		t.Fatal("a group has two members")
	}
	await(OnDisk, true)
	await(Loading, false)
	if waiters := table.LoadFailed(7); len(waiters) != 2 || table.leaders != 0 {
		t.Fatalf("%d have waited, and %d lead", len(waiters), table.leaders)
	}
	await(OnDisk, true)
	table.LoadStuck(7, load, watchdog.Call{})
	await(Stuck, false)
	if u, _ := table.Abandon(7); u == nil || load.End() {
		t.Fatal("a load that was abandoned goes on")
	}
	await(Loading, false)
	if _, waiters := table.Loaded(7, second); len(waiters) != 1 || table.Member(7) != second || table.waitingBytes != 0 {
		t.Fatalf("%d have waited, and %d bytes are left", len(waiters), table.waitingBytes)
	}
}
