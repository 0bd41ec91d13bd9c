// Package residency knows which members of a node are in memory, and keeps the records of the others: where their logs
// end, who waits for their loads, and when they have something to do. It also keeps the limit on the members' memory.
//
// Any goroutine may use a Table and a Memory. No method waits for a disk. The caller does the loading and unloading, and reports each step.
package residency

import (
	"maps"
	"slices"
	"sync/atomic"

	"github.com/raftfleet/raftfleet/internal/base/barging"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// A Member is the caller's pointer to a member that is in memory. The table never looks into it.
type Member any

// Table has all members of a node.
type Table struct {
	closed func() bool
	listed func(m Member, inMemory bool)

	mu           barging.RWMutex // every call and every message takes it
	members      map[ident.GroupID]Member
	left         int // how many have left that map since it was allocated
	unloaded     unloadedTable
	stopped      map[ident.GroupID]*Stopped
	troubled     map[ident.GroupID]struct{} // the unloaded members with a Common.TimerTrouble
	leaders      int                        // among the unloaded, see Common.Serves
	loading      map[ident.GroupID][]Waiter
	stuck        map[ident.GroupID]*Load
	waitingBytes int
	agenda       agenda
	writing      map[ident.GroupID]*Write
	delayed      map[ident.GroupID][]Message // of records that are Writing or Folding
	tails        atomic.Int64                // see Tails
	tailBytes    atomic.Int64
}

// Init must be the first call. Once closed is true, nothing begins any more. Both functions are called while the table is locked.
func (t *Table) Init(closed func() bool, listed func(m Member, inMemory bool)) {
	t.closed, t.listed = closed, listed
	t.writing, t.delayed = make(map[ident.GroupID]*Write), make(map[ident.GroupID][]Message)
	t.members, t.troubled = make(map[ident.GroupID]Member), make(map[ident.GroupID]struct{})
	t.loading, t.stuck = make(map[ident.GroupID][]Waiter), make(map[ident.GroupID]*Load)
}

// A View is the table at one moment. Its holder must not wait, or call the table, until Close.
type View struct{ t *Table }

// View locks the table for reading.
func (t *Table) View() View {
	t.mu.RLock()
	return View{t}
}

// Close ends the view.
func (v View) Close() { v.t.mu.RUnlock() }

// Find returns a member that is in memory, or else what stays of it. Both are nil if it is Absent.
func (v View) Find(g ident.GroupID) (Member, *Unloaded) {
	if m := v.t.members[g]; m != nil {
		return m, nil
	}
	return nil, v.t.unloaded.get(g)
}

// Unloaded is Find for only an unloaded member, without a copy. The results must not be changed, or used after Close.
func (v View) Unloaded(g ident.GroupID) (*Numbers, *Common) {
	if row := v.t.unloaded.row(g); row != nil && v.t.members[g] == nil {
		return &row.Numbers, v.t.unloaded.commonOf(row)
	}
	return nil, nil
}

// Member returns a member that is in memory, or nil.
func (v View) Member(g ident.GroupID) Member { return v.t.members[g] }

// Loaded returns the members in memory, which must be of type M, in no order. The list stays valid after Close.
func Loaded[M Member](v View) []M {
	all := make([]M, 0, len(v.t.members))
	for _, m := range v.t.members {
		all = append(all, m.(M))
	}
	return all
}

// EachUnloaded calls f for the others, in no order. f must not keep or change its arguments.
func (v View) EachUnloaded(f func(ident.GroupID, *Numbers, *Common)) {
	t := &v.t.unloaded
	for place := range uint32(t.count + len(t.free)) {
		if row := t.at(place); row.group != 0 {
			f(row.group, &row.Numbers, t.commonOf(row))
		}
	}
}

// Troubled returns the groups of the unloaded members that have a Common.TimerTrouble, in no order.
func (v View) Troubled() []ident.GroupID { return slices.Collect(maps.Keys(v.t.troubled)) }

// Counts counts members. Unloaded includes the next two, and those that are Stopped.
type Counts struct{ InMemory, Unloaded, UnloadedLeaders, Loading, WaitingBytes int }

// Counts returns them.
func (v View) Counts() Counts {
	return Counts{len(v.t.members), v.t.unloaded.count + len(v.t.stopped), v.t.leaders, len(v.t.loading), v.t.waitingBytes}
}

// Member returns a member that is in memory, or nil.
func (t *Table) Member(g ident.GroupID) Member {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.members[g]
}

// IsOnDisk reports whether the member of a group is a record with nothing in flight.
func (t *Table) IsOnDisk(g ident.GroupID) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	row := t.unloaded.row(g)
	return row != nil && row.stage == OnDisk
}

// Add adds a new member. It returns false if the group has one, or the node is closed.
func (t *Table) Add(g ident.GroupID, m Member) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.admits(g) {
		return false
	}
	t.members[g] = m
	t.listed(m, true)
	return true
}

func (t *Table) admits(g ident.GroupID) bool {
	return !t.closed() && t.members[g] == nil && t.unloaded.row(g) == nil && t.stopped[g] == nil
}

// AddUnloaded adds one of the very many members that a start leaves on disk.
func (t *Table) AddUnloaded(g ident.GroupID, u *Unloaded) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.setUnloaded(g, u)
}

// Remove takes a member out of the memory, if it is there. u is what stays of it, nil if it is destroyed.
func (t *Table) Remove(g ident.GroupID, m Member, u *Unloaded) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.members[g] != m {
		return
	}
	delete(t.members, g)
	t.listed(m, false)
	if t.left++; t.left >= 1000 && t.left >= 4*len(t.members) { // a map never gets smaller
		smaller := make(map[ident.GroupID]Member, len(t.members))
		maps.Copy(smaller, t.members)
		t.members, t.left = smaller, 0
	}
	t.setUnloaded(g, u)
}

// ForgetOrigin makes the next load of a member read its stored spec.
func (t *Table) ForgetOrigin(g ident.GroupID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if u := t.unloaded.get(g); u != nil {
		u.Origin = nil
		t.setUnloaded(g, u)
	}
}

// setUnloaded replaces the record of a member, and keeps its stage. u is nil if the member is loaded. The caller holds
// t.mu.
func (t *Table) setUnloaded(g ident.GroupID, u *Unloaded) {
	stage := OnDisk
	if was := t.unloaded.row(g); was != nil {
		if t.unloaded.commonOf(was).Serves() {
			t.leaders--
		}
		stage = was.stage
		t.countTail(was.Tail, 0)
		t.moveDue(was, 0)
		t.unloaded.remove(was)
		delete(t.troubled, g)
	}
	if u == nil {
		return
	}
	row := t.unloaded.add(g, u)
	row.stage, row.Due = stage, 0
	t.moveDue(row, u.Due)
	t.countTail(0, u.Tail)
	if u.Common.Serves() {
		t.leaders++
	}
	if u.Common.TimerTrouble != nil {
		t.troubled[g] = struct{}{}
	}
}
