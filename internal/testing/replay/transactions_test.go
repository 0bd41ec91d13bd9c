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
func (w *world) newTransaction(groups ...*replicaSet) protocol.Begin {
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
	key := w.newKey()
	if w.version == lastVersion && w.oneIn(3) {
		key = w.slots[w.below(len(w.slots))].Next()
	}
	k, _ := protocol.TransactionKey(key)
	return protocol.Begin{Key: k, Token: pick(w, "", "bob"), Steps: typedef.StepsFormat.Append(nil, steps)}
}

// transact begins a transaction that this group coordinates.
func (g *replicaSet) transact() {
	groups := slices.DeleteFunc(slices.Clone(g.groups), func(o *replicaSet) bool { return o.name < g.name || o != g && g.oneIn(5) })
	g.begin(g.newTransaction(groups...))
}

func (g *replicaSet) begin(r protocol.Begin) {
	g.request(r.Request(), func(a protocol.Answer, _ error) {
		if a.Status == protocol.StatusPending && !g.oneIn(4) {
			g.request(protocol.Collect{Transaction: protocol.ID(a.Body)}.Request(), nil)
		}
	})
}

// coordinate prepares the participants of the group's own lock, and then decides.
func (g *replicaSet) coordinate(l transaction.Lock) {
	steps, _ := typedef.StepsFormat.Decode(l.Steps)
	d := transaction.Decision{Attempt: l.Attempt, Outcome: typedef.Outcome{Results: l.Results}}
	if g.oneIn(4) {
		d.Forget = slices.Collect(transaction.Decisions(&g.leader.Ledger))
	}
	if g.oneIn(10) {
		d.Outcome = transaction.Failure(0, group.ErrAborted)
	}
	g.prepare(l.ID, steps, steps.Groups()[1:], d)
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
	r := protocol.Prepare{
		Transaction: id, Coordinator: g.name, Replaces: protocol.HoldRef(own[0].Hold),
		Steps: typedef.StepsFormat.Append(nil, own),
	}
	if g.oneIn(10) { // as a leader of release 5 asks
		r.Attempt, r.NoWait = protocol.Parallel, true
	}
	g.named(names[0]).request(r.Request(), func(a protocol.Answer, err error) {
		if a.Status == protocol.StatusBusy {
			g.request(protocol.FallBack{Transaction: id, Conflict: names[0]}.Request(), nil)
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
				g.chore(protocol.Forget{Transaction: id}.Request(), nil)
			}
		})
	}
}

// inquire asks the coordinator about a participant's lock.
func (g *replicaSet) inquire(l transaction.Lock) {
	inquiry := protocol.Inquire{Transaction: l.ID, Participant: g.name}
	g.named(l.Coordinator).request(inquiry.Request(), func(a protocol.Answer, err error) {
		if err != nil || a.Status == protocol.StatusDone {
			g.request(transaction.Participant{Token: a.Number, Outcome: a.Body}.Resolve(l.ID), nil)
		}
	})
}

// transactDirectly coordinates direct transactions with some other groups. Those that have one participant can become a series.
func (g *replicaSet) transactDirectly() {
	others := slices.DeleteFunc(slices.Clone(g.groups), func(o *replicaSet) bool { return o == g || g.oneIn(3) })
	if len(others) == 0 {
		return
	}
	count := 1
	if g.oneIn(2) {
		others, count = []*replicaSet{pick(g.world, others...)}, 1+g.below(4)
	}
	for range count {
		begin := g.newTransaction(append([]*replicaSet{g}, others...)...)
		r := protocol.DirectBegin{Key: begin.Key, Token: begin.Token, Steps: begin.Steps}
		d, _ := transaction.NewDirect(&r, protocol.DirectID(g.random.Uint64()), g.name)
		g.poll(&d, others, nil, len(others) == 1)
	}
}

// poll collects the votes of the groups that are left, and then proposes the decision. It sometimes releases a lock, and asks again.
func (g *replicaSet) poll(d *transaction.Direct, left []*replicaSet, votes []transaction.Vote, waits bool) {
	if len(left) == 0 {
		g.decideDirectly(d, votes)
		return
	}
	next := left[0]
	next.request(d.Prepare(next.name, waits, len(votes) > 0), func(a protocol.Answer, err error) {
		switch outcome, _ := typedef.OutcomeFormat.Decode(a.Body); {
		case !waits && (a.Status == protocol.StatusBusy || g.oneIn(4)):
			if g.oneIn(2) {
				next.request(protocol.Release{Transaction: d.ID, Attempt: protocol.Parallel}.Request(), nil)
			}
			g.poll(d, left, votes, true)
		case err != nil || a.Status != protocol.StatusDone:
			g.request(protocol.Decline{Status: protocol.StatusDeclined, Cause: next.name}.Request(), nil)
		case outcome.Failed:
			g.decideDirectly(d, append(votes, transaction.Vote{Name: next.name, Token: a.Number, Outcome: a.Body}))
		default:
			g.poll(d, left[1:], append(votes, transaction.Vote{Name: next.name, Token: a.Number, Outcome: a.Body}), waits)
		}
	})
}

// decideDirectly proposes the votes. It often leaves it to the courier to tell the participants.
func (g *replicaSet) decideDirectly(d *transaction.Direct, votes []transaction.Vote) {
	forget := slices.Collect(transaction.Decisions(&g.leader.Ledger))
	g.request(d.Voted(votes, forget[:g.below(len(forget)+1)]), func(a protocol.Answer, err error) {
		if err == nil && g.oneIn(2) {
			for _, p := range d.Verdicts(votes, a) {
				g.named(p.Name).request(p.Resolve(d.ID), nil)
			}
		}
	})
}
