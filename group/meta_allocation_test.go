package group_test

import (
	"testing"

	. "github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// Attach runs for every command. It takes an interface, so the Meta would move to the heap if the call were no longer inlined.
func TestAttachKeepsTheMetaOnTheStack(t *testing.T) {
	allocations := testing.AllocsPerRun(100, func() {
		var meta Meta
		typedef.Attach(&meta, typedef.Command{Strict: true})
		if meta == (Meta{}) {
			t.Fatal("the Meta does not have the command")
		}
	})
	if allocations != 0 {
		t.Errorf("%v allocations, want none", allocations)
	}
}
