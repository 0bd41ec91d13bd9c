package model_test

import (
	"slices"
	"testing"

	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/model"
)

// reachesAll runs cases with some features until each of the counts is positive in one of them.
func reachesAll(t *testing.T, target model.Target, names string, missing ...string) {
	t.Helper()
	var features model.Features
	if err := features.Set(names); err != nil {
		t.Fatal(err)
	}
	for s := uint64(0); len(missing) > 0; s++ {
		f := model.New(target, features).Try(s)
		if f.Violation != nil || s == 100 {
			t.Fatalf("no case has reached %q: %v", missing, f)
		}
		missing = slices.DeleteFunc(missing, func(what string) bool { return f.Counts[what] > 0 })
	}
}

func TestHazard460_TheModelReachesCreation(t *testing.T) {
	t.Parallel()
	reachesAll(t, model.Grouptest, "creation,keys,ending,asks,transactions,functions,watches,added",
		"query: not found", "command: not found", "command with a key: not found", "transaction: not found",
		"transaction with a key: not found", "function: not found", "reply: not found", "watch: not found",
		"command: the object exists", "transaction: the object exists", "function: the object exists",
		"reply: the object exists", "created in a command", "created in a transaction", "created again with its key",
		"created after an end", "created in an added group")
}

func TestTheModelReachesFinishes(t *testing.T) {
	t.Parallel()
	reachesAll(t, model.Grouptest, "finishes,effects,errors,ending,machines",
		"an effect finishes while it is pending", "an effect finishes again", "an effect finishes after an end",
		"an effect finishes in a state machine")
}

func TestHazard460_CreationAndFinishesMeetNodes(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	reachesAll(t, simulated, "creation,finishes,ending,builds,restores",
		"created after a restore", "created with an old build",
		"an effect finishes after a restore", "an effect finishes with an old build", "an effect finishes after a fault")
	for _, target := range []model.Target{model.Client, model.HTTP} {
		reachesAll(t, target, "creation,finishes,transactions,watches",
			"command: not found", "command: the object exists", "transaction: not found", "watch: not found",
			"an effect finishes while it is pending")
	}
}
