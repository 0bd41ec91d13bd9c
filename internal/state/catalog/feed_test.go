package catalog

import (
	"bytes"
	"errors"
	"testing"

	"pgregory.net/rapid"

	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

func feedOf(m *Machine) func(Cursor) ([]byte, error) {
	return func(c Cursor) ([]byte, error) { return m.Feed(&c) }
}

func subscribed(t testing.TB, m *Machine, node ident.NodeID, hosted ...Replica) *Local {
	t.Helper()
	l := new(Local)
	if err := l.Subscribe(node, func() []Replica { return hosted }, feedOf(m)); err != nil {
		t.Fatal(err)
	}
	return l
}

// ownPart encodes the head, and the records that concern a node.
func ownPart(m *Machine, node ident.NodeID) []byte {
	var b bytes.Buffer
	_ = m.headImage().write(&b)
	u, _ := m.page(&Cursor{Node: node, Catalog: m.ID()}, maxListed)
	records, _ := pack(u.fields)
	return append(b.Bytes(), records...)
}

// The table changes between the pages of a load and during polls, and answers come in the middle of entries.
func TestHazard431_AViewFollowsTheTable(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		const node = 1
		m, l := New(), new(Local)
		apply := func(c Command) {
			b, _ := Encode(c)
			_, _ = m.Apply(m.index+1, int64(m.index), b)
		}
		for id := range ident.NodeID(5) {
			apply(&RegisterNode{ID: id + 1, Name: "n", Weight: 1})
		}
		change := func() {
			for range rapid.IntRange(0, 8).Draw(t, "commands") {
				apply(drawCommand(t))
			}
		}
		fetch := func(c Cursor) ([]byte, error) {
			change()
			m.AppliedUpTo(m.index + 1)
			change()
			if !c.Loads {
				return m.Feed(&c)
			}
			u, _ := m.page(&c, 1)
			return pack(u.fields)
		}
		overtaken := func(c Cursor) ([]byte, error) {
			b, err := fetch(c)
			return b, errors.Join(err, l.Advance(fetch))
		}
		err := l.Subscribe(node, func() []Replica { return nil }, fetch)
		for range 5 {
			err = errors.Join(err, l.Advance(fetch), l.Advance(overtaken))
			if l.View().Seen() != m.Seen() {
				t.Fatalf("the view is at %v, and the table at %v: %v", l.View().Seen(), m.Seen(), err)
			}
			m.AppliedUpTo(m.index + 1)
			err = errors.Join(err, l.Advance(feedOf(m)))
			if got, want := ownPart(atomics.Load(&l.machine), node), ownPart(m, node); err != nil || !bytes.Equal(got, want) {
				t.Fatalf("the view has\n%q, want\n%q: %v", got, want, err)
			}
			for g := range atomics.Load(&l.machine).EachGroup() {
				if !g.concerns(node) {
					t.Fatalf("the view has group %q of other nodes", g.Name)
				}
			}
		}
	})
}

func TestHazard431_ALaggingHolderReleasesNoReplica(t *testing.T) {
	f := newFixture(t, 4)
	g := f.add("g", 1, 2, 3)
	l := subscribed(t, f.m, 4, Replica{Group: g.ID, Member: 4}, Replica{Group: g.ID + 1, Member: 1})
	if kept, ok := l.View().GroupByID(g.ID); !ok || kept.Releases(4) || !l.View().MayExist(g.ID+1) {
		t.Fatal("the view releases a replica that is newer than the holder's copy")
	}
	f.must(&RemoveGroup{Name: "g"})
	err := l.Advance(feedOf(f.m))
	if _, ok := l.View().GroupByID(g.ID); err != nil || ok || l.View().MayExist(g.ID) {
		t.Errorf("the view does not release the replica of a removed group: %v", err)
	}
}

func TestHazard431_AReplicaIsReleasedWhenItsMoveIsComplete(t *testing.T) {
	f := newFixture(t, 3)
	g, l := f.add("g", 1, 2, 3), subscribed(t, f.m, 3)
	for i, command := range []Command{
		&SetTargets{Targets: []Target{{Group: g.ID, IfEpoch: 1, Members: []ident.NodeID{1, 2}}}},
		&Report{Group: g.ID, Index: 5, Epoch: 2, Members: g.Target[:2]},
	} {
		f.must(command)
		err := l.Advance(feedOf(f.m))
		if _, kept := l.View().GroupByID(g.ID); err != nil || kept != (i == 0) {
			t.Errorf("after %T, the view has the record: %v, %v", command, kept, err)
		}
	}
}

func TestHazard431_AViewNeverGoesBack(t *testing.T) {
	f, old := newFixture(t, 3), newFixture(t, 3)
	f.add("g", 1, 2, 3)
	l := subscribed(t, f.m, 1)
	if err := l.Advance(feedOf(old.m)); !errors.Is(err, ErrBehind) {
		t.Errorf("an older holder answers with %v", err)
	}
	l.publish(old.m)
	if l.TakeCopy() || !l.Subscribes() {
		t.Error("an older copy has replaced the view")
	}
	l.publish(f.m)
	if !l.TakeCopy() || l.Load() != f.m {
		t.Error("a copy that has caught up does not replace the view")
	}
}

func TestAViewOvertakesABusyCopy(t *testing.T) {
	f, l := newFixture(t, 3), new(Local)
	l.publish(f.m)
	name := ""
	err := l.Subscribe(1, func() []Replica { return nil }, func(from Cursor) ([]byte, error) {
		name += "g"
		defer f.add(name, 1, 2, 3)
		return f.m.Feed(&from)
	})
	if _, known := l.View().Group(name); err != nil || !l.Subscribes() || !known {
		t.Errorf("the view has not replaced the copy, or lacks its last group: %v", err)
	}
}

func TestHazard431_AStoredHeadDecidesNothingAboutReplicas(t *testing.T) {
	f := newFixture(t, 3)
	g, l := f.add("secret", 1, 2, 3), subscribed(t, f.m, 1)
	b, tag := l.ToStore("")
	later := f.add("later", 1, 2, 3)
	restarted := new(Local)
	if err := errors.Join(l.Advance(feedOf(f.m)), restarted.OpenStored(1, b)); err != nil {
		t.Fatal(err)
	}
	if _, now := l.ToStore(tag); now != tag || bytes.Contains(b, []byte(g.Name)) {
		t.Error("what is stored depends on the groups")
	}
	if v := restarted.View(); restarted.CurrentView() != nil || !v.MayExist(g.ID) || len(v.Nodes()) != 3 {
		t.Error("the stored head counts as a complete view, or lacks the nodes")
	}
	if restarted.IndexPolicy(later.Type, later.ID) == nil {
		t.Error("an object that is newer than the stored head has no policy")
	}
}

func TestHazard431_ASubscriberThatMissesChangesStartsOver(t *testing.T) {
	f := newFixture(t, 4)
	l := subscribed(t, f.m, 4)
	f.m.ring = newRing(2)
	wait := Wait{From: atomics.Load(&l.machine).cursor()}
	for _, name := range []string{"a", "b", "c"} {
		f.add(name, 1, 2, 3)
		if wait.Over(f.m) {
			t.Error("the group of other nodes ends a poll")
		}
	}
	if err := l.Advance(feedOf(f.m)); !errors.Is(err, ErrTooOld) {
		t.Errorf("got %v, want %v", err, ErrTooOld)
	}
	f.add("own", 4)
	if !wait.Over(f.m) {
		t.Error("the node's own group does not end its poll")
	}
}

func TestHazard431_AHolderNeverGetsItsFormerMember(t *testing.T) {
	f := newFixture(t, 3)
	before, _ := f.m.Node(3)
	f.refused(&SetRole{ID: 3, Subscribes: true, IfMember: before.Member, IfOthers: 3}, ErrStateMoved)
	leave := &SetRole{ID: 3, Subscribes: true, IfMember: before.Member, IfOthers: 2}
	f.must(leave)
	f.must(&RegisterNode{ID: 4, Name: "new", Weight: 1})
	restored, b := New(), snapshotOf(t, f.m)
	err := restored.Restore(bytes.NewReader(b))
	if n, _ := restored.Node(4); err != nil || b[0] != versionWithoutRejections || !n.Subscribes || restored.HasHomes() {
		t.Errorf("a snapshot of format %d has the new node as %+v: %v", b[0], n, err)
	}
	f.must(&SetRole{ID: 3, IfMember: before.Member})
	if now, _ := f.m.Node(3); !now.HoldsTable() || now.Member <= before.Member {
		t.Fatalf("the node is %+v, and had member %d", now, before.Member)
	}
	f.refused(leave, ErrStateMoved)
}

func TestHazard431_ARecoveryFromAHeadReleasesNoReplica(t *testing.T) {
	f := newFixture(t, 3) // no node subscribes, as just after the last one has asked for a copy
	g := f.add("g", 1, 2, 3)
	var head bytes.Buffer
	if err := subscribed(t, f.m, 1).WriteHead(&head); err != nil {
		t.Fatal(err)
	}
	for state, from := head.Bytes(), (Position{Catalog: ident.Catalog}); from.Catalog.Recoveries() < 2; {
		f.m = NewRecovered()
		f.must(&LoadPart{Part: state})
		f.must(&RecoverCatalog{ID: from.Catalog.NextCatalog(1), Size: uint64(len(state)), From: from, Node: 1})
		l := new(Local)
		l.Follow(f.m.ID())
		err := l.Subscribe(2, func() []Replica { return []Replica{{Group: g.ID, Member: 2}} }, feedOf(f.m))
		if err != nil || !l.View().LostTable() || !l.View().MayExist(g.ID) {
			t.Fatalf("the catalog that was recovered from %v takes a lost group for removed: %v", from, err)
		}
		state, from = snapshotOf(t, f.m), f.m.Seen()
	}
}

func TestALateNodeTakesNoNameAfterARecoveryFromAHead(t *testing.T) {
	for _, late := range []bool{false, true} {
		f := newFixture(t, 3)
		f.rules = feature.Release7 // later versions wait for a ClaimName
		serving, restored := adopt(f.add("g", 1, 2, 3)), adopt(f.add("other", 1, 2, 3))
		restored.Name, restored.Loaded = "g", true
		var head bytes.Buffer
		if err := subscribed(t, f.m, 1).WriteHead(&head); err != nil {
			t.Fatal(err)
		}
		f.m = NewRecovered()
		f.must(&LoadPart{Part: head.Bytes()})
		from := Position{Catalog: ident.Catalog}
		f.must(&RecoverCatalog{ID: ident.Catalog.NextCatalog(1), Size: uint64(head.Len()), From: from, Node: 1})
		f.must(serving)
		f.must(&FinishAdoption{Node: 1})
		f.must(&FinishAdoption{Node: 2})
		want := restored.Group
		if late {
			f.must(&FinishAdoption{Node: 3})
			want = serving.Group
		}
		f.must(&RegisterNode{ID: 4, Name: "n4", Weight: 1})
		f.must(restored)
		if g, _ := f.m.Group("g"); g.ID != want || f.m.NumGroups() != 2 {
			t.Errorf("late: %v; group %s has the name instead of %s, among %d groups", late, g.ID, want, f.m.NumGroups())
		}
	}
}

func FuzzFeed(f *testing.F) {
	table := newFixture(f, 3)
	stored, _ := subscribed(f, table.m, 1).ToStore("")
	table.add("g", 1, 2, 3)
	page, _ := table.m.Feed(&Cursor{Node: 1, Catalog: ident.Catalog, Loads: true})
	excerpt, _ := table.m.Excerpt(Wanted{Names: []string{"g"}})
	for _, seed := range [][]byte{stored, page, excerpt} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		_, _ = ReadExcerpt(b)
		_ = new(Local).OpenStored(1, b)
		l := subscribed(t, newFixture(t, 3).m, 1)
		before := ownPart(atomics.Load(&l.machine), 1)
		err := l.Advance(func(Cursor) ([]byte, error) { return b, nil })
		if err != nil && !bytes.Equal(ownPart(atomics.Load(&l.machine), 1), before) {
			t.Errorf("a refused update has changed the view: %v", err)
		}
	})
}
