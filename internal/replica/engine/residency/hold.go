package residency

import "github.com/raftfleet/raftfleet/internal/base/ident"

// Hold gives the caller the disk of a member that is OnDisk and that admit accepts, and returns what stays of it, or
// else nil. Until Release, whoever needs the member waits, and it is shown as Changing. admit runs while the table is
// locked.
func (t *Table) Hold(g ident.GroupID, admit func(*Unloaded) bool) *Unloaded {
	t.mu.Lock()
	defer t.mu.Unlock()
	u := t.unloaded.get(g)
	settled := u != nil && t.unloaded.row(g).stage == OnDisk && !u.Common.Changing && u.Open == 0 && u.Work == NoWork
	if !settled || t.closed() || !admit(u) {
		return nil
	}
	t.unloaded.row(g).become(Held)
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
	return t.handOn(t.unloaded.row(g), u.Common.Changing)
}
