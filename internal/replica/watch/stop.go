package watch

import (
	"context"
	"slices"
)

// A queryRun is the context of one run of a watched query. A query that reads rows calls Err for each of them. Done is never closed.
type queryRun struct {
	context.Context
	table   *Table
	watched *watchedQuery
	stopped error // guarded by Table.mu
}

// Err returns an error from the first time on at which all polls of the query belong to watchers that have left.
func (r *queryRun) Err() error {
	r.table.mu.Lock()
	defer r.table.mu.Unlock()
	if r.stopped != nil {
		return r.stopped
	}
	for _, p := range r.watched.polls {
		if r.stopped = p.left(); r.stopped == nil {
			break
		}
	}
	return r.stopped
}

// afterStop ends the polls of the watchers that have left. If another has come since, the query runs again. The caller holds t.mu.
func (t *Table) afterStop(w *watchedQuery) {
	w.polls = slices.DeleteFunc(w.polls, func(p *poll) bool {
		err := p.left()
		if err != nil {
			p.done(Answer{}, err)
		}
		return err != nil
	})
	if len(w.polls) > 0 {
		t.due = append(t.due, w)
		return
	}
	t.keep(func(other *watchedQuery) bool { return other != w })
}
