package engine

import (
	"errors"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/replica/engine/reads"
	"github.com/raftfleet/raftfleet/internal/replica/watch"
	"github.com/raftfleet/raftfleet/internal/state/rsm/logentry"
)

// Watch calls done when the answer to a query differs from the known one, or after watch.PollTime. Without a known answer, done
// gets a linearizable one at once. Answers never come from a state before known.Index. This node's member must lead. When it
// no longer does, done gets the error that says so.
//
// left is as for watch.Table.Poll. done is called exactly once, from any goroutine, and must not block.
func (h *Calls) Watch(g ident.GroupID, query []byte, known watch.Known, left func() error, done func(watch.Answer, error)) {
	if known.Index == 0 {
		h.grant(g, reads.ForWatch, func(grant ReadGrant, err error) {
			if err != nil {
				done(watch.Answer{}, err)
				return
			}
			grantor(grant).startPoll(query, watch.Known{Index: grant.Index}, left, done)
		})
		return
	}
	refuse := func(err error) { done(watch.Answer{}, err) }
	again := func() { h.Watch(g, query, known, left, done) }
	m, err := h.leading(g)
	if err == nil && !m.loop.call(func() {
		if m.applier.Unloaded() {
			again()
			return
		}
		m.startPoll(query, known, left, done)
	}) {
		err = ErrStopped
	}
	if err == nil {
		return
	}
	load := func() { h.loader.afterLoad(g, len(query)+logentry.ItemOverhead, err, again, refuse) }
	if l := h.loopOf(g); !errors.Is(err, applier.ErrUnloaded) || !l.call(func() {
		t := l.watches.tableOf(l.host, g)
		if t == nil || !t.Renew(query, known, left, h.acrossLives(g, query, known, left, done)) {
			load()
		}
	}) {
		load()
	}
}

// startPoll runs on the event loop, which also ends the polls when the member no longer leads. So no poll is forgotten.
func (m *member) startPoll(query []byte, known watch.Known, left func() error, done func(watch.Answer, error)) {
	switch {
	case !m.running():
		done(watch.Answer{}, m.applier.Ended())
		return
	case m.core.Role() != consensus.Leader:
		done(watch.Answer{}, m.notLeader())
		return
	case m.applier.Queries.PollsEnded(query, known, done):
		return
	}
	m.upkeep.noteUse(m)
	m.applier.Queries.Poll(query, known, left, m.host.Calls.acrossLives(m.spec.Group, query, known, left, done))
}

// acrossLives wraps done so that a poll is repeated if its object ends. The poll may outlast the loaded member, so the
// result must not refer to that.
func (h *Calls) acrossLives(
	g ident.GroupID, query []byte, known watch.Known, left func() error, done func(watch.Answer, error),
) func(watch.Answer, error) {
	return func(a watch.Answer, err error) {
		if err != applier.ErrLifeEnded {
			done(a, err)
		} else if !h.loopOf(g).call(func() { h.Watch(g, query, known, left, done) }) {
			done(a, ErrStopped)
		}
	}
}
