package coordinator

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/transaction"
)

// A polling is a script that runs the poll of one direct transaction.
type polling struct {
	*script
	poll poll
}

func (s *script) unreserve() { s.names = append(s.names, "unreserve") }

func (s *script) reserve(context.Context, time.Duration) error {
	s.names = append(s.names, "reserve")
	if hook := s.before["reserve"]; hook != nil && !hook() {
		return context.DeadlineExceeded
	}
	return nil
}

// direct returns a transaction that adds amounts to a, b and so on.
func (w *world) direct(coordinator string, amounts ...int) *polling {
	var steps []group.Step
	for i, n := range amounts {
		steps = append(steps, objectBank.add.On(objects[i], n))
	}
	r := &protocol.DirectBegin{First: "a"}
	_ = group.Transact(w.t.Context(), caller{command: func(_ context.Context, _ string, body []byte, _ ...group.CallOption) ([]byte, error) {
		r.Steps = body
		return nil, errLost
	}}, steps...)
	s := &script{world: w, before: hooks{}, sent: map[string]protocol.Request{}}
	d, _ := transaction.NewDirect(r, protocol.DirectID(w.rand.Uint64()), coordinator)
	return &polling{s, poll{Direct: d, poster: s, each: inTurn, reserver: s, now: func() time.Time { return w.now }}}
}

// holding returns a hook that checks which groups are locked, and then calls another one.
func (p *polling) holding(names string, then func() bool) func() bool {
	return func() bool { p.wantHeld(transaction.Lock{ID: p.poll.ID}, names); return then() }
}

func (p *polling) votes() []transaction.Vote {
	p.t.Helper()
	votes, refused := p.poll.run(p.t.Context())
	if refused != nil {
		p.t.Fatalf("%+v after %q", refused, p.names)
	}
	return votes
}

// tell sends the verdicts, which must free all groups.
func (p *polling) tell(votes []transaction.Vote, answer protocol.Answer) {
	p.t.Helper()
	for _, to := range p.poll.verdicts(votes, answer) {
		p.must(Resolve(p.t.Context(), p.world, p.poll.ID, to))
	}
	p.wantHeld(transaction.Lock{ID: p.poll.ID}, "")
	p.check("at the end")
}

// decide ends the transaction. failedStep is -1 for a commit.
func (p *polling) decide(votes []transaction.Vote, failedStep int) {
	p.t.Helper()
	answer := p.send(p.poll.Coordinator, p.poll.Voted(votes, nil))
	if o, err := typedef.OutcomeFormat.Decode(answer.Body); err != nil || o.Failed != (failedStep >= 0) || o.Failed && o.Step != failedStep {
		p.t.Fatalf("outcome %+v, %v; want failed step %d", o, err, failedStep)
	}
	p.tell(votes, answer)
}

func (p *polling) wantDeclined(by string) {
	p.t.Helper()
	if _, refused := p.poll.run(p.t.Context()); refused == nil || *refused != (refusal{protocol.StatusDeclined, by}) {
		p.t.Fatalf("%+v after %q", refused, p.names)
	}
	p.tell(nil, protocol.Answer{Status: protocol.StatusDeclined})
}

func TestPollsReserveOnlyForLaterNames(t *testing.T) {
	for _, c := range []struct {
		coordinator string
		amounts     []int
		requests    string
	}{
		{"b", []int{-1, 1}, "await a"},
		{"a", []int{-1, 1}, "reserve, await b"},
		{"c", []int{-2, 1, 1}, "try a, try b"},
		{"b", []int{-2, 1, 1}, "reserve, try a, try c"},
	} {
		p := newWorld(t, 1, nil).direct(c.coordinator, c.amounts...)
		p.decide(p.votes(), -1)
		p.want(c.requests)
	}
}

func TestPollsReleaseLaterNamesBeforeTheyWait(t *testing.T) {
	for _, c := range []struct{ coordinator, busy, held, requests string }{
		{"d", "a", "", "try a, try b, try c, release b, release c, await a, await b, await c"},
		{"d", "b", "a", "try a, try b, try c, release c, await b, await c"},
		{"d", "c", "ab", "try a, try b, try c, await c"},
		{"b", "a", "", "reserve, try a, try c, try d, unreserve, release c, release d, await a, reserve, await c, await d"},
		{"b", "c", "a", "reserve, try a, try c, try d, release d, await c, await d"},
	} {
		w := newWorld(t, 1, nil)
		p := w.direct(c.coordinator, -3, 1, 1, 1)
		p.before["await "+c.busy] = p.holding(c.held, w.occupy(c.busy))
		p.decide(p.votes(), -1)
		p.want(c.requests)
	}
}

func TestPollsSurviveLatePreparesAndReleases(t *testing.T) {
	for _, relocked := range []bool{false, true} {
		w := newWorld(t, 1, nil)
		p := w.direct("d", -3, 1, 1, 1)
		p.before["await b"] = w.occupy("b")
		if relocked {
			p.before["await c"] = func() bool { p.repeat("try c"); return true }
		}
		votes := p.votes()
		p.repeat("try b", "try c", "release c")
		w.wantHeld(transaction.Lock{ID: p.poll.ID}, "abc")
		p.decide(votes, -1)

		p.repeat("try a", "await c") // these locks have other tokens than the decision
		w.check("after late prepares")
	}
}

func TestPollsTakeOverTheLockOfALateVote(t *testing.T) {
	w := newWorld(t, 1, nil)
	p := w.direct("d", -3, 1, 1, 1)
	p.losing = "try b"
	votes := p.votes()
	p.want("try a, try b, try c, release c, await b, await c")
	w.must(release(t.Context(), w, p.poll.ID, "b"))
	p.decide(votes, -1)

	p = w.direct("d", 199, -200, 0, 1) // the lock keeps a failure too, so a slow step that fails runs once
	p.losing = "try b"
	p.decide(p.votes(), 1)
}

func TestPollsReportTheFirstFailureByName(t *testing.T) {
	for _, coordinator := range objects {
		p := newWorld(t, 1, nil).direct(coordinator, 600, -200, -200, -200)
		p.decide(p.votes(), 1)
	}

	w := newWorld(t, 1, nil)
	p := w.direct("d", -200, -200, 400, 0)
	p.before["await a"] = w.occupy("a")
	p.decide(p.votes(), 0)
	p.want("try a, try b, try c, release b, release c, await a")

	// Both steps would fail before another transaction, and neither does after it. At no moment is b the first to fail.
	p = w.direct("c", -110, -110, 220)
	free := w.occupy("a")
	p.before["await a"] = func() bool {
		free()
		other := w.direct("d", 10, 10, 0, -20)
		other.decide(other.votes(), -1)
		return true
	}
	p.decide(p.votes(), -1)
}

// A later name must not take the last room of a type from an earlier one, and the coordinator may be missing too.
func TestPollsCreateGroupsOnlyInTheOrderOfNames(t *testing.T) {
	w := newWorld(t, 1, nil)
	p := w.direct("c", -3, 1, 1, 1)
	p.before["await a"] = w.occupy("a")
	if p.decide(p.votes(), -1); !slices.Equal(p.made, []string{"a", "b"}) {
		t.Errorf("the requests %q may create %q", p.names, p.made)
	}
}

func TestPollsThatGiveUpFreeAllGroups(t *testing.T) {
	w := newWorld(t, 1, nil)
	p := w.direct("a", -2, 1, 1)
	p.before["reserve"] = stop
	p.wantDeclined("a")
	p.want("reserve")

	p = w.direct("b", -1, 1)
	p.losing = "await a"
	p.wantDeclined("a")

	p = w.direct("c", -2, 1, 1)
	p.poll.Begin.Expires = 1 // the caller has left
	w.occupy("b")
	p.wantDeclined("c")
	p.want("try a, try b")
}

func TestTheCoordinatorIsTheLastGroupUnlessAnotherIsHot(t *testing.T) {
	for hot, other := range map[string]string{"a": "z", "z": "a"} {
		var f InFlight
		for i := range 3 * hotCalls {
			names := []string{hot, other + string(rune('a'+i))}
			slices.Sort(names)
			want := hot
			if i < hotCalls-1 {
				want = names[1]
			}
			if got := f.begin(names); got != want {
				t.Errorf("transaction %d of %q has the coordinator %q", i, names, got)
			}
			f.end(names)
		}
		if len(f.counts) > recentTransactions+1 {
			t.Errorf("%d groups are still counted", len(f.counts))
		}
	}
}

func TestAFewPairsThatMeetKeepTheOrderOfNames(t *testing.T) {
	var f InFlight
	for i := range 6 * hotCalls {
		names := []string{"a", string(rune('b' + i%3))}
		if got := f.begin(names); got != names[1] {
			t.Fatalf("transaction %d of %q has the coordinator %q", i, names, got)
		}
	}
}
