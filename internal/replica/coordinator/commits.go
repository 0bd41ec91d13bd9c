package coordinator

import (
	"context"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/transaction"
)

// An OpenCommit is a transaction that may be committed, or have an outcome for a key, and whose participant may not know that.
type OpenCommit struct {
	transaction.Participant // only its Name is set if only the coordinator knows the decision
	id                      protocol.ID
	coordinator             string
}

// OpenCommits returns those in the state of a member: its locks, and its decisions if it leads. It is called like the function of Read.
func (c *Courier) OpenCommits(g ident.GroupID, s *rsm.State) (open []OpenCommit) {
	for l := range transaction.AllPrepared(&s.Ledger) {
		open = append(open, OpenCommit{transaction.Participant{Name: s.Name}, l.ID, l.Coordinator})
	}
	c.mu.Lock()
	a := c.agents[g]
	c.mu.Unlock()
	if a == nil {
		return open
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	done := func(id protocol.ID, other string) bool {
		e := a.errands[errandKey{id, other}]
		return e != nil && e.done
	}
	for id := range transaction.Decisions(&s.Ledger) {
		if done(id, s.Name) { // see lookAtDecision
			continue
		}
		for _, to := range transaction.Participants(&s.Ledger, id) {
			if to.MustHear() && !done(id, to.Name) {
				open = append(open, OpenCommit{to, id, s.Name})
			}
		}
	}
	return open
}

// Finish returns nil if the participant has applied the transaction, or if that was not committed before the call. It never aborts one, so a member
// with an old state may call it.
func (o OpenCommit) Finish(ctx context.Context, p Poster) error {
	if !o.MustHear() {
		inquiry := protocol.Inquire{Transaction: o.id, Participant: o.Name}
		a, err := post(ctx, p, Address{Name: o.coordinator}, inquiry.Request())
		o.Token, o.Outcome = a.Number, a.Body
		if err != nil || a.Status == protocol.StatusPending || !o.MustHear() {
			return unlessGone(err)
		}
	}
	return Resolve(ctx, p, o.id, o.Participant)
}
