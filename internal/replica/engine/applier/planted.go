package applier

import (
	"fmt"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// A restoringCaller is a Node.Caller that knows which groups must wait for a restore. loaded is Spec.Loaded, or false
// if that is not known.
type restoringCaller interface {
	AwaitsRestore(g ident.GroupID, loaded bool) bool
}

// AwaitsRestore reports whether a group must not act yet. With loaded, it also does so while that cannot be known.
func (n *Node) AwaitsRestore(g ident.GroupID, loaded bool) bool {
	c, ok := n.Caller.(restoringCaller)
	return ok && c.AwaitsRestore(g, loaded)
}

// noteRestore is called whenever the member has read a snapshot, before anybody can use that. A seal needs no help: the
// leader ends it only when the restore is complete.
func (a *Applier) noteRestore() {
	a.noteOpened()
	if a.spec.Loaded && a.state.Sealed == 0 && !a.wasOpened() && a.node.AwaitsRestore(a.spec.Group, true) {
		a.awaitsRestore.Store(true)
		a.node.SomeAwaitRestore.Store(true)
	}
}

// wasOpened reports whether the state proves that the group has served, so that this node's view does not matter. A
// group is planted with the time of its creation, and a leader that waits appends nothing but the seal of a removal.
func (a *Applier) wasOpened() bool { return a.state.Time > a.spec.Created && a.state.Sealed == 0 }

// noteOpened is called after each entry and snapshot.
func (a *Applier) noteOpened() {
	if a.awaitsRestore.Load() && a.wasOpened() {
		a.awaitsRestore.Store(false)
	}
}

// AwaitsRestore reports whether the member is closed although its state has no seal. It takes part in elections and
// moves. But it answers no query, and as a leader it proposes nothing, and runs no effects, errands or hooks.
func (a *Applier) AwaitsRestore() bool { return a.awaitsRestore.Load() }

// OpenIfRestored ends that if the restore is complete, and reports whether it is.
func (a *Applier) OpenIfRestored() bool {
	if a.node.AwaitsRestore(a.spec.Group, true) {
		a.node.SomeAwaitRestore.Store(true)
		return false
	}
	a.awaitsRestore.Store(false)
	return true
}

// RestoreError returns what callers get from such a member. As with a seal, they try again.
func (a *Applier) RestoreError() error {
	return fmt.Errorf("group %q waits until its restore is complete: %w", a.spec.Name, protocol.ErrRemoved)
}
