package engine

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/replica/engine/handover"
	"github.com/raftfleet/raftfleet/internal/replica/engine/queue"
)

// advisor returns what finds other voters for the calls that this node's build cannot serve. Any goroutine may call it.
func (m *member) advisor() handover.Advisor {
	return handover.Advisor{
		Group: m.builds(), Term: m.published().Term, Past: &m.handover, Host: &m.host.Health, Exec: m.host.exec,
	}
}

// handOver follows an offer, if the member still leads. It runs on the event loop.
func (m *member) handOver(o *handover.Offer) {
	if m.running() && m.fenced == 0 && m.handover.Follow(o, m.core, m.host.exec.Monotonic()) {
		m.loop.touch(m)
	}
}

func errHandingOver(name string) error {
	return fmt.Errorf("group %q: the build of its leader cannot serve this call, and another one may: %w", name, applier.ErrTransferring)
}

// passRewindOn hands the group to the next voter if this build cannot do a step of a rewind. It runs on the apply worker.
func (e *evaluation) passRewindOn(failure error) {
	m := e.member
	offers := m.advisor().OffersForRewind(failure)
	if offers == nil {
		return
	}
	m.whileRunning(func() {
		for o := range offers { // a voter may be unable to take over
			if m.core.TransferTarget() != 0 {
				return
			}
			m.handOver(o)
		}
	})
}

// passOn drops an evaluation, and refuses those of its proposals that another leader may serve. The others are evaluated again.
func (q *proposer) passOn(m *member, offers map[int]*handover.Offer) {
	m.handOver(offers[slices.Min(slices.Collect(maps.Keys(offers)))])
	q.Refuse(func(i int, _ *queue.Proposal) error {
		if offers[i] == nil {
			return nil
		}
		return errHandingOver(m.spec.Name)
	})
}

// elsewhereError is the error of a query that the build of another voter may answer.
type elsewhereError struct {
	error
	member *member
	offer  *handover.Offer
}

func (e *elsewhereError) Unwrap() error { return e.error }

// AnsweredElsewhere reports whether a query has failed because of this node's build, so that it is worth asking the leader.
func AnsweredElsewhere(err error) bool {
	_, is := errors.AsType[*elsewhereError](err)
	return is
}

// handOverFor takes the error of a query that was asked at the leader. It hands the group over if that may help.
func handOverFor(err error) error {
	e, is := errors.AsType[*elsewhereError](err)
	if !is {
		return err
	}
	e.member.whileRunning(func() { e.member.handOver(e.offer) })
	return errHandingOver(e.member.spec.Name)
}
