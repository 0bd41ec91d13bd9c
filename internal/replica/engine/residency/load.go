package residency

import (
	"maps"
	"slices"
	"sync/atomic"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/watchdog"
)

// A Waiter waits until a member is loaded.
type Waiter struct {
	Serve bool // it needs a leader
	Folds bool // it only wants a snapshot of the member's tail, and that needs no election
	Bytes int  // of its command or message
	Then  func(error)
	// Messages have waited for the record. The member must get them before anything else happens to it.
	Messages []Message
}

// Found is a member as a Waiter has found it.
type Found struct {
	Stage        Stage
	Member       Member        // if it is InMemory
	Stays        *Unloaded     // in the later stages
	Call         watchdog.Call // if it is Stuck
	Stopped      *Stopped      // may be set if it is Absent
	WaitingBytes int           // of all Waiters
}

// Await lets w wait for a member, unless that is InMemory or admit returns an error. admit runs while the table is locked, and must refuse
// one that is Absent or Stuck. If begin is true, the caller loads the member, and then calls Loaded or LoadFailed.
func (t *Table) Await(g ident.GroupID, w Waiter, admit func(Found) error) (f Found, begin bool, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	f.WaitingBytes = t.waitingBytes
	row := t.unloaded.row(g)
	switch f.Member = t.members[g]; {
	case f.Member != nil:
		f.Stage = InMemory
	case row == nil:
		f.Stopped = t.stopped[g]
	default:
		f.Stage, f.Stays = row.stage, new(t.unloaded.member(row))
	}
	if f.Stage == Stuck {
		f.Call = t.stuck[g].call
	}
	if err = admit(f); err != nil || f.Stage == InMemory {
		return f, false, err
	}
	if messages := t.takeDelayed(g); messages != nil {
		t.loading[g] = append(t.loading[g], Waiter{Messages: messages, Then: func(error) {}})
	}
	t.loading[g] = append(t.loading[g], w)
	t.waitingBytes += w.Bytes
	if begin = f.Stage == OnDisk || f.Stage == Writing; begin {
		t.overtakeWrite(row, f.Stays)
		row.become(Loading)
	}
	return f, begin, nil
}

// Called reports whether a call waits for a member.
func (t *Table) Called(g ident.GroupID) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return slices.ContainsFunc(t.loading[g], func(w Waiter) bool { return w.Serve })
}

// Loading returns the groups whose members are Loading or Stuck, ascending.
func (t *Table) Loading() []ident.GroupID {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return slices.Sorted(maps.Keys(t.loading))
}

// Loaded puts a member in the place of what stayed of it, and returns that. The caller answers the Waiters, as after the next two.
func (t *Table) Loaded(g ident.GroupID, m Member) (*Unloaded, []Waiter) {
	t.mu.Lock()
	defer t.mu.Unlock()
	row := t.unloaded.row(g)
	row.become(InMemory)
	u := new(t.unloaded.member(row))
	delete(t.stuck, g)
	t.setUnloaded(g, nil)
	t.members[g] = m
	t.listed(m, true)
	return u, t.endWaiting(g)
}

// LoadFailed leaves a member OnDisk. It no longer leads or Follows.
func (t *Table) LoadFailed(g ident.GroupID) []Waiter {
	t.mu.Lock()
	defer t.mu.Unlock()
	if u := t.unloaded.get(g); u != nil {
		u.Common = new(*u.Common)
		if u.Common.Follows = false; u.Common.Leads() {
			u.Common.Leader, u.Common.LeaderNode = 0, 0
		}
		t.setUnloaded(g, u)
	}
	if row := t.unloaded.row(g); row != nil && (row.stage == Loading || row.stage == Stuck) { // else the node closes
		row.become(OnDisk)
		delete(t.stuck, g)
	}
	return t.endWaiting(g)
}

// LoadStuck makes a member Stuck, until resume or Abandon is called. It does nothing if the load has ended.
func (t *Table) LoadStuck(g ident.GroupID, l *Load, c watchdog.Call) (waiters []Waiter, resume func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	row := t.unloaded.row(g)
	if l.ended.Load() || row == nil || row.stage != Loading {
		return nil, nil
	}
	row.become(Stuck)
	waiters = t.endWaiting(g)
	t.loading[g], t.stuck[g], l.call = []Waiter{}, l, c
	return waiters, func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		if t.stuck[g] == l {
			delete(t.stuck, g)
			t.unloaded.row(g).become(Loading)
		}
	}
}

// Abandon ends a load that is Stuck. Unless it returns nil, the caller takes its place.
func (t *Table) Abandon(g ident.GroupID) (*Unloaded, watchdog.Call) {
	t.mu.Lock()
	defer t.mu.Unlock()
	l := t.stuck[g]
	if l == nil || !l.End() {
		return nil, watchdog.Call{}
	}
	delete(t.stuck, g)
	t.unloaded.row(g).become(Loading)
	return t.unloaded.get(g), l.call
}

// A Load is one attempt to load a member.
type Load struct {
	call  watchdog.Call // that is stuck
	ended atomic.Bool
}

// End returns false if the load was abandoned.
func (l *Load) End() bool { return !l.ended.Swap(true) }

func (t *Table) endWaiting(g ident.GroupID) []Waiter {
	waiters := t.loading[g]
	delete(t.loading, g)
	for _, w := range waiters {
		t.waitingBytes -= w.Bytes
	}
	return waiters
}
