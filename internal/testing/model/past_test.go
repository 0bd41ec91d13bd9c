package model_test

import (
	"slices"
	"testing"

	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/model/past"
	"github.com/raftfleet/raftfleet/internal/testing/sim"
)

type pastCase struct {
	theme past.Theme
	seed  uint64
}

// Together, these seeds reach all that the model crosses with history.
func TestTheCasesOfHistoryReachEverything(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	reached := make(map[string]int)
	try := func(c pastCase) {
		f := past.New(sim.Rig(nil), c.theme).Try(c.seed)
		if !f.Passing() {
			t.Fatal(f)
		}
		for what, n := range f.Counts {
			reached[what] += n
		}
	}
	for _, c := range []pastCase{
		{"", 2}, {"", 6}, {"", 49}, {"", 55}, {past.Segments, 4}, {past.Segments, 6}, {past.Large, 4}, {past.Backups, 8}, {past.Outages, 1},
		{past.Canaries, 55}, {past.Canaries, 61}, {past.Rollbacks, 53}, {past.Rollbacks, 54}, {past.Births, 1}, {past.Windows, 1},
	} {
		try(c)
	}
	// This needs a cancellation at just the right moment, so any change of timing can take it from a pinned seed.
	const halfRewound = "objects that a canceled rewind has changed"
	const untouched = "objects that a canceled rewind has left"
	for seed := uint64(1); (reached[halfRewound] == 0 || reached[untouched] == 0) && seed <= 10; seed++ {
		try(pastCase{past.Cancels, seed})
	}
	for seed := uint64(1); reached["objects that are rewound after a restore"] == 0 && seed <= 20; seed++ { // likewise
		try(pastCase{past.Backups, seed})
	}
	for seed := uint64(1); reached["nodes that are deployed late"] == 0 && seed <= 20; seed++ { // a rare draw, likewise
		try(pastCase{past.Rollbacks, seed})
	}
	for seed := uint64(1); reached["rewinds across segments and a migration"] == 0 && seed <= 20; seed++ { // likewise
		try(pastCase{past.Segments, seed})
	}
	for _, what := range []string{
		"answers", "refusals", "scans", "timers", "imports", "ends", "a restore", "recoveries", "the loss of the fleet",
		"rewinds of many rows", "commands that a rewind has held up", "refusals for a unique index",
		"answers across segments and a delta", "scans across segments and a delta", "rewinds across segments and a delta",
		"rewinds across segments, three or more", "rewinds across segments and an end", "rewinds across segments and a migration",
		"rewinds across segments and an import", "rewinds across segments after a restore",
		"dry runs with states", "dry runs with inserted", "dry runs with updated", "dry runs with deleted", "dry runs with timers",
		"dry runs with fired", "dry runs with emptied", "dry runs with revived",
		"recurring timers that go on", "recurring timers that fire again",
		"rewinds that were canceled in time", halfRewound, untouched,
		"objects that are rewound after a restore", "objects that are not rewound after a restore", "recoveries of the catalog",
		"recoveries that lose changes", "answers after a loss of changes",
		"rewinds beside a canary", "rewinds of the side table", "rewinds across a conversion", "rewinds across a dropped table",
		"rewinds that a build refuses", "deploys during a rewind", "rollbacks of canaries", "queries that a canary refuses",
		"reads of a form that the build lacks", "rewinds that repair a rollback", "canaries after a rollback", "nodes that are deployed late",
		"objects that are added empty", "objects that are created beside a rewind", "canaries that ask for less history",
		"answers through an index that a deploy has added",
	} {
		if reached[what] == 0 {
			t.Errorf("no case has %s", what)
		}
	}
}

func TestTheModelReachesRefuseAsOf(t *testing.T) {
	integration.OnlyMore(t)
	integration.Only(t)
	t.Parallel()
	missing := []string{"rollbacks of RefuseAsOf", "queries that another node's RefuseAsOf refuses"}
	for _, what := range []string{
		"queries", "untyped queries", "lists of changes", "scans of ended objects", "rewinds of ended objects", "a restore",
	} {
		missing = append(missing, what+" with RefuseAsOf")
	}
	for s := uint64(0); len(missing) > 0; s++ {
		f := past.New(sim.Rig(nil), past.Restrictions).Try(s)
		if f.Violation != nil || s == 40 {
			t.Fatalf("no case has %q: %v", missing, f)
		}
		missing = slices.DeleteFunc(missing, func(what string) bool { return f.Counts[what] > 0 })
	}
}

func TestSeedsOfHistoryThatHaveFailed(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	for _, c := range []pastCase{
		{past.Lives, 1},         // a read misses an object that is created meanwhile
		{past.Lives, 14},        // a local read meets a replica that has just stopped
		{past.Canaries, 900103}, // a canary revives an object with indexes that no build can write to
		{past.Cancels, 1},       // an emptied object vanishes during the next rewind
		{past.Timers, 10},       // a recurring timer begins before its first time
		{past.Canaries, 900003}, // a late heartbeat sets the time back while a node is paused, so changes are dated before their calls
		{"", 800672},            // likewise, so a read of the present time is refused
		{past.Clocks, 910036},   // transactions that wait for frozen objects keep another one from freezing
		{"", 66300141},          // a table that begins beside a migrating canary lacks its plain indexes
	} {
		if f := past.New(sim.Rig(nil), c.theme).Try(c.seed); !f.Passing() {
			t.Error(f)
		}
	}
}

// The node that rewinds has no replica of the object, and has cached the route to an earlier group of its name.
func TestARewindFindsAnObjectThatWasAddedAgain(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	if f := past.New(sim.Rig(nil), "").Try(10018); !f.Passing() {
		t.Error(f)
	}
}
