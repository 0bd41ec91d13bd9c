package transaction

import (
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/ledger"
	"github.com/raftfleet/raftfleet/internal/state/rsm/lifecycle"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// A transaction of two groups can be direct. Then its coordinator is never locked, and can be either of the two. The coordinator's leader keeps the
// caller's RequestDirect in memory while it prepares the participant, and then replaces it by a RequestVoted. That one item runs the coordinator's
// steps, commits them, records the decision and answers the caller. Many such items share an entry.
//
// The participant keeps its lock even if its steps have failed. So the outcome is that of one moment in both groups, and only the decision makes it count.
// The caller's key stays in the first group by name, where all other transactions look for it. If that is the participant, its lock holds the key,
// and the decision carries the outcome there.
//
// Anything unusual is declined, and the caller then sends a RequestBegin. That answer also comes from an item, because the caller's session may
// have the outcome of an earlier copy of the request.

var declined = protocol.Answer{Status: protocol.StatusDeclined}

func (c *call) knowsDirect() bool { return c.IsObject && feature.DirectTransactions.In(c.Rules) }

// claimKey is keys.Claim.Take for a direct transaction. It returns false if the key is known or has no room: a RequestBegin tells the caller which it is.
func (c *call) claimKey(l *Lock, key protocol.ID, brief bool, steps []byte) bool {
	first, err := l.Take(c.Context, &protocol.Request{Kind: protocol.RequestBegin, ID: key, Brief: brief, Body: steps})
	return first == nil && err == nil
}

// stepsFor returns the steps of one group and their positions. The caller has encoded the steps, so the name of a token in them does not count.
func stepsFor(all typedef.Steps, name, token string) (own typedef.Steps, positions []int) {
	own, positions = all.Of(name)
	for i := range own {
		own[i].Token = token
	}
	return own, positions
}

// prepareDirect locks the participant. The answer has the token, and the outcome of its steps.
func (c *call) prepareDirect(r *protocol.Request) (protocol.Answer, error) {
	all, err := typedef.StepsFormat.Decode(r.Body)
	own, _ := stepsFor(all, c.Name, r.Type)
	if err != nil || len(own) == 0 || r.Name == "" || r.ID == (protocol.ID{}) {
		return protocol.Answer{}, protocol.ErrBadRequest
	}
	if !c.knowsDirect() || c.Locked() {
		return declined, nil
	}
	l := Lock{ID: r.ID, Coordinator: r.Name}
	if key := []byte(r.Reply); len(key) > len(protocol.ID{}) && !c.claimKey(&l, protocol.ID(key), key[len(protocol.ID{})] != 0, r.Body) {
		return declined, nil
	}
	if err := c.Refusal(); err != nil {
		return protocol.Answer{}, err
	}
	outcome := c.hold(&l, own)
	if outcome.Failed {
		l.Change, l.Requests = nil, nil
		c.lock(&l)
	}
	return voteOf(&l, outcome), nil
}

// A vote is the content of a RequestVoted.
type vote struct {
	steps       typedef.Steps // of both groups
	participant string
	positions   []int           // of the participant's steps
	outcome     typedef.Outcome // likewise
}

func readVote(r *protocol.Request, coordinator string) (v vote, ok bool) {
	var err error
	v.steps, err = typedef.StepsFormat.Decode(r.Body)
	names := v.steps.Groups()
	at, hasIDs := slices.Index(names, coordinator), len(r.Type) > 0 && len(r.Type)%len(protocol.ID{}) == 0
	if err != nil || len(names) != 2 || at < 0 || !hasIDs {
		return v, false
	}
	v.participant = names[1-at]
	_, v.positions = v.steps.Of(v.participant)
	v.outcome, err = typedef.OutcomeFormat.Decode([]byte(r.Reply))
	if err != nil || v.outcome.Step < 0 || v.outcome.Step >= len(v.positions) {
		return v, false
	}
	return v, v.outcome.Failed || len(v.outcome.Results) == len(v.positions)
}

func noPeers(func(string) bool) {}

// decideDirect serves a RequestVoted. The answer has the outcome, and the vote's token if the decision was recorded.
func (c *call) decideDirect(r *protocol.Request) (protocol.Answer, error) {
	v, ok := readVote(r, c.Name)
	if !ok {
		return protocol.Answer{}, protocol.ErrBadRequest
	}
	if !c.knowsDirect() || c.Action == lifecycle.Decline {
		return declined, nil
	}
	var l Lock
	to, first, keyed := Participant{Name: v.participant}, c.Name < v.participant, r.ID != protocol.ID{}
	if first && keyed && !c.claimKey(&l, r.ID, r.Brief, r.Body) {
		return declined, nil
	}
	ids, outcome := []byte(r.Type), v.outcome
	for known := range slices.Chunk(ids[len(protocol.ID{}):], len(protocol.ID{})) {
		c.Remove(ledger.KeyFor(ledger.RecordDecision, protocol.ID(known)))
	}
	if outcome.Failed && !first {
		outcome.Step = v.positions[outcome.Step]
	} else {
		outcome = c.runOwnSteps(&l, v.steps, r.Name, outcome, v.positions)
	}
	a := protocol.Answer{Body: c.conclude(&l, outcome)}
	if !outcome.Failed {
		to.Token = r.Number
	}
	if keyed && !first || outcome.Time != 0 {
		to.Outcome = a.Body
	}
	if to.MustHear() {
		c.Own()
		c.Set(ledger.KeyFor(ledger.RecordDecision, protocol.ID(ids)), appendParticipants(nil, []Participant{to}))
		a.Number = r.Number
	}
	return a, nil
}

// runOwnSteps runs the coordinator's steps, and commits them unless one of them or the participant has failed. theirs has the positions of the
// participant's steps.
func (c *call) runOwnSteps(l *Lock, all typedef.Steps, token string, vote typedef.Outcome, theirs []int) typedef.Outcome {
	own, ours := stepsFor(all, c.Name, token)
	ran := c.rehearse(l, own, true)
	if ran.Failed {
		ran.Step = ours[ran.Step]
		return ran
	}
	if vote.Failed {
		vote.Step = theirs[vote.Step]
		return vote
	}
	results := make([][]byte, len(all))
	for i, at := range ours {
		results[at] = ran.Results[i]
	}
	for i, at := range theirs {
		results[at] = vote.Results[i]
	}
	outcome := SummarizeResults(results)
	if !outcome.Failed {
		c.Timeline.Commits(c.Timeline.Prepares(own, noPeers), vote.Time, true)
		c.Timeline.NotePeer(all[theirs[0]].Group)
		if vote.Time != 0 {
			outcome.Time = c.Timeline.CommitTime(vote.Time)
		}
		c.commit(l)
		if d := c.stage.Draft; d.AllRuns {
			d.Steps = runsOf(own, ran.Results)
		}
	}
	return outcome
}
