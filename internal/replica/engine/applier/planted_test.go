package applier

import (
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// staleView never learns that a restore is complete.
type staleView struct{ group.Caller }

func (staleView) AwaitsRestore(ident.GroupID, bool) bool { return true }

func TestHazard488_AnEntryProvesThatAGroupWasOpened(t *testing.T) {
	a := newByHand(t, store.OpenMemory(""))
	a.node.Caller, a.spec.Loaded = staleView{}, true
	a.noteRestore()
	if !a.AwaitsRestore() {
		t.Fatal("a group without entries does not wait")
	}
	a.commit("a")
	a.work()
	a.expect("a", nil)
	a.noteRestore()
	if a.AwaitsRestore() {
		t.Error("the group waits again after its next load")
	}
}
