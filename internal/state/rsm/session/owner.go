package session

import (
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// The id of an implicit session has room for only 42 random bits of its process, so two processes can draw the same one. Each therefore draws
// 32 more bits, its owner number, and sends them beside the id. A session belongs to the first owner that it sees, and treats the commands of
// any other one as expired. That process then registers a session, whose id is unique.
//
// A command without an owner is not checked. It comes from release 4, or another process repeats it by its id.

// foreign reports whether the session of a command belongs to another process. It changes nothing.
func (t *Sessions) foreign(it *protocol.Item) bool {
	if it.Owner == 0 {
		return false
	}
	s := t.last
	if s == nil || s.id != it.Session {
		s = t.find(it.Session)
	}
	return s != nil && s.owner != 0 && s.owner != it.Owner
}

// LookupItem is Lookup with the check of the owner.
func (t *Sessions) LookupItem(it *protocol.Item) (Verdict, []byte) {
	if t.foreign(it) {
		return VerdictExpired, nil
	}
	return t.Lookup(it.Session, it.Sequence, it.Slots)
}

// StoreItem is Store, and gives the session its owner.
func (t *Sessions) StoreItem(it *protocol.Item, now int64, answer []byte) {
	t.Store(it.Session, it.Sequence, now, answer)
	switch s := t.session(it.Session); {
	case s == nil || it.Owner == 0:
	case s.owner == 0:
		s.owner = it.Owner
	case s.owner != it.Owner: // the leader of an object has run both commands for the entry that opens the session
		t.forget(s.slots[SlotOf(it.Sequence)])
	}
}

// hasOwners reports whether any session has an owner.
func (t *Sessions) hasOwners() bool {
	s := t.newest
	for s != nil && s.owner == 0 {
		s = s.older
	}
	return s != nil
}
