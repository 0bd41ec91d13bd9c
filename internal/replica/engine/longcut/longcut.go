// Package longcut keeps the states that groups have saved for a long backup, after the cuts of increments have replaced
// them. They are only in the memory of one node. If no replica's node has kept a state, the backup is disturbed.
package longcut

import (
	"sync"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/rsm/backupcut"
)

// MaxBytes limits the states that a node keeps. Their rows do not count, since the object shares all that are
// unchanged.
const MaxBytes = 256 << 20

// States is safe for concurrent use. The zero value keeps nothing.
type States struct {
	mu     sync.Mutex
	number uint64
	bytes  int
	cuts   map[ident.GroupID]*backupcut.Cut
}

// KeepFor names the long cut, and drops the states of any other. 0 means that there is none.
func (s *States) KeepFor(number uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if number != s.number {
		s.number, s.bytes, s.cuts = number, 0, make(map[ident.GroupID]*backupcut.Cut)
	}
}

// Offer is called with a cut that its group is giving up.
func (s *States) Offer(g ident.GroupID, c *backupcut.Cut) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c.Serves(s.number) && s.cuts[g] == nil && s.bytes+c.SavedBytes() <= MaxBytes {
		s.cuts[g] = new(*c) // the group may still change its own
		s.bytes += c.SavedBytes()
	}
}

// Find returns the cut that has a group's state for a backup, or nil.
func (s *States) Find(g ident.GroupID, number uint64) *backupcut.Cut {
	s.mu.Lock()
	defer s.mu.Unlock()
	if number != s.number {
		return nil
	}
	return s.cuts[g]
}

// Forget drops the state of a group whose member was destroyed.
func (s *States) Forget(g ident.GroupID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.bytes -= s.cuts[g].SavedBytes()
	delete(s.cuts, g)
}

// Has reports whether a state of the group is kept.
func (s *States) Has(g ident.GroupID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.cuts[g] != nil
}
