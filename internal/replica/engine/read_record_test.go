package engine

import (
	"context"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
)

// ask queries the object at a node as if many other groups had been called since its last call.
func (o *sleepyObject) ask(id ident.NodeID) ([]byte, error) {
	o.host(id).memory.LeftEarly()
	ctx, cancel := context.WithTimeout(o.t.Context(), 5*time.Second)
	defer cancel()
	return o.host(id).Calls.Query(ctx, g1, behavingCommand("get").Body)
}

func (o *sleepyObject) wantAnswer(id ident.NodeID) {
	o.t.Helper()
	if b, err := o.ask(id); err != nil || int(b[0]) != o.sum {
		o.t.Fatalf("the query returns %v, %v, want %d", b, err, o.sum)
	}
}

// stateVersion returns that of the record on the first node.
func (o *sleepyObject) stateVersion() residency.StateVersion {
	_, u := o.host(1).loader.find(g1)
	return residency.StateVersion{Group: g1, Member: u.Common.Member, Index: u.Index}
}

func TestARecordAnswersQueriesWhileItsNodeChurns(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		o := newCrampedObject(t)
		for range 3 { // with and without a tail
			o.growTails("step")
			o.withoutLoads(func() { o.wantAnswer(1) }, 1, 2, 3)
		}
		for _, silent := range []ident.NodeID{2, 3} { // one of them is the only one to be asked at first
			o.withoutLoads(func() {
				o.wantAnswer(1)
				o.cutOff(silent, true)
				o.wantAnswer(1)
				o.cutOff(silent, false)
			}, 1)
		}
		if answered := o.counts(1).RecordQueries; answered != 7 {
			t.Errorf("the record has answered %d queries", answered)
		}

		loads := o.counts(1).Loads
		for i, loaded := range []bool{false, true} {
			if _, err := o.host(1).Calls.Query(t.Context(), g1, behavingCommand("get").Body); err != nil {
				t.Fatal(err)
			}
			if (o.counts(1).Loads > loads) != loaded {
				t.Errorf("after %d more queries at once, the object is loaded: %t", i+1, !loaded)
			}
		}
	})
}

func TestHazard293_ACachedStateAnswersOnlyUntilTheNextCommand(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		o := newCrampedObject(t)
		memory := &o.host(1).memory
		for range 3 {
			o.growTails("step")
			o.withoutLoads(func() { o.wantAnswer(1) }, 1, 2, 3)
			version := o.stateVersion()
			earlier := memory.States.Get(version)
			if earlier == nil {
				t.Fatalf("the state at %d is not cached", version.Index)
			}
			o.growTails("step")
			memory.States.Put(version, earlier, memory.RoomForStates) // as by a query that was overtaken
			o.withoutLoads(func() { o.wantAnswer(1) }, 1, 2, 3)
		}
	})
}

// The test changes the cached state, to see which queries get it.
func TestOnlyQueriesWithoutAMetaGetACachedState(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		o := newCrampedObject(t)
		o.growTails("step")
		memory := &o.host(1).memory
		version := o.stateVersion()
		bare := memory.States.Get(version)
		if bare == nil {
			t.Fatal("the leader has not left its state in the cache")
		}
		bare[len(bare)-1]++
		memory.States.Put(version, bare, memory.RoomForStates)
		for query, want := range map[string]int{"get": o.sum + 1, "getWithMeta": o.sum} {
			memory.LeftEarly()
			b, err := o.host(1).Calls.Query(t.Context(), g1, behavingCommand(query).Body)
			if err != nil || int(b[0]) != want {
				t.Errorf("%s returns %v, %v, want %d", query, b, err, want)
			}
		}

		memory.States.Erase(g1)
		o.wantAnswer(1)
		if memory.States.Get(version) == nil {
			t.Error("a query has not cached the state that it read from the disk")
		}
	})
}

func TestHazard293_ARecordThatWasDeposedAnswersNoQuery(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		o := newCrampedObject(t)
		o.growTails("step")
		o.wantAnswer(1)
		o.cutOff(1, true)
		o.eventually("node 2 leads", func() bool {
			o.host(2).Lifecycle.Campaign(g1)
			info, _ := o.host(2).Directory.Info(g1)
			return info.Leader == 2
		})
		o.commandAt(2, g1, behavingCommand("step"))
		if b, err := o.ask(1); err == nil {
			t.Errorf("the former leader answers %v, and the object has %d", b, o.sum+1)
		}
	})
}
