package replay

import (
	"maps"

	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/messages"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/transaction"
)

// summarize shows what the engine reads after each entry. Summary.EndsAt depends on the order of a map until the state is restored.
func (g *replicaSet) summarize() {
	s, sum := g.leader, g.leader.Summary()
	g.logf("    time %d, version %d, sealed %d, holder %.4x, reads wait %t, errands %t %t, dormant %t, life %d, unreported %d", s.Time, s.Rules,
		s.Sealed, sum.Holder, sum.ReadsWait, sum.Errands, sum.Urgent, sum.Dormant, sum.Life, s.Unreported())
	g.logf("    frozen %t, reviving %t, inherited %t, can end %t, cut %d, bytes %d, due %d, upkeep %d, trim %d, pristine %t", sum.Frozen, s.Reviving(),
		sum.Inherited, sum.EndsAt != 0, sum.Cut, sum.Bytes, s.NextDue(), s.UpkeepDue(), s.Past().TrimDue(), s.Pristine())
}

func (g *replicaSet) query() {
	s := pick(g.world, g.leader, g.follower)
	g.logf("  gone: %s", showError(s.Gone(int(g.version))))
	g.queryAt(s, 0)
	g.queryAt(s, g.pastTime())
}

// queryAt reads the present if the time is 0.
func (g *replicaSet) queryAt(s *rsm.State, at int64) {
	n := g.below(9)
	if n == 2 && !s.IsObject() { // nothing recovers from the panic of a state machine
		n++
	}
	var used tables.Usage
	result, err := s.QueryMetered(typedef.ReadQuery(typedef.AsOf(encode(client.read, n), at)), int(g.version), &used)
	encoded, passed := protocol.EncodeQueryResult(result, err)
	g.logf("  query %d at %d: %s %s, sent as %s %t, rows %d", n, at, show(result), showError(err), show(encoded), passed == nil, used.Read)
}

// inspect shows the snapshots of both replicas, and what diagnostics read.
func (g *replicaSet) inspect() {
	for _, s := range []*rsm.State{g.leader, g.follower} {
		g.snapshot(s)
		g.logf("  checksums %s %d, stored %v, counts %v, unrunnable %q", show(s.ChecksumHead()), s.Object.StoredSum(), s.Stored(), s.Ledger.Counts(), s.Unrunnable())
	}
	s := g.leader
	s.CheckAllKeys()
	_, misfit := s.Object.KeyStatus()
	unknown, missing := s.UnknownFields()
	g.logf("  misfit %t, drift %t, fields %q %q, blank %t, tables %d, behind %t, key fields %t", misfit != nil, s.Object.Drift() != nil, unknown, missing,
		s.Object.Blank(), len(s.Tables()), s.TablesBehind(g.members), s.ProveKeyFields("rows"))
	g.logf("  successors %x, received %x", transaction.Successors(&s.Ledger), maps.Collect(messages.Received(&s.Ledger)))
	s.Object.Forget()
}
