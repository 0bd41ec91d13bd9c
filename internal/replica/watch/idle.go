package watch

import "context"

// A table whose queries all have their answers needs no state until the next entry. So it can outlast its member, and
// pass to the one that is loaded in its place.

// IsIdle reports whether no query is waiting to be computed.
func (t *Table) IsIdle() bool {
	if t == nil {
		return true
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return !t.running && !t.applied
}

// SetQuery replaces Config.Query of a table that IsIdle. While that is nil, only Renew may add polls.
func (t *Table) SetQuery(query func(ctx context.Context, query string, index uint64) (Result, error)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.config.Query = query
}

// Renew is Poll for a watcher that has had an answer before. It returns false, and does nothing, if the query would
// have to be computed.
func (t *Table) Renew(query []byte, known Known, left func() error, done func(Answer, error)) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	w := t.byQuery[string(query)]
	if w == nil || w.newest.index == 0 || known.Sum == [16]byte{} {
		return false
	}
	t.add(w, &poll{known: known, left: left, done: done})
	return true
}
