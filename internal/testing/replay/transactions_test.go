package replay

import (
	"cmp"
	"slices"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/transaction"
)

// newTransaction returns a caller's request with at least one step for each of the groups.
func (w *world) newTransaction(kind protocol.RequestKind, groups ...*replicaSet) protocol.Request {
	var steps typedef.Steps
	for _, g := range append(groups, groups[:w.below(2)]...) {
		step := typedef.Step{Group: g.name, Type: typeName, Body: encode(client.run, script{[]action{{Verb: putRow, N: w.below(9)}, {N: 1}}})}
		if w.oneIn(5) {
			step.Query, step.Body = true, encode(client.read, w.below(9))
		} else if w.oneIn(2) {
			step.Body = w.newCommand()
		} else if w.oneIn(30) {
			step.Type = "other"
		}
		steps = append(steps, step)
	}
	r, _ := protocol.Keyed(kind, w.newKey(), typedef.StepsFormat.Append(nil, steps))
	r.Name = pick(w, "", "bob")
	return r
}

// transact begins a transaction that this group coordinates.
func (g *replicaSet) transact() {
	groups := slices.DeleteFunc(slices.Clone(g.groups), func(o *replicaSet) bool { return o.name < g.name || o != g && g.oneIn(5) })
	g.request(g.newTransaction(protocol.RequestBegin, groups...), func(a protocol.Answer, _ error) {
		if a.Status == protocol.StatusPending && !g.oneIn(4) {
			g.request(protocol.Request{Kind: protocol.RequestCollect, ID: protocol.ID(a.Body)}, nil)
		}
	})
}

// coordinate prepares the participants of the group's own lock, and then decides or falls back.
func (g *replicaSet) coordinate(l transaction.Lock) {
	steps, _ := typedef.StepsFormat.Decode(l.Steps)
	d := transaction.Decision{Attempt: l.Attempt, Outcome: typedef.Outcome{Results: l.Results}}
	if g.oneIn(4) {
		d.Forget = slices.Collect(transaction.Decisions(&g.leader.Ledger))
	}
	if g.oneIn(10) {
		d.Outcome = transaction.Failure(0, group.ErrAborted)
	}
	others := steps.Groups()[1:]
	for _, name := range others {
		if l.Conflict != "" && name > l.Conflict {
			g.named(name).request(protocol.Request{Kind: protocol.RequestRelease, ID: l.ID, Number: uint64(protocol.Parallel)}, nil)
		}
	}
	g.prepare(l.ID, steps, others, d)
}

// prepare adds the votes of the groups to a decision, one after another, and then proposes it.
func (g *replicaSet) prepare(id protocol.ID, steps typedef.Steps, names []string, d transaction.Decision) {
	if d.Outcome.Failed {
		for i := range d.Participants {
			d.Participants[i].Token = 0
		}
	}
	if len(names) == 0 || d.Outcome.Failed {
		g.request(d.Request(id), nil)
		return
	}
	own, _ := steps.Of(names[0])
	parallel := d.Attempt == protocol.Parallel
	r := protocol.Request{Kind: protocol.RequestPrepare, ID: id, Name: g.name, Number: uint64(d.Attempt), Brief: parallel, Body: typedef.StepsFormat.Append(nil, own)}
	g.named(names[0]).request(r, func(a protocol.Answer, err error) {
		if parallel && (a.Status == protocol.StatusBusy || g.oneIn(5)) {
			g.request(protocol.Request{Kind: protocol.RequestFallBack, ID: id, Name: pick(g.world, names[0], steps.Groups()[1])}, nil)
			return
		}
		vote, unreadable := typedef.OutcomeFormat.Decode(a.Body)
		if err = cmp.Or(err, unreadable); err != nil {
			vote = transaction.Failure(0, err)
		}
		if !vote.Failed {
			vote.Results, vote.Time = slices.Concat(d.Outcome.Results, vote.Results), max(d.Outcome.Time, vote.Time)
		}
		d.Outcome, d.Participants = vote, append(d.Participants, transaction.Participant{Name: names[0], Token: a.Number})
		g.prepare(id, steps, names[1:], d)
	})
}

// announce tells the participants a decision, and forgets it when all have heard it.
func (g *replicaSet) announce(id protocol.ID) {
	all := transaction.Participants(&g.leader.Ledger, id)
	left := len(all)
	for _, p := range all {
		g.named(p.Name).request(p.Resolve(id), func(protocol.Answer, error) {
			if left--; left == 0 {
				g.chore(protocol.Request{Kind: protocol.ChoreForget, ID: id}, nil)
			}
		})
	}
}

// inquire asks the coordinator about a participant's lock.
func (g *replicaSet) inquire(l transaction.Lock) {
	g.named(l.Coordinator).request(protocol.Request{Kind: protocol.RequestInquire, ID: l.ID, Name: g.name}, func(a protocol.Answer, err error) {
		if err != nil || a.Status == protocol.StatusDone {
			g.request(transaction.Participant{Token: a.Number, Outcome: a.Body}.Resolve(l.ID), nil)
		}
	})
}

// transactDirectly coordinates a direct transaction with another group.
func (g *replicaSet) transactDirectly() {
	other := g.anyGroup()
	if other == g {
		return
	}
	r, id := g.newTransaction(protocol.RequestDirect, g, other), protocol.DirectID(g.random.Uint64())
	r.Reply, r.Type = other.name, typeName
	other.request(r.Prepare(id, g.name), func(vote protocol.Answer, err error) {
		if err != nil || vote.Status != protocol.StatusDone {
			g.request(protocol.Decline(protocol.StatusDeclined), nil)
			return
		}
		forget := slices.Collect(transaction.Decisions(&g.leader.Ledger))
		g.request(r.Voted(id, vote, forget[:g.below(len(forget)+1)]), nil)
	})
}
