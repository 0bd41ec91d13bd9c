package residency

import "github.com/raftfleet/raftfleet/internal/base/ident"

// Hold gives the caller the disk of a member that is OnDisk and that admit accepts, and returns what stays of it, or else nil. Until Release, the member
// counts as Loading, so whoever needs it waits, and it is shown as Changing. admit runs while the table is locked.
func (t *Table) Hold(g ident.GroupID, admit func(*Unloaded) bool) *Unloaded {
	t.mu.Lock()
	defer t.mu.Unlock()
	u := t.unloaded.get(g)
	onDisk := u != nil && t.loading[g] == nil && !u.Common.Changing
	if !onDisk || t.closed() || !admit(u) {
		return nil
	}
	if t.appending[g] != nil || u.Open > 0 || (View{t}).HasDeferred(g) { // it has a write or a commit ahead of it
		return nil
	}
	held := *u
	held.Common = new(*u.Common)
	held.Common.Changing = true
	t.setUnloaded(g, &held)
	t.loading[g] = []Waiter{}
	return u
}

// Release ends a Hold, and replaces what stays of the member. If that is Changing, or somebody waits, it returns true. The caller then loads the
// member, as after Await.
func (t *Table) Release(g ident.GroupID, u *Unloaded) (load bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	u.Origin = t.unloaded.get(g).Origin // see ForgetOrigin
	t.setUnloaded(g, u)
	if u.Common.Changing || len(t.loading[g]) > 0 {
		return true
	}
	delete(t.loading, g)
	return false
}
