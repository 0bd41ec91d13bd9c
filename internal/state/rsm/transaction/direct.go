package transaction

import (
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/ledger"
	"github.com/raftfleet/raftfleet/internal/state/rsm/lifecycle"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// The coordinator of a direct transaction is never locked, and can be any of its groups. Its leader keeps the caller's RequestDirect in memory while
// it prepares the participants, and then replaces it by a RequestVoted. That one item runs the coordinator's steps, commits them, records the decision
// and answers the caller. Many such items share an entry.
//
// A participant keeps its lock even if its steps have failed. So the outcome is that of one moment in all groups, and only the decision makes it count.
// The caller's key stays in the first group by name, where all other transactions look for it. If that is a participant, its lock holds the key,
// and the decision carries the outcome there.
//
// Anything unusual is declined, and the caller then sends a RequestBegin. That answer also comes from an item, because the caller's session may
// have the outcome of an earlier copy of the request.

var declined = protocol.Answer{Status: protocol.StatusDeclined}

func (c *call) knowsDirect() bool { return c.IsObject && feature.DirectTransactions.In(c.Rules) }

// claimKey is keys.Claim.Take for a direct transaction. It returns false if the key is known or has no room: a RequestBegin tells the caller which it is.
func (c *call) claimKey(l *Lock, key protocol.Key, steps []byte) bool {
	if key.ID == (protocol.ID{}) {
		return true
	}
	first, err := l.Take(c.Context, key, protocol.HashOf(steps))
	return first == nil && err == nil
}

// stepsFor returns the steps of one group and their positions. The caller has encoded the steps, so the name of a token in them does not count.
func stepsFor(all typedef.Steps, name, token string) (own typedef.Steps, positions []int) {
	own, positions = all.Of(name)
	own.SetToken(token)
	return own, positions
}

// prepareDirect locks a participant. The answer has the token, and the outcome of its steps.
func (c *call) prepareDirect(r *protocol.DirectPrepare) (protocol.Answer, error) {
	all, err := typedef.StepsFormat.Borrow(r.Steps)
	own, _ := stepsFor(all, c.Name, r.Token)
	if err != nil || len(own) == 0 || r.Coordinator == "" || r.Transaction == (protocol.ID{}) {
		return protocol.Answer{}, protocol.ErrBadRequest
	}
	if !c.knowsDirect() {
		return declined, nil
	}
	if l, again := LockOf(c.Ledger, r.Transaction); again {
		return c.prepareAgain(&l, !r.NoWait), nil
	} else if r.NoWait && c.Locked() {
		return protocol.Answer{Status: protocol.StatusBusy}, nil
	}
	l := Lock{ID: r.Transaction, Coordinator: r.Coordinator}
	if r.NoWait {
		l.Attempt = protocol.Parallel
	}
	if !c.claimKey(&l, r.Key, r.Steps) {
		return declined, nil
	}
	if err := c.Refusal(); err != nil {
		return protocol.Answer{}, err
	}
	// Only a refused key needs them.
	if c.groups = own[0].Groups; len(own) < len(all) && c.stage.Draft.Leader.Verdicts != nil {
		c.groups = all.Groups()
	}
	outcome := c.hold(&l, own)
	if outcome.Failed {
		l.Change, l.Requests = nil, nil
		if r.NoWait { // see prepareAgain
			l.Failed, l.Results = true, [][]byte{outcomeAnswer(outcome).Body}
		}
		c.lock(&l)
	}
	outcome.After = c.stage.series.after()
	c.extend(&l, r, !outcome.Failed && !c.ends)
	return voteOf(&l, outcome), nil
}

// prepareAgain serves a prepare whose transaction has the lock already. One that waits takes over the lock of one that did not, since its vote
// came too late or its release was lost.
func (c *call) prepareAgain(l *Lock, waits bool) protocol.Answer {
	if !waits || l.Attempt != protocol.Parallel {
		return declined
	}
	l.Attempt = protocol.Ordered // a late release must leave it alone
	c.Set(ledger.LockKey, l.encode())
	if l.Failed && len(l.Results) == 1 {
		return protocol.Answer{Number: l.Token, Body: l.Results[0]}
	}
	return voteOf(l, typedef.Outcome{Results: l.Results})
}

// A tally sums up the votes of a transaction.
type tally struct {
	typedef.Outcome        // with a result for each step of all groups, or with the failure of the last vote
	failedIn        string // the participant that has failed
}

// count returns false if the votes do not fit the steps.
func (d *Direct) count(votes []Vote) (t tally, ok bool) {
	t.Results = make([][]byte, len(d.Steps))
	for i, v := range votes {
		_, positions := d.Steps.Of(v.Name)
		o, err := typedef.OutcomeFormat.Borrow(v.Outcome)
		switch {
		case err != nil || o.Step < 0 || o.Step >= len(positions):
			return t, false
		case o.Failed:
			o.Step = positions[o.Step]
			return tally{o, v.Name}, i == len(votes)-1
		case len(o.Results) != len(positions):
			return t, false
		}
		for k, at := range positions {
			t.Results[at] = o.Results[k]
		}
		t.Time, t.After = max(t.Time, o.Time), o.After
	}
	return t, len(votes) == len(d.Names)-1
}

func noPeers(func(string) bool) {}

// decideDirect serves a RequestVoted. The answer has the outcome, and the token of the first vote.
func (c *call) decideDirect(r *protocol.Request) (protocol.Answer, error) {
	v, ok := r.Voted()
	if !ok {
		return protocol.Answer{}, protocol.ErrBadRequest
	}
	if !c.knowsDirect() || c.Action == lifecycle.Decline {
		return declined, nil
	}
	d, readable := NewDirect(&v.Begin, v.Transaction, c.Name)
	votes := d.votesIn(v.Votes)
	t, complete := d.count(votes)
	if !readable || !complete {
		return protocol.Answer{}, protocol.ErrBadRequest
	}
	if t.After != nil {
		at, committed := c.follows(votes[0].Name, t.Outcome)
		if !committed {
			return protocol.Answer{Status: protocol.StatusBusy}, nil
		}
		t.Time, t.After = max(t.Time, at), nil
	}
	if t.Failed {
		t.Time = 0
	}
	var l Lock
	if d.keepsKey(c.Name) && !c.claimKey(&l, v.Begin.Key, v.Begin.Steps) {
		return declined, nil
	}
	for known := range r.Forgotten() {
		c.Remove(ledger.KeyFor(ledger.RecordDecision, known))
	}
	outcome := t.Outcome
	if !t.Failed || c.Name < t.failedIn {
		outcome = c.runOwnSteps(&l, &d, t.Outcome)
	}
	a := protocol.Answer{Number: votes[0].Token, Body: c.conclude(&l, outcome)}
	told := slices.DeleteFunc(d.verdicts(votes, outcome, a.Body), func(p Participant) bool { return !p.MustHear() })
	if len(told) > 0 {
		c.Own()
		c.Set(ledger.KeyFor(ledger.RecordDecision, d.ID), appendParticipants(nil, told))
	}
	return a, nil
}

// runOwnSteps runs the coordinator's steps, and commits them unless one of them or a participant has failed.
func (c *call) runOwnSteps(l *Lock, d *Direct, voted typedef.Outcome) typedef.Outcome {
	own, positions := stepsFor(d.Steps, c.Name, d.Begin.Token)
	c.groups = d.Names
	ran := c.rehearse(l, own, true)
	if ran.Failed {
		ran.Step = positions[ran.Step]
		return ran
	}
	if voted.Failed {
		return voted
	}
	for i, at := range positions {
		voted.Results[at] = ran.Results[i]
	}
	outcome := SummarizeResults(voted.Results)
	if outcome.Failed {
		return outcome
	}
	c.Timeline.Commits(c.Timeline.Prepares(own, noPeers), voted.Time, true)
	for _, name := range d.Names {
		if name != c.Name {
			c.Timeline.NotePeer(name)
		}
	}
	if voted.Time != 0 {
		outcome.Time = c.Timeline.CommitTime(voted.Time)
	}
	c.commit(l)
	if draft := c.stage.Draft; draft.AllRuns {
		draft.Steps = runsOf(own, ran.Results)
	}
	return outcome
}
