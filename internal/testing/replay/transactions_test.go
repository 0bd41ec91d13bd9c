package replay

import (
	"cmp"
	"slices"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
)

// newTransaction returns a caller's request with at least one step for each of the groups.
func (w *world) newTransaction(kind rsm.RequestKind, groups ...*replicaSet) rsm.Request {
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
	r, _ := rsm.Keyed(kind, w.newKey(), typedef.StepsFormat.Append(nil, steps))
	r.Name = pick(w, "", "bob")
	return r
}

// transact begins a transaction that this group coordinates.
func (g *replicaSet) transact() {
	groups := slices.DeleteFunc(slices.Clone(g.groups), func(o *replicaSet) bool { return o.name < g.name || o != g && g.oneIn(5) })
	g.request(g.newTransaction(rsm.RequestBegin, groups...), func(a rsm.Answer, _ error) {
		if a.Status == rsm.StatusPending && !g.oneIn(4) {
			g.request(rsm.Request{Kind: rsm.RequestCollect, ID: rsm.ID(a.Body)}, nil)
		}
	})
}

// coordinate prepares the participants of the group's own lock, and then decides or falls back.
func (g *replicaSet) coordinate(l rsm.Lock) {
	steps, _ := typedef.StepsFormat.Decode(l.Steps)
	d := rsm.Decision{Attempt: l.Attempt, Outcome: typedef.Outcome{Results: l.Results}}
	if g.oneIn(4) {
		d.Forget = slices.Collect(g.leader.Ledger.Decisions())
	}
	if g.oneIn(10) {
		d.Outcome = rsm.Failure(0, group.ErrAborted)
	}
	others := steps.Groups()[1:]
	for _, name := range others {
		if l.Conflict != "" && name > l.Conflict {
			g.named(name).request(rsm.Request{Kind: rsm.RequestRelease, ID: l.ID, Number: uint64(rsm.Parallel)}, nil)
		}
	}
	g.prepare(l.ID, steps, others, d)
}

// prepare adds the votes of the groups to a decision, one after another, and then proposes it.
func (g *replicaSet) prepare(id rsm.ID, steps typedef.Steps, names []string, d rsm.Decision) {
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
	parallel := d.Attempt == rsm.Parallel
	r := rsm.Request{Kind: rsm.RequestPrepare, ID: id, Name: g.name, Number: uint64(d.Attempt), Brief: parallel, Body: typedef.StepsFormat.Append(nil, own)}
	g.named(names[0]).request(r, func(a rsm.Answer, err error) {
		if parallel && (a.Status == rsm.StatusBusy || g.oneIn(5)) {
			g.request(rsm.Request{Kind: rsm.RequestFallBack, ID: id, Name: pick(g.world, names[0], steps.Groups()[1])}, nil)
			return
		}
		vote, unreadable := typedef.OutcomeFormat.Decode(a.Body)
		if err = cmp.Or(err, unreadable); err != nil {
			vote = rsm.Failure(0, err)
		}
		if !vote.Failed {
			vote.Results, vote.Time = slices.Concat(d.Outcome.Results, vote.Results), max(d.Outcome.Time, vote.Time)
		}
		d.Outcome, d.Participants = vote, append(d.Participants, rsm.Participant{Name: names[0], Token: a.Number})
		g.prepare(id, steps, names[1:], d)
	})
}

// announce tells the participants a decision, and forgets it when all have heard it.
func (g *replicaSet) announce(id rsm.ID) {
	all := g.leader.Ledger.Participants(id)
	left := len(all)
	for _, p := range all {
		g.named(p.Name).request(p.Resolve(id), func(rsm.Answer, error) {
			if left--; left == 0 {
				g.chore(rsm.Request{Kind: rsm.ChoreForget, ID: id}, nil)
			}
		})
	}
}

// inquire asks the coordinator about a participant's lock.
func (g *replicaSet) inquire(l rsm.Lock) {
	g.named(l.Coordinator).request(rsm.Request{Kind: rsm.RequestInquire, ID: l.ID, Name: g.name}, func(a rsm.Answer, err error) {
		if err != nil || a.Status == rsm.StatusDone {
			g.request(rsm.Participant{Token: a.Number, Outcome: a.Body}.Resolve(l.ID), nil)
		}
	})
}

// transactDirectly coordinates a direct transaction with another group.
func (g *replicaSet) transactDirectly() {
	other := g.anyGroup()
	if other == g {
		return
	}
	r, id := g.newTransaction(rsm.RequestDirect, g, other), rsm.DirectID(g.random.Uint64())
	r.Reply, r.Type = other.name, typeName
	other.request(r.Prepare(id, g.name), func(vote rsm.Answer, err error) {
		if err != nil || vote.Status != rsm.StatusDone {
			g.request(rsm.Decline(rsm.StatusDeclined), nil)
			return
		}
		forget := slices.Collect(g.leader.Ledger.Decisions())
		g.request(r.Voted(id, vote, forget[:g.below(len(forget)+1)]), nil)
	})
}
