package engine

import (
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/ident"
	"github.com/raftfleet/raftfleet/internal/rsm"
	"github.com/raftfleet/raftfleet/internal/watch"
)

// Watch calls done when the answer to a query differs from the known one, or after watch.PollTime. Without a known answer, done
// gets a linearizable one at once. Answers never come from a state before known.Index. This node's member must lead. When it
// no longer does, done gets the error that says so.
//
// done is called exactly once, from any goroutine, and must not block.
func (h *Host) Watch(g ident.GroupID, query []byte, known watch.Known, done func(watch.Answer, error)) {
	if known.Index == 0 {
		h.Grant(g, func(grant ReadGrant, err error) {
			if err != nil {
				done(watch.Answer{}, err)
				return
			}
			grant.member.startPoll(query, watch.Known{Index: grant.Index}, done)
		})
		return
	}
	refuse := func(err error) { done(watch.Answer{}, err) }
	again := func() { h.Watch(g, query, known, done) }
	m, err := h.leading(g)
	if err == nil && !m.loop.call(func() {
		if m.unloaded.Load() {
			again()
			return
		}
		m.startPoll(query, known, done)
	}) {
		err = ErrStopped
	}
	if err != nil {
		h.afterLoad(g, len(query)+rsm.ItemOverhead, err, again, refuse)
	}
}

// startPoll runs on the event loop, which also ends the polls when the member no longer leads. So no poll is forgotten.
func (m *member) startPoll(query []byte, known watch.Known, done func(watch.Answer, error)) {
	switch {
	case !m.running():
		done(watch.Answer{}, m.endedError())
		return
	case m.core.Role() != consensus.Leader:
		done(watch.Answer{}, m.notLeader())
		return
	case m.pollsEnded(query, known, done):
		return
	}
	m.noteUse()
	t := m.applyState.watched.Load()
	if t == nil { // few groups are watched
		t = watch.New(watch.Config{Name: m.spec.Name, Exec: m.host.exec, Memory: m.host.watchedBytes, Go: m.host.background, Query: m.queryWatched})
		m.applyState.watched.Store(t)
	}
	t.Poll(query, known, func(a watch.Answer, err error) {
		if err != errLifeEnded {
			done(a, err)
		} else if !m.loop.call(func() { m.host.Watch(m.spec.Group, query, known, done) }) {
			done(a, ErrStopped)
		}
	})
}

// isWatched reports whether any query is watched through this member.
func (m *member) isWatched() bool { return m.applyState.watched.Load().InUse() }

// failPolls ends all polls with an error. It runs on the event loop.
func (m *member) failPolls(err error) { m.applyState.watched.Load().Fail(err) }

// queryWatched is the watch.Config.Query of a member. While a hook runs between two commands of an entry, the state has no index. The query is
// computed again when the entry is applied.
func (m *member) queryWatched(query string, index uint64) (r watch.Result, err error) {
	a := &m.applyState
	a.machineMu.RLock()
	if a.state.Ready() && (a.state.Index == index || !a.state.BetweenEntries()) {
		a.machineMu.RUnlock()
		return r, nil
	}
	began := m.host.exec.Monotonic()
	result, _, err := m.queryLocked([]byte(query))
	r.Index = a.state.Index
	if a.sealed.Load() != 0 {
		r.Closed = a.state.SealedError()
	} else if gone := a.state.Gone(m.readableRules()); gone != nil {
		if a.machineMu.RUnlock(); gone == ErrDormant {
			gone = errLifeEnded
		}
		return r, gone
	}
	r.Took = time.Duration(m.host.exec.Monotonic() - began)
	a.machineMu.RUnlock()
	r.Body, err = EncodeQueryResult(result, handOverFor(err))
	return r, err
}
