package rsm

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/state/rsm/trial"
)

// exporter returns a build whose command appends to a stream that it consumes, and ends the object if its argument is 0.
func exporter(stream string, dropped ...string) group.Type {
	d := group.DefineObject("t", func() *int { return new(int) }).DroppedTables(dropped...)
	events := group.Stream[int](d, stream)
	group.Consume(events, "export", func(context.Context, group.Caller, string, []group.Item[int]) error { return nil })
	group.CommandWithMeta(d, "add", func(m group.Meta, _ *int, n int) (group.Position, error) {
		if n == 0 {
			group.End(m)
		}
		return events.In(m).Append(n)
	})
	return d
}

func expectBatches(t *testing.T, s *State, keys ...string) {
	t.Helper()
	var got []string
	for _, e := range s.Effects.Ordered() {
		got = append(got, e.Key)
	}
	if !slices.Equal(got, keys) {
		t.Fatalf("the batches have the keys %q, want %q", got, keys)
	}
}

func TestTheBatchesOfRelease4StayWithTheirStreams(t *testing.T) {
	release4, upgraded := trial.Leader{Rules: feature.Release4}, trial.Leader{Rules: feature.Release5}
	s := newState(exporter("first"))
	lead(t, s, release4, addOne)
	lead(t, s, release4)
	if expectBatches(t, s, ""); s.CheckUnkeyed(s.Effects.Ordered()[0]) != nil {
		t.Fatal("the build that has sent the batch does not take it")
	}

	moved := restored(t, s, exporter("second"))
	if moved.CheckUnkeyed(moved.Effects.Ordered()[0]) == nil {
		t.Error("the consumer of the second stream would get the items of the first")
	}
	if _, err := lead(t, moved, release4, endAll); !errors.Is(err, group.ErrTooManyPending) {
		t.Errorf("the last batch of the second stream would replace that of the first: %v", err)
	}
	lead(t, moved, upgraded, addOne)
	lead(t, moved, upgraded)
	expectBatches(t, moved, "first", "second")

	// The first stream is dropped while the second one has the effect.
	s.Effects.Remove(s.Effects.Ordered()[0])
	moved = restored(t, s, exporter("second"))
	lead(t, moved, release4, addOne)
	lead(t, moved, release4)
	dropping := restored(t, moved, exporter("second", "first"))
	lead(t, dropping, release4)
	if expectBatches(t, dropping, ""); len(dropping.Tables()) != 1 || dropping.Tables()[0].Consumers[0].Lag != 1 {
		t.Errorf("the streams are %+v", dropping.Tables())
	}
}
