package fleet

import (
	"context"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/routing/admission"
	"github.com/raftfleet/raftfleet/internal/transport/callstream"
)

// The calls of package client that the node must admit and count itself. Package adminapi does the rest.

func (n adminNode) Beat() callstream.Answer {
	self := n.peers.Gossip.Self()
	return callstream.Answer{Count: n.router.Count(), Beat: &callstream.Beat{
		Node: n.id, Fleet: self.Fleet, Zone: self.Zone, Ready: n.Ready() == nil, KeySlots: n.router.Versions.FleetHas(feature.KeySlots),
	}}
}

// Transact is Command for a transaction that must begin within the time of one attempt, see callstream.DecisionTime.
func (n adminNode) Transact(ctx context.Context, q *callstream.Request) ([]byte, error) {
	began := n.exec.Now()
	place, err := n.admit(ctx, began, "command", q.Name, nil, &n.metrics.Command)
	if err != nil {
		return nil, err
	}
	result, err := n.transact(ctx, began, n.poster.Within(q.Timeout), q.Name, q.Body, &q.Options)
	if took := n.leave(&place, began, err); !q.Options.Holds {
		n.metrics.Command.Observe(took, err)
	}
	return result, err
}

func (n adminNode) OpenSession(ctx context.Context, q *callstream.Request) (session callstream.Session, count uint64, err error) {
	began := n.exec.Now()
	if session, count, err = n.router.OpenSession(ctx, q); err != nil {
		n.outcomes.Count(q.Name, began, err)
	}
	return session, count, err
}

func (n adminNode) SessionCommand(
	ctx context.Context, q *callstream.Request,
) (result []byte, renew callstream.Renewal, err error) {
	began := n.exec.Now()
	var place admission.Slot
	var repeats []group.CallOption
	if q.Proposed {
		repeats = []group.CallOption{group.WithCommandID(q.CommandID())}
	}
	if place, err = n.admit(ctx, began, "command", q.Name, repeats, &n.metrics.Command); err == nil {
		result, renew, err = n.router.SessionCommand(ctx, began, q)
		n.metrics.Command.Observe(n.leave(&place, began, err), err)
		if !renew.Needed { // else the client sends it again at once
			n.outcomes.Count(q.Name, began, err)
			n.countCaller(q.Name, &q.Options, err)
		}
	}
	return result, renew, err
}
