package backupcut

import (
	"github.com/raftfleet/raftfleet/internal/state/rsm/lifecycle"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/stage"
)

// Stage saves the state of an object for a backup. That takes an entry of its own, since members have no state between two items.
type Stage struct {
	stage.Idle
	Cut    *Cut
	Newest uint64 // the number that the leader's node knows
	Entry  Entry
	// Eager saves the state before any item, because plain commands of the object may depend on other groups too.
	Eager bool
	// Hopeful suspends Eager. Few commands claim a key, and an entry that does is evaluated again, see Owes.
	Hopeful bool
}

// An Entry is the one that is being evaluated.
type Entry interface {
	Empty() bool
	AppendCut(number uint64)
}

// Admits implements stage.Stage.
func (s *Stage) Admits(it *protocol.Item, _ lifecycle.Action) bool {
	number := s.next(it)
	if number != 0 && s.Entry.Empty() {
		s.Entry.AppendCut(number)
	}
	return number == 0
}

// Precedes reports whether the cut must move before the first of the items. Other stages then leave the entry empty for it.
func (s *Stage) Precedes(items []protocol.Item) bool { return len(items) > 0 && s.next(&items[0]) != 0 }

// Owes reports whether the state must be saved before an entry that depends on other groups.
func (s *Stage) Owes() bool { return s.Eager && s.Newest%2 == 1 && s.Newest > s.Cut.Number() }

// next returns the number to which the cut must move before an item, or 0. Saved rows cost more with each change, so any item gives them up.
func (s *Stage) next(it *protocol.Item) uint64 {
	if it.Kind == protocol.ItemRequest && cutOf(it) > s.Cut.Number() {
		if terms, r, err := protocol.ReadItem(it.Body); err == nil && s.Cut.Passes(terms.Cut, r.Kind) {
			return terms.Cut
		}
	}
	if !s.Hopeful && s.Owes() {
		return s.Newest
	}
	if s.Cut.KeepsRowsForBackup() && s.Newest > s.Cut.Number() && s.Entry.Empty() {
		return s.Newest
	}
	return 0
}

func cutOf(request *protocol.Item) uint64 {
	_, cut, _ := protocol.PeekWithTerms(request)
	return cut
}
