package model_test

import (
	"slices"
	"testing"

	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/model/driver"
	"github.com/raftfleet/raftfleet/internal/testing/model/functions"
	"github.com/raftfleet/raftfleet/internal/testing/model/indexes"
	"github.com/raftfleet/raftfleet/internal/testing/sim"
)

func TestCompetingFunctionsAreSerializable(t *testing.T) {
	search(t, functions.New(sim.Rig(nil), *theme), 1, 24)
}

func TestNoCallWaitsForATimeout(t *testing.T) {
	search(t, functions.NewProgress(sim.Rig(nil), *theme), 1, 24)
}

func TestCompetingFunctionsReachEverything(t *testing.T) {
	reachCounts(t, functions.New(sim.Rig(nil), "mixed,moves,ends"),
		"Atomically returns an error", "Atomically runs three times", "Atomically looks up after End",
		"Atomically commits after ErrDuplicate", "Atomically commits after ErrNoGroup", "Atomically commits after errRefused",
		"Atomically moves a key", "Atomically moves several keys", "Transact moves a key", "Transact moves several keys")
}

func TestTheModelOfIndexesMovesKeys(t *testing.T) {
	reachCounts(t, indexes.New(sim.Rig(nil), "moves,nodes,layouts"), "moves", "swaps")
}

// reachCounts tries seeds until their cases have counted everything that is missing.
func reachCounts(t *testing.T, m driver.Runner, missing ...string) {
	integration.Only(t)
	t.Parallel()
	for seed := uint64(1); len(missing) > 0; seed++ {
		if seed > 30 {
			t.Fatalf("no case has %q", missing)
		}
		f := m.Try(seed)
		if f.Violation != nil {
			t.Fatal(f)
		}
		missing = slices.DeleteFunc(missing, func(what string) bool { return f.Counts[what] > 0 })
	}
}

func TestSeedsOfProgressThatHaveFailed(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	for seed, theme := range map[uint64]string{
		1:         "lookups", // the records of a long function expire between the passes of its check
		620:       "relays",  // a node hears of a new object only with the next heartbeat
		779:       "",        // commands that must step aside keep taking keys from the winner
		752678468: "",        // the object that was called last is checked first, and loses its record
		881100024: "",        // an object is locked while a transaction asks whether it is absent
		991100136: "",        // a command pauses ever longer while others keep ending its object

		500001000006: "", // the leader of an index's shard is unloaded while a transaction confirms its keys
	} {
		if f := functions.NewProgress(sim.Rig(nil), theme).Try(seed); !f.Passing() {
			t.Error(f)
		}
	}
}

// An interrupted restore leaves a group behind, which must not hold up the index after the next restore.
func TestAnIndexIsReadyAfterARepeatedRestore(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	if f := indexes.New(sim.Rig(nil), "").Try(132855856); !f.Passing() {
		t.Error(f)
	}
}
