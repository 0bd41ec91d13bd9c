// Package roster has what the members of a node publish about themselves, and an index of those that need attention.
// Any goroutine may use it. A published Info never changes.
package roster

import (
	"sync"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// A Roster knows which members in memory are awake, have failed or differ from others, and how many lead. All others
// just sleep, and may be very many. So whoever looks at a node again and again does not have to go through them.
type Roster struct {
	mu      sync.Mutex
	active  map[ident.GroupID]*atomics.Pointer[Info]
	leaders int // without the catalog and groups that have ended
}

// Place is what a Roster notes in each member. It is guarded by the roster's lock.
type Place struct {
	listed  bool // in the node's table of members
	counted bool // in Roster.leaders
}

// An Entry points to the parts of a member that a Roster uses. They lie apart in the member, which saves padding.
type Entry struct {
	Group ident.GroupID
	Info  *atomics.Pointer[Info]
	*Place
}

// New returns an empty Roster.
func New() *Roster { return &Roster{active: make(map[ident.GroupID]*atomics.Pointer[Info])} }

// Publish replaces the Info of a member, and returns the one before.
func (r *Roster) Publish(m Entry, info *Info) (before *Info) {
	r.mu.Lock()
	defer r.mu.Unlock()
	before = atomics.Swap(m.Info, info)
	r.update(m)
	return before
}

// List is called when a member was added to the node's table of members, or has left it.
func (r *Roster) List(m Entry, listed bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	m.listed = listed
	r.update(m)
}

func (r *Roster) update(m Entry) {
	info, g := atomics.Load(m.Info), m.Group
	if m.listed && (!info.Asleep || info.hasTrouble()) {
		r.active[g] = m.Info
	} else if r.active[g] == m.Info {
		delete(r.active, g)
	}
	if leads := m.listed && info.Role == consensus.Leader && !info.Ended() && !g.IsCatalog(); leads != m.counted {
		if m.counted = leads; leads {
			r.leaders++
		} else {
			r.leaders--
		}
	}
}

// A View keeps a Roster, and the Info of all its members, from changing until it is closed.
type View struct{ roster *Roster }

// View locks the roster.
func (r *Roster) View() View {
	r.mu.Lock()
	return View{r}
}

// Close ends the view.
func (v View) Close() { v.roster.mu.Unlock() }

// Count returns how many members in memory lead, and how many are awake.
func (v View) Count() (leaders, awake int) {
	for _, info := range v.roster.active {
		if !atomics.Load(info).Asleep {
			awake++
		}
	}
	return v.roster.leaders, awake
}

// AppendIf appends the active members for which keep returns true, in no order.
func (v View) AppendIf(out []Info, keep func(*Info) bool) []Info {
	for _, published := range v.roster.active {
		if info := atomics.Load(published); keep(info) {
			out = append(out, *info)
		}
	}
	return out
}
