package catalog

import (
	"bytes"
	"errors"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

func TestAGroupThatLingersHasNoPlaceInItsType(t *testing.T) {
	m := New()
	// Each command is followed by a snapshot and a restore.
	do := func(c Command) error {
		t.Helper()
		b, err := Encode(c)
		if err != nil {
			t.Fatal(err)
		}
		_, refused := m.Apply(m.Index()+1, 1, b)
		m.AppliedUpTo(m.Index() + 1)
		var snapshot bytes.Buffer
		if err := errors.Join(m.Snapshot()(&snapshot), m.Restore(&snapshot)); err != nil {
			t.Fatal(err)
		}
		return refused
	}
	add := func(name string) Command {
		return &AddGroup{Name: name, Type: "t", Replicas: 1, Members: []ident.NodeID{1}, MaxOfType: 1}
	}
	const a = ident.Catalog + 1
	m.nodes[1], m.nextMember = &Node{ID: 1, Name: "n", Weight: 1}, 2
	for i, step := range []struct {
		Command
		want      error
		lingering int
	}{
		{add("a"), nil, 0},
		{&SetLife{Group: a, Life: 1}, nil, 1},
		{&SetLife{Group: a, Life: 2, MaxOfType: 1}, nil, 0},
		{&SetLife{Group: a, Life: 1}, nil, 0}, // a late report
		{&SetLife{Group: a, Life: 1, Replace: true}, ErrPhaseMoved, 0},
		{add("b"), group.ErrTooManyGroups, 0},
		{&SetLife{Group: a, Life: 3}, nil, 1},
		{add("b"), nil, 1},
		{&SetLife{Group: a, Life: 4, MaxOfType: 1}, group.ErrTooManyGroups, 1},
		{&SetLife{Group: a, Life: 3, Replace: true}, nil, 1},
		{&SetLife{Group: a, Life: 3, Replace: true}, ErrPhaseMoved, 1},
		{&SetLife{Group: a, Life: 4, MaxOfType: 5}, ErrPhaseMoved, 1},
		{&RemoveGroup{Name: "a"}, nil, 0},
	} {
		if err := do(step.Command); !errors.Is(err, step.want) || m.NumLingering("t") != step.lingering {
			t.Fatalf("step %d, %+v: %v, and %d groups linger", i, step.Command, err, m.NumLingering("t"))
		}
	}
}

func TestAGroupThatKeepsOnlyRejectionsLeavesNoEndedGroup(t *testing.T) {
	f := newFixture(t, 3)
	rejected, woken := f.add("rejected", 1, 2).ID, f.add("woken", 1, 2).ID
	f.must(&SetLife{Group: woken, Life: 1})
	if version := f.m.image().version; version != versionWithoutRejections {
		t.Errorf("without rejections, the snapshot has format %d", version)
	}
	if _, err := Encode(&LingerForRejections{Group: rejected, Life: 2}); !errors.Is(err, group.ErrInvalidArgument) {
		t.Errorf("a life in which the group does not linger: %v", err)
	}
	f.must(&LingerForRejections{Group: rejected, Life: 1})
	f.must(&LingerForRejections{Group: woken, Life: 1})
	f.must(&SetLife{Group: woken, Life: 2})
	f.must(&LingerForRejections{Group: woken, Life: 1}) // a late report

	var snapshot bytes.Buffer
	err := errors.Join(f.m.Snapshot()(&snapshot), f.m.Restore(&snapshot))
	if version := f.m.image().version; err != nil || version != snapshotVersion {
		t.Fatalf("the snapshot has format %d: %v", version, err)
	}
	for id, want := range map[ident.GroupID]bool{rejected: true, woken: false} {
		g, _ := f.m.GroupByID(id)
		record, _ := pack(groupResult(g))
		sent, err := decodeGroup(record)
		if err != nil || g.OnlyRejections != want || g.Lingers() != want || *sent.Rare != *g.Rare {
			t.Errorf("%s is %+v, and is sent as %+v, %v", g.Name, g.Rare, sent, err)
		}
		f.must(&EndGroup{Group: id})
		if _, stays := f.m.Ended(id); stays == want {
			t.Errorf("%s stays as an ended group: %v", g.Name, stays)
		}
	}
}
