package grouptest

import (
	"errors"
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// askPast answers a query with group.AsOf as a fleet does, but refuses every time after the group's. The caller holds the lock.
func (g *Group) askPast(name string, query []byte, o *calloption.Options) ([]byte, error) {
	refuse := func(err error) ([]byte, error) {
		return nil, &group.CallError{Op: "query", Group: name, Outcome: group.Final, Err: err}
	}
	if err := typedef.CheckAsOf(typedef.Of(g.typ)); err != nil {
		return refuse(err)
	}
	at, policy := time.Unix(0, o.AsOf).UTC(), history.Policy{}
	if d := typedef.Of(g.typ); d != nil {
		policy, _ = d.History()
	}
	if r := g.live.Object.History(); r != nil {
		policy = r.Policy
	}
	switch {
	case policy.Keep == 0:
		return refuse(fmt.Errorf("type %q keeps no history: use KeepHistory: %w", g.typ.TypeName(), group.ErrNoHistory))
	case at.After(g.now):
		return refuse(fmt.Errorf("%s is in the future: %w", history.Format(o.AsOf), group.ErrNoHistory))
	}
	if !g.ended() {
		vacant, used := g.vacant, g.used
		g.propose(g.requestItem(new(protocol.HistoryRequest(protocol.HistorySettle, history.Rewind{To: o.AsOf}))))
		g.vacant, g.used = vacant, used
		if result, err := g.ask("query", name, typedef.AsOf(query, o.AsOf)); !errors.Is(err, history.ErrAbsent) {
			return result, err
		}
	}
	switch {
	case g.now.Sub(at) > policy.Keep:
		return refuse(fmt.Errorf("%s has left the window: %w", history.Format(o.AsOf), group.ErrNoHistory))
	case o.OnDemand == nil:
		return refuse(fmt.Errorf("it did not exist at %s: %w", history.Format(o.AsOf), group.ErrNoGroup))
	}
	result, err := program.QueryNew(g.typ, name, at, query)
	return queryAnswer("query", name, result, err)
}
