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
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/transaction"
)

// A script is a leader of a coordinator. It names its requests, such as "try b", and calls a function before some. If that returns false, the leader stops.
type script struct {
	*world
	before hooks
	names  []string
	sent   map[string]protocol.Request
	dead   bool
}

type hooks map[string]func() bool

func stop() bool { return false }

func (s *script) Post(ctx context.Context, to Address, requests ...protocol.Request) []group.Result[protocol.Answer] {
	r := requests[0]
	verb := map[protocol.RequestKind]string{protocol.RequestPrepare: "await", protocol.RequestFallBack: "fallback", protocol.RequestRelease: "release", protocol.RequestDecide: "decide"}[r.Kind]
	if r.Brief {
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
	return s.world.Post(ctx, to, r)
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
	a, err := post(w.t.Context(), w, Address{Name: "a"}, protocol.Request{Kind: protocol.RequestCollect, ID: l.ID})
	w.must(err)
	if o, err := typedef.OutcomeFormat.Decode(a.Body); err != nil || o.Failed != (failedStep >= 0) || o.Failed && o.Step != failedStep {
		w.t.Fatalf("outcome %+v, %v; want failed step %d", o, err, failedStep)
	}
}

func TestAttemptsReleaseLaterNamesBeforeTheyWait(t *testing.T) {
	for _, c := range []struct{ busy, held, requests string }{
		{"b", "a", "try b, fallback a, release c, release d, await b, await c, await d"},
		{"c", "ab", "try c, fallback a, release d, await c, await d"},
		{"d", "abc", "await d"},
	} {
		w := newWorld(t, 1, nil)
		free, l := w.occupy(c.busy), w.begin(-3, 1, 1, 1)
		w.lead(l, hooks{"await " + c.busy: func() bool { w.wantHeld(l, c.held); return free() }}).want("try b, try c, try d, " + c.requests + ", decide a")
		w.wantOutcome(l, -1)
	}
}

func TestAttemptsKeepTheOrderUnderOlderRules(t *testing.T) {
	for old, requests := range map[string]string{
		"a": "await b, await c, decide a",
		"c": "try b, try c, await c, fallback a, await c, decide a",
	} {
		w := newWorld(t, 1, nil)
		w.groups[old].Rules = feature.Release3
		l := w.begin(-2, 1, 1)
		w.lead(l, nil).want(requests)
		w.wantOutcome(l, -1)
	}
}

func TestAttemptsOfTheNextLeaderReleaseFirst(t *testing.T) {
	w := newWorld(t, 1, nil)
	free, l := w.occupy("b"), w.begin(-3, 1, 1, 1)
	w.lead(l, hooks{"release c": stop})
	w.wantHeld(l, "acd")
	w.lead(w.lockOf("a"), hooks{"await b": free}).want("release c, release d, await b, await c, await d, decide a")
	w.wantOutcome(l, -1)
}

func TestAttemptsThatAreOverDecideNothing(t *testing.T) {
	w := newWorld(t, 1, nil)
	free, l := w.occupy("b"), w.begin(-3, 1, 1, 1)
	var other *script
	w.lead(l, hooks{"await b": stop, "fallback a": func() bool {
		free()
		other = w.lead(l, hooks{"decide a": stop})
		return true
	}})
	other.want("try b, try c, try d, decide a")
	other.repeat("decide a")
	w.wantOutcome(l, -1)
}

func TestAttemptsFallBackOnlyOnce(t *testing.T) {
	w := newWorld(t, 1, nil)
	freeB, freeC, l := w.occupy("b"), w.occupy("c"), w.begin(-3, 1, 1, 1)
	deposed := w.lead(l, hooks{"fallback a": stop})
	freeB()
	w.lead(l, hooks{"await c": stop})
	freeC()
	deposed.repeat("fallback a")
	if got := w.lockOf("a").Conflict; got != "c" {
		t.Errorf("the conflict is at %q, want c", got)
	}
	w.wantOutcome(l, -1)
}

func TestAttemptsSurviveLatePreparesAndReleases(t *testing.T) {
	w := newWorld(t, 1, nil)
	free, l := w.occupy("c"), w.begin(-3, 1, 1, 1)
	deposed := w.lead(l, hooks{"await c": stop})

	deposed.repeat("try d") // the holder of c may wait for d
	w.wantHeld(l, "abd")
	for _, name := range []string{"b", "d"} {
		_ = Inquire(t.Context(), w, name, w.lockOf(name))
	}
	w.wantHeld(l, "ab")

	w.lead(w.lockOf("a"), hooks{
		"await c":  func() bool { deposed.repeat("try d"); return free() },
		"decide a": func() bool { deposed.repeat("try d", "release d"); return true },
	})
	w.wantOutcome(l, -1)
}

func TestAttemptsReportTheFirstFailureByName(t *testing.T) {
	w := newWorld(t, 1, nil)
	free, l := w.occupy("b"), w.begin(600, -200, -200, -200)
	w.lead(l, hooks{"await b": free})
	w.wantOutcome(l, 1)

	l = w.begin(199, 0, -200, 1)
	w.lead(l, nil).want("try b, try c, try d, try c, decide a")
	w.wantOutcome(l, 2)

	// Both steps would fail before another transaction, and neither does after it. At no moment is c the first to fail.
	l = w.begin(220, -110, -110)
	lastFirst := func(count, _ int, f func(int) error) error {
		w.must(f(count - 1))
		_ = group.Transact(t.Context(), w.withKey(""), objectBank.add.On("b", 10), objectBank.add.On("c", 10), objectBank.add.On("d", -20))
		for range 2 {
			w.must(TransactionErrands(w.groups["b"])[0](t.Context(), w))
		}
		return inTurn(count-1, 1, f)
	}
	w.must(Coordinate(t.Context(), w, lastFirst, "a", l, nil))
	w.wantOutcome(l, -1)
}

func TestAttemptsEndWholeInABackupOfAnyMoment(t *testing.T) {
	for _, at := range []string{"try c", "fallback a", "release c", "release d", "await c", "decide a"} {
		for _, aborts := range []bool{false, true} {
			w := newWorld(t, 1, nil)
			free, l := w.occupy("b"), w.begin(-3, 1, 1, 1)
			w.lead(l, hooks{"await b": free, at: func() bool { w.backUpOne(); return true }})
			w.wantOutcome(l, -1)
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
