package engine

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync/atomic"
	"time"
	"weak"

	"github.com/raftfleet/raftfleet/internal/ident"
	"github.com/raftfleet/raftfleet/internal/rsm"
	"github.com/raftfleet/raftfleet/internal/running"
	"github.com/raftfleet/raftfleet/internal/watch"
)

// A group that lingers, see rsm.State.Life, looks to hooks and watchers like any other that has ended.

// LifeOver is the life of a group that has ended for good.
const LifeOver = math.MaxUint64

// lastStateTime is how long watchers can get the last state of a group that lingers: as long as the members of other ended groups stay.
const lastStateTime = time.Minute

// maxFormerLives is of how many ends of one group watchers can get the last state.
const maxFormerLives = 16

// KnowsLives reports whether all nodes know groups that the catalog wakes.
func (h *Host) KnowsLives() bool {
	c := h.catalog()
	if c == nil {
		return !h.knowsOlderNode(rsm.AnswerRules)
	}
	return c.applyState.rules.Load() >= rsm.AnswerRules
}

// Life returns the life of a group that is led here. It is 0 while the group is closed, as during a restore.
func (h *Host) Life(ctx context.Context, g ident.GroupID) (uint64, error) {
	if info, here := h.Info(g); here && info.Ended() {
		return LifeOver, nil
	} else if here && info.Sealed != 0 {
		return 0, nil
	}
	if _, err := h.Committed(ctx, g); err != nil {
		return 0, err
	}
	m, err := h.loaded(ctx, g)
	if err != nil {
		return 0, err
	}
	if m.lockBriefly() == nil { // the caller that has ended it may have its answer before the entry is published
		defer m.applyState.machineMu.RUnlock()
	}
	if m.applyState.sealed.Load() == rsm.EndedSeal {
		return LifeOver, nil
	}
	return m.applyState.ledgerInfo().Life, nil
}

// errLifeEnded makes the leader repeat a poll, see pollsEnded. If the watcher's node had to ask again, the name might lead to another group by then.
var errLifeEnded = errors.New("the group has just ended")

// formerLife is what watchers need of a life that has ended.
type formerLife struct {
	index uint64                    // of the entry that ended it
	last  atomic.Pointer[rsm.State] // nil after lastStateTime
}

// formerLives returns the lives that have ended last, the oldest first.
func (a *applyState) formerLives() []*formerLife {
	if lives := a.former.Load(); lives != nil {
		return *lives
	}
	return nil
}

// endLife runs on the apply worker. The polls that wait are repeated, and then answered by tellLast.
func (m *member) endLife(last *rsm.State) {
	a := &m.applyState
	former := &formerLife{index: last.Index}
	former.last.Store(last)
	lives := a.formerLives()
	lives = append(slices.Clone(lives[max(0, len(lives)+1-maxFormerLives):]), former)
	a.former.Store(&lives)
	a.watched.Load().Fail(errLifeEnded)
	kept := weak.Make(former) // the member may be unloaded earlier
	m.host.exec.AfterFunc(lastStateTime, func() {
		if former := kept.Value(); former != nil {
			former.last.Store(nil)
		}
	})
}

// pollsEnded answers a poll if it belongs to a life that has ended. It runs on the event loop.
func (m *member) pollsEnded(query []byte, known watch.Known, done func(watch.Answer, error)) bool {
	a := &m.applyState
	if m.readableRules() < rsm.AnswerRules {
		return false // the watcher's node may not know that a group begins again
	}
	dormant := a.ledgerInfo().Dormant // before the lives, which change first
	lives := a.formerLives()
	own := slices.IndexFunc(lives, func(l *formerLife) bool { return known.Index <= l.index })
	watched := own >= 0 && known.Sum != [16]byte{}
	var last *rsm.State
	if watched {
		last = lives[own].last.Load()
	}
	switch {
	case last != nil:
		m.host.background(func(context.Context) { done(m.tellLast(last, query, known)) })
	case watched, dormant:
		done(watch.Answer{}, ErrDormant)
	default:
		return false
	}
	return true
}

// tellLast answers a poll from the last state of a life, unless the watcher has that answer.
func (m *member) tellLast(last *rsm.State, query []byte, known watch.Known) (a watch.Answer, err error) {
	var result []byte
	m.host.calls.Run(m.spec.Group, m.spec.Name, &m.applyState.slowQueries, func(slot *running.Slot) {
		slot.Set(running.Query, last.Operation(query), 0)
		result, err = m.host.answerQuery(m.spec.Name, func(q []byte) ([]byte, error) { return last.Query(q, m.readableRules()) }, query)
	})
	if a.Body, err = EncodeQueryResult(result, err); err == nil && watch.SumOf(a.Body) == known.Sum {
		return watch.Answer{}, ErrDormant
	}
	a.Index = last.Index
	return a, err
}

// adoptLife stops the hook WhileLeading of the life that has ended, and starts it for the next one. It runs on the event loop.
func (m *member) adoptLife() {
	m.stopLeading()
	if term := m.leading.Load(); term != 0 && m.running() && m.worksWhileLeading() {
		m.startLeading(term)
	}
}

func (m *member) worksWhileLeading() bool {
	a := &m.applyState
	return m.hooks != nil && m.hooks.WhileLeading != nil && a.sealed.Load() != rsm.EndedSeal && !a.ledgerInfo().Dormant
}
