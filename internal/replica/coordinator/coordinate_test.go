package coordinator

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/ledger"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/transaction"
)

// A script is a leader of a coordinator. It names its requests, such as "try b", and calls a function before some. If that returns false, the leader stops.
type script struct {
	*world
	before hooks
	names  []string
	sent   map[string]protocol.Request
	losing string   // the request whose answer is lost
	made   []string // the groups that its requests may create
	dead   bool
}

type hooks map[string]func() bool

func stop() bool { return false }

func (s *script) Post(ctx context.Context, to Address, requests ...protocol.Request) []group.Result[protocol.Answer] {
	r := requests[0]
	verb := map[protocol.RequestKind]string{protocol.RequestPrepare: "await", protocol.RequestFallBack: "fallback", protocol.RequestRelease: "release", protocol.RequestDecide: "decide"}[r.Kind]
	if r.Head().NoWait() {
		verb = "try"
	}
	name := verb + " " + to.Name
	if !s.dead {
		hook := s.before[name]
		delete(s.before, name)
		s.names, s.sent[name], s.dead = append(s.names, name), r, hook != nil && !hook()
	}
	if s.dead {
		return []group.Result[protocol.Answer]{{Err: errLost}}
	}
	if to.Create {
		s.made = append(s.made, to.Name)
	}
	results := s.world.Post(ctx, to, r)
	if name == s.losing {
		results[0] = group.Result[protocol.Answer]{Err: errLost}
	}
	return results
}

func (s *script) want(names string) {
	s.t.Helper()
	if got := strings.Join(s.names, ", "); got != names {
		s.t.Fatalf("requests: %s\nwant:     %s", got, names)
	}
}

// repeat delivers late copies.
func (s *script) repeat(names ...string) {
	for _, name := range names {
		_, err := s.serve(strings.Fields(name)[1], s.sent[name])
		s.must(err)
	}
}

func (w *world) lockOf(name string) transaction.Lock {
	l, _ := transaction.LockOf(&w.groups[name].Ledger, w.groups[name].Ledger.Holder())
	return l
}

// begin locks a for a transaction that adds amounts to a, b and so on.
func (w *world) begin(amounts ...int) transaction.Lock {
	var steps []group.Step
	for i, n := range amounts {
		steps = append(steps, objectBank.add.On(objects[i], n))
	}
	_ = group.Transact(w.t.Context(), w.withKey(""), steps...) // it does not wait
	return w.lockOf("a")
}

func (w *world) lead(l transaction.Lock, before hooks) *script {
	s := &script{world: w, before: before, sent: map[string]protocol.Request{}}
	if err := Coordinate(w.t.Context(), s, inTurn, "a", l, nil); !s.dead {
		w.must(err)
	}
	return s
}

// occupy locks a group for another transaction, and returns a hook that aborts that.
func (w *world) occupy(name string) func() bool {
	_ = group.Transact(w.t.Context(), w.withKey(""), objectBank.add.On(name, 0), objectBank.add.On("machine", 0))
	l := w.lockOf(name)
	return func() bool {
		w.must(Coordinate(w.t.Context(), w, inTurn, name, l, nil))
		return true
	}
}

func (w *world) wantHeld(l transaction.Lock, names string) {
	w.t.Helper()
	held := slices.DeleteFunc(slices.Clone(objects), func(name string) bool { return w.groups[name].Ledger.Holder() != l.ID })
	if got := strings.Join(held, ""); got != names {
		w.t.Fatalf("the transaction holds %q, want %q", got, names)
	}
}

// wantOutcome ends all errands. failedStep is -1 for a commit.
func (w *world) wantOutcome(l transaction.Lock, failedStep int) {
	w.t.Helper()
	w.check("at the end")
	a, err := post(w.t.Context(), w, Address{Name: "a"}, protocol.Collect{Transaction: l.ID}.Request())
	w.must(err)
	if o, err := typedef.OutcomeFormat.Decode(a.Body); err != nil || o.Failed != (failedStep >= 0) || o.Failed && o.Step != failedStep {
		w.t.Fatalf("outcome %+v, %v; want failed step %d", o, err, failedStep)
	}
}

// markParallel gives the lock of a group the flag with which release 5 has stored those of its parallel attempt.
func (w *world) markParallel(name string) {
	const lockParallel = 2
	l := &w.groups[name].Ledger
	lock := bytes.Clone(l.EncodedLock())
	lock[len(protocol.ID{})] |= lockParallel
	l.Put(ledger.LockKey, lock)
}

// A parallel is a transaction that a leader of release 5 has begun. It moves a coin from a to each of b, c and d.
type parallel struct {
	transaction.Lock
	*world
	decision transaction.Decision // that leader's, if it has got all votes
}

func (w *world) beginParallel(locked ...string) *parallel {
	w.begin(-3, 1, 1, 1)
	w.markParallel("a")
	p := &parallel{w.lockOf("a"), w, transaction.Decision{Attempt: protocol.Parallel}}
	for _, name := range locked {
		vote := p.send(name, p.prepare(name, protocol.Ordered))
		w.markParallel(name)
		p.decision.Participants = append(p.decision.Participants, transaction.Participant{Name: name, Token: vote.Number})
	}
	return p
}

func (p *parallel) prepare(name string, attempt protocol.Attempt) protocol.Request {
	steps, _ := typedef.StepsFormat.Decode(p.Steps)
	own, _ := steps.Of(name)
	return protocol.Prepare{
		Transaction: p.ID, Coordinator: "a", Attempt: attempt, NoWait: attempt == protocol.Parallel,
		Steps: typedef.StepsFormat.Append(nil, own),
	}.Request()
}

func (p *parallel) fallBack(conflict string) {
	p.send("a", protocol.FallBack{Transaction: p.ID, Conflict: conflict}.Request())
}

func (w *world) send(name string, r protocol.Request) protocol.Answer {
	w.t.Helper()
	a, err := post(w.t.Context(), w, Address{Name: name}, r)
	w.must(err)
	return a
}

func TestOrderedTransactionsStopAtTheFirstFailure(t *testing.T) {
	w := newWorld(t, 1, nil)
	l := w.begin(399, 1, -200, -200)
	w.lead(l, nil).want("await b, await c, decide a")
	w.wantOutcome(l, 2)
}

func TestAttemptsOfRelease5ReleaseLaterNamesBeforeTheyWait(t *testing.T) {
	w := newWorld(t, 1, nil)
	free, p := w.occupy("b"), w.beginParallel("c", "d")
	w.lead(p.Lock, hooks{"await b": func() bool { w.wantHeld(p.Lock, "a"); return free() }}).
		want("fallback a, release c, release d, await b, await c, await d, decide a")
	w.wantOutcome(p.Lock, -1)
}

func TestAttemptsOfTheNextLeaderReleaseFirst(t *testing.T) {
	w := newWorld(t, 1, nil)
	free, p := w.occupy("c"), w.beginParallel("b", "d")
	p.fallBack("c")
	w.lead(w.lockOf("a"), hooks{"await c": func() bool { w.wantHeld(p.Lock, "ab"); return free() }}).
		want("release d, await b, await c, await d, decide a")
	w.wantOutcome(p.Lock, -1)
}

func TestAttemptsThatAreOverDecideNothing(t *testing.T) {
	w := newWorld(t, 1, nil)
	p := w.beginParallel("b", "c", "d")
	w.lead(p.Lock, hooks{"await b": stop})
	w.send("a", p.decision.Request(p.ID))
	w.wantHeld(p.Lock, "ab")
	w.wantOutcome(p.Lock, -1)
}

func TestAttemptsThatRelease5HasDecidedAreLeftAlone(t *testing.T) {
	w := newWorld(t, 1, nil)
	p := w.beginParallel("b", "c", "d")
	w.send("a", p.decision.Request(p.ID))
	w.lead(p.Lock, nil).want("fallback a")
	w.wantHeld(p.Lock, "bcd")
	w.wantOutcome(p.Lock, -1)
}

func TestAttemptsFallBackOnlyOnce(t *testing.T) {
	w := newWorld(t, 1, nil)
	p := w.beginParallel("b", "d")
	p.fallBack("c")
	w.lead(p.Lock, hooks{"await b": stop}).want("fallback a, release d, await b")
	if got := w.lockOf("a").Conflict; got != "c" {
		t.Errorf("the conflict is at %q, want c", got)
	}
	w.wantOutcome(p.Lock, -1)
}

func TestAttemptsSurviveLatePreparesAndReleases(t *testing.T) {
	w := newWorld(t, 1, nil)
	free, p := w.occupy("c"), w.beginParallel("b", "d")
	p.fallBack("c")
	for _, name := range []string{"b", "d"} { // the holder of c may wait for d
		_ = Inquire(t.Context(), w, name, w.lockOf(name))
	}
	if a := w.send("d", p.prepare("d", protocol.Parallel)); a.Status != protocol.StatusBusy {
		t.Errorf("a prepare of release 5 has the answer %+v", a)
	}
	w.wantHeld(p.Lock, "ab")

	w.lead(w.lockOf("a"), hooks{"await c": free, "decide a": func() bool {
		for _, name := range objects[1:] {
			w.send(name, p.prepare(name, protocol.Parallel))
			w.must(release(t.Context(), w, p.ID, name))
		}
		w.wantHeld(p.Lock, "abcd")
		return true
	}})
	w.wantOutcome(p.Lock, -1)
}

func TestAttemptsEndWholeInABackupOfAnyMoment(t *testing.T) {
	for _, at := range []string{"fallback a", "release c", "release d", "await c", "decide a"} {
		for _, aborts := range []bool{false, true} {
			w := newWorld(t, 1, nil)
			free, p := w.occupy("b"), w.beginParallel("c", "d")
			w.lead(p.Lock, hooks{"await b": free, at: func() bool { w.backUpOne(); return true }})
			w.wantOutcome(p.Lock, -1)
			for range everyone {
				w.backUpOne()
			}
			for i := 0; aborts && i < len(objects); i++ {
				state, err := rsm.AbortUndecided(bytes.NewReader(w.done[0][objects[i]]), objects[i])
				w.must(err)
				w.done[0][objects[i]], _ = io.ReadAll(state)
			}
			newWorld(t, 1, w.done[0]).check(fmt.Sprint("a cut before ", at, ", aborted: ", aborts))
		}
	}
}
