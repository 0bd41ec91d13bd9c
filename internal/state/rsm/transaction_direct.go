package rsm

import (
	"slices"

	"github.com/raftfleet/raftfleet/internal/data/typedef"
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

// DirectID returns the ID of a direct transaction, for numbers that no other one has.
func DirectID(unique ...uint64) ID { return hashOf(appendNumbers([]byte("direct"), unique...)) }

// Decline returns the request that takes the place of a RequestDirect for which nothing is done. The caller gets the status.
func Decline(status Status) Request { return Request{Kind: RequestDecline, Number: uint64(status)} }

// Refusal returns the result that a leader gives without an entry, if it has dropped so many copies of a RequestDirect. It proves that nothing was
// done only to a caller that has sent no other copy.
func Refusal(status Status, copies int) []byte {
	return appendNumbers([]byte{resultOK}, uint64(status), 0, uint64(copies))
}

// RefusedCopies returns the number in a Refusal, or 0 for any other result of a RequestDirect.
func RefusedCopies(result []byte) int {
	body, _ := DecodeResult(result)
	if a, _ := DecodeAnswer(body); a.Status != StatusDone {
		return int(a.Number)
	}
	return 0
}

// PreparesDirect reports whether the request is the prepare of a direct transaction.
func (r *Request) PreparesDirect() bool {
	return r.Kind == RequestPrepare && Attempt(r.Number) == Direct
}

// KeyIsWithParticipant reports whether a RequestDirect has a key that its coordinator does not keep.
func (r *Request) KeyIsWithParticipant(coordinator string) bool {
	return r.ID != ID{} && r.Reply < coordinator
}

// Prepare returns the prepare for the participant of a RequestDirect. Its Type is the name of the caller's token, its Reply is empty or the caller's
// key and the byte Brief, and its Body has the steps of both groups.
func (r *Request) Prepare(id ID, coordinator string) Request {
	prepare := Request{Kind: RequestPrepare, ID: id, Name: coordinator, Number: uint64(Direct), Type: r.Name, Body: r.Body}
	if r.KeyIsWithParticipant(coordinator) {
		prepare.Reply = string(append(r.ID[:], byteOf(r.Brief)))
	}
	return prepare
}

// Voted returns what a RequestDirect becomes with the answer to its prepare. Its Number and Reply are those of the vote. Its Type has the ID of the
// transaction, and then those of earlier decisions that all participants know.
func (r *Request) Voted(id ID, vote Answer, forget []ID) Request {
	ids := append(make([]byte, 0, len(id)*(1+len(forget))), id[:]...)
	for _, known := range forget {
		ids = append(ids, known[:]...)
	}
	voted := *r
	voted.Kind, voted.Type, voted.Number, voted.Reply = RequestVoted, string(ids), vote.Number, string(vote.Body)
	return voted
}

var declined = Answer{Status: StatusDeclined}

func (c *clerk) knowsDirect() bool { return c.object != nil && c.Rules >= DirectRules }

// claimKey is takeKey for a direct transaction. It returns false if the key is known or has no room: a RequestBegin tells the caller which it is.
func (c *clerk) claimKey(l *Lock, key ID, brief bool, steps []byte) bool {
	first, err := c.takeKey(l, &Request{Kind: RequestBegin, ID: key, Brief: brief, Body: steps})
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
func (c *clerk) prepareDirect(r *Request) (Answer, error) {
	all, err := typedef.StepsFormat.Decode(r.Body)
	own, _ := stepsFor(all, c.Name, r.Type)
	if err != nil || len(own) == 0 || r.Name == "" || r.ID == (ID{}) {
		return Answer{}, errBadRequest
	}
	if !c.knowsDirect() || c.Ledger.Holder() != (ID{}) {
		return declined, nil
	}
	l := Lock{ID: r.ID, Coordinator: r.Name}
	if key := []byte(r.Reply); len(key) > len(ID{}) && !c.claimKey(&l, ID(key), key[len(ID{})] != 0, r.Body) {
		return declined, nil
	}
	if c.staysDormant() {
		return Answer{}, errDormant
	}
	outcome := c.hold(&l, own)
	if outcome.Failed {
		l.Change, l.Requests = nil, nil
		c.lock(&l)
	}
	return voteOf(&l, outcome), nil
}

// decideDirect serves a RequestVoted. The answer has the outcome, and the vote's token if the decision was recorded.
func (c *clerk) decideDirect(r *Request) (Answer, error) {
	all, err := typedef.StepsFormat.Decode(r.Body)
	names, ids := all.Groups(), []byte(r.Type)
	at := slices.Index(names, c.Name)
	if err != nil || len(names) != 2 || at < 0 || len(ids) == 0 || len(ids)%len(ID{}) != 0 {
		return Answer{}, errBadRequest
	}
	to, first, keyed := Participant{Name: names[1-at]}, at == 0, r.ID != ID{}
	_, theirs := all.Of(to.Name)
	outcome, err := typedef.OutcomeFormat.Decode([]byte(r.Reply))
	if err != nil || outcome.Step < 0 || outcome.Step >= len(theirs) || !outcome.Failed && len(outcome.Results) != len(theirs) {
		return Answer{}, errBadRequest
	}
	l := Lock{transient: true}
	if !c.knowsDirect() || c.Ledger.Dormant() || first && keyed && !c.claimKey(&l, r.ID, r.Brief, r.Body) {
		return declined, nil
	}
	for known := range slices.Chunk(ids[len(ID{}):], len(ID{})) {
		c.remove(ID(known).key(recordDecision))
	}
	if outcome.Failed && !first {
		outcome.Step = theirs[outcome.Step]
	} else {
		outcome = c.runOwnSteps(&l, all, r.Name, outcome, theirs)
	}
	a := Answer{Body: c.conclude(&l, outcome)}
	if !outcome.Failed {
		to.Token = r.Number
	}
	if keyed && !first || outcome.Time != 0 {
		to.Outcome = a.Body
	}
	if to.MustHear() {
		c.own()
		c.set(ID(ids).key(recordDecision), appendParticipants(nil, []Participant{to}))
		a.Number = r.Number
	}
	return a, nil
}

// runOwnSteps runs the coordinator's steps, and commits them unless one of them or the participant has failed. theirs has the positions of the
// participant's steps.
func (c *clerk) runOwnSteps(l *Lock, all typedef.Steps, token string, vote typedef.Outcome, theirs []int) typedef.Outcome {
	own, ours := stepsFor(all, c.Name, token)
	ran := c.object.rehearse(l, own)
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
		c.recorder.labelLock(l, own, c.Name)
		c.recorder.commitAt(l, vote.Time)
		c.recorder.notePeer(all[theirs[0]].Group)
		if vote.Time != 0 {
			outcome.Time = c.recorder.commitTime(vote.Time)
		}
		c.object.commit(l)
		c.object.committed = c.object.runsOf(own, ran.Results)
	}
	return outcome
}

// NeededGroups returns groups that the holder of an encoded lock may wait for. A participant knows only its coordinator.
func NeededGroups(lock []byte) []string {
	l, _ := decodeLock(lock)
	if l.Coordinator != "" {
		return []string{l.Coordinator}
	}
	steps, _ := typedef.StepsFormat.Decode(l.Steps)
	return steps.Groups()
}

// EncodedLock returns the lock for NeededGroups, or nil. The bytes never change.
func (l *Ledger) EncodedLock() []byte { return l.get(lockKey) }
