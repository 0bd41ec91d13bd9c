package rsm

import (
	"bytes"
	"errors"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/logentry"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

func stateOfType(t group.Type) *State {
	s := new(State)
	s.Init(program.Identity{Group: 2, Type: t, KnownRules: feature.Newest}, group.Config{}, 1, 0)
	s.Begin()
	return s
}

func firstEntry(it protocol.Item) []byte {
	return logentry.AppendItem(logentry.AppendItem(logentry.AppendHeader(nil, 1), &protocol.Item{Kind: protocol.ItemRules, Body: []byte{feature.Release3}}), &it)
}

func TestHazard170_SnapshotsKeepTheBehavior(t *testing.T) {
	build := func(behavior int) *State {
		return stateOfType(group.Define("t", func() *int { return new(int) }).Behavior(behavior))
	}
	s := build(3)
	for i, version := range []int{2, 1} {
		if err := s.Apply(uint64(2+i), firstEntry(protocol.BuildItem(version, nil)), nil); err != nil || s.Behavior != 2 {
			t.Fatalf("behavior %d, %v", s.Behavior, err)
		}
	}
	snapshot := bytes.NewBuffer(s.Head())
	if write, _, err := s.Capture(feature.Newest); err != nil || write(snapshot) != nil {
		t.Fatal("no snapshot")
	}
	if same := build(2); same.Restore(bytes.NewReader(snapshot.Bytes()), 3) != nil || same.Behavior != 2 {
		t.Errorf("restored: behavior %d", same.Behavior)
	}
	for _, err := range []error{build(1).Restore(snapshot, 3), build(1).Apply(2, firstEntry(protocol.BuildItem(2, nil)), nil)} {
		if !errors.Is(err, protocol.ErrNeedsBuild) {
			t.Errorf("an older build: %v", err)
		}
	}
	for _, body := range [][]byte{nil, {0x80}, {1, 2}, {0xff, 0xff, 0xff, 0xff, 0x0f}} {
		if err := build(1).Apply(2, firstEntry(protocol.Item{Kind: protocol.ItemBuild, Body: body}), nil); !errors.Is(err, logentry.ErrBadBatch) {
			t.Errorf("body %x: %v", body, err)
		}
	}
}

type rebuilt struct {
	N, Limit int
	Tags     map[string]bool
}

func (r *rebuilt) Rebuild() error {
	if r.Tags == nil {
		r.Tags = map[string]bool{"rebuilt": true}
	}
	return nil
}

func TestHazard171_ANewGroupKeepsTheFieldsOfItsFirstBuild(t *testing.T) {
	type first struct{ N int }
	fields := typedef.Of(group.Define("t", func() *first { return new(first) })).Fields()
	begin := func(migrated bool) *rebuilt {
		d := group.Define("t", func() *rebuilt { return &rebuilt{1, 10, map[string]bool{}} })
		if migrated {
			group.Migrate(d, 1, func(old *first) (*rebuilt, error) { return &rebuilt{N: old.N, Limit: 10}, nil })
		}
		s := stateOfType(d)
		if err := s.Apply(2, firstEntry(protocol.BuildItem(0, fields)), nil); err != nil {
			t.Fatal(err)
		}
		return s.Machine().(interface{ State() any }).State().(*rebuilt)
	}
	if got := begin(false); got.N != 1 || got.Limit != 0 || !got.Tags["rebuilt"] {
		t.Errorf("with added fields: %+v", got)
	}
	if got := begin(true); got.Limit != 10 {
		t.Errorf("with another version of the state: %+v", got)
	}
}
