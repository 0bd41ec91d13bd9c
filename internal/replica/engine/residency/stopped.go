package residency

import (
	"iter"
	"maps"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// Stopped is what stays in memory of a member that must never run, and only waits to be replaced. After a damaged log, that is every member of the
// node. It is no Unloaded, since nothing on its disk may be served: Find and Await take it for Absent. It never changes.
type Stopped struct {
	Member     ident.MemberID
	Name, Type string
}

// AddStopped is Add for such a member.
func (t *Table) AddStopped(g ident.GroupID, s *Stopped) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.admits(g) {
		return false
	}
	if t.stopped == nil {
		t.stopped = make(map[ident.GroupID]*Stopped)
	}
	t.stopped[g] = s
	return true
}

// ReplaceStopped puts a member in the place of s. It returns false if s has left already, or the node is closed.
func (t *Table) ReplaceStopped(g ident.GroupID, s *Stopped, m Member) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed() || t.stopped[g] != s {
		return false
	}
	if delete(t.stopped, g); len(t.stopped) == 0 {
		t.stopped = nil // a map never gets smaller
	}
	t.members[g] = m
	t.listed(m, true)
	return true
}

// Stopped returns the stopped member of a group, or nil.
func (v View) Stopped(g ident.GroupID) *Stopped { return v.t.stopped[g] }

// AllStopped returns the stopped members, in no order.
func (v View) AllStopped() iter.Seq2[ident.GroupID, *Stopped] { return maps.All(v.t.stopped) }
