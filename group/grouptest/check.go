package grouptest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// A call is checked by having other replicas apply it too. That takes as long as it takes to copy the state, so in long loops,
// and if the state is large, only some calls are checked.
const (
	replicas        = 16
	largeState      = 4 << 10 // from this size on, there are replicasOfLarge
	replicasOfLarge = 2
	copiedAtFirst   = 4 << 20 // bytes
	copiedPerCall   = 2 << 10 // on average, after that
)

// checks returns how many replicas check a call of an operation, 0 for none. The first call is always checked.
func (g *Group) checks(operation string) int {
	n := replicas
	if g.size >= largeState {
		n = replicasOfLarge
	}
	g.budget += copiedPerCall
	if g.checked[operation] && n*g.size > g.budget {
		return 0
	}
	g.checked[operation] = true
	g.budget = max(0, g.budget-n*g.size)
	return n
}

// snapshot returns an image of the group as it is, or nil if a snapshot fails.
func (g *Group) snapshot() *image {
	if g.taken == nil {
		now, err := imageOf(g.live)
		if err != nil {
			g.fail("%s: a snapshot fails: %v", g.last, err)
			return nil
		}
		g.taken, g.size = now, now.size()
	}
	return g.taken
}

// checkFirst checks that all replicas begin with the same state.
func (g *Group) checkFirst(first func() (group.Machine, error)) {
	now := g.snapshot()
	if now == nil {
		return
	}
	g.checkRestore(now)
	atOtherTimes(g.checks(g.last), func() {
		machine, err := first()
		if err != nil {
			g.fail("%s is not always the same: %v", g.last, err)
			return
		}
		r := g.newReplica(1, machine)
		if again, err := imageOf(r); err == nil && !bytes.Equal(again.state, now.state) {
			place, inA, inB := stateDifference(outcome{replica: g.live, after: now}, outcome{replica: r, after: again})
			g.fail("%s is not always the same: %s is %s and %s", g.last, place, inA, inB)
		}
	})
}

// checkRestore checks that a snapshot of the group brings its state back.
func (g *Group) checkRestore(now *image) {
	r, err := now.restore()
	if err != nil {
		g.fail("%s: a snapshot cannot be restored: %v", g.last, err)
		return
	}
	again, err := imageOf(r)
	if err != nil {
		g.fail("%s: a snapshot fails after a restore: %v", g.last, err)
		return
	}
	if !bytes.Equal(now.state, again.state) {
		place, was, is := stateDifference(outcome{replica: g.live, after: now}, outcome{replica: r, after: again})
		g.fail("%s: a snapshot does not bring the same state back: %s was %s and is %s", g.last, place, was, is)
	}
}

// checkEntry has other replicas apply an entry that the group has applied to the state before.
func (g *Group) checkEntry(n int, before *image, entry []byte, mine outcome) {
	after := g.snapshot()
	if after == nil {
		return
	}
	g.checkRestore(after)
	mine.after = after
	var others []outcome
	apply := func() { others = append(others, outcomeAfter(before, entry)) }
	atOtherTimes(n, apply)
	first := slices.IndexFunc(others, func(o outcome) bool { return g.compare(mine, o) != "" })
	if first < 0 {
		return
	}
	// All others were restored from a snapshot. If they agree, the snapshot is to blame.
	what := g.compare(mine, others[first])
	atOtherTimes(replicas, apply)
	if slices.ContainsFunc(others[1:], func(o outcome) bool { return g.compare(others[0], o) != "" }) {
		g.fail("%s is not deterministic. Replicas with the same state applied it, and %s. "+
			"Take the time from group.Meta, use no random numbers, and do not depend on the order of a map", g.last, what)
	} else {
		g.fail("%s acts differently after a restore from a snapshot, which lacks a part of the state: %s", g.last, what)
	}
}

// checkAnswer checks that a query has not changed the state, and that it gives the same answer after a restore.
func (g *Group) checkAnswer(before *image, query, result []byte, err error) {
	g.taken = nil
	after := g.snapshot()
	if after == nil {
		return
	}
	if !bytes.Equal(before.state, after.state) {
		r, err := before.restore()
		if err != nil {
			return
		}
		place, was, is := stateDifference(outcome{replica: r, after: before}, outcome{replica: g.live, after: after})
		g.fail("%s changes the state: %s was %s and is %s", g.last, place, was, is)
		return
	}
	restored, err2 := before.restore()
	if err2 != nil {
		return
	}
	mine, other := outcome{runs: []protocol.Run{{Result: result, Err: err}}}, g.queryOutcome(restored, query)
	if g.compare(mine, other) == "" {
		return
	}
	// An answer that depends on the clock, or on the order of a map, changes on one replica too.
	for range 2 * replicas {
		if g.compare(mine, g.queryOutcome(g.live, query)) != "" || g.compare(other, g.queryOutcome(restored, query)) != "" {
			return
		}
	}
	g.fail("%s answers differently after a restore from a snapshot, which lacks a part of the state: %s", g.last, g.compare(mine, other))
}

func (g *Group) queryOutcome(r *rsm.State, query []byte) outcome {
	result, err := r.Query(query, feature.Newest)
	return outcome{runs: []protocol.Run{{Result: result, Err: err}}}
}

// checkView checks that a query has not changed the state of an object.
func (g *Group) checkView(before *image) {
	r, err := before.restore()
	if err != nil || g.live.Object.Blank() {
		return
	}
	was, ok := stateOf(r.View())
	if is, _ := stateOf(g.live.View()); ok && !reflect.DeepEqual(was.Interface(), is.Interface()) {
		if place, inA, inB := difference(was, is); place != "" {
			g.fail("%s changes the state: %s was %s and is %s", g.last, place, inA, inB)
		}
	}
}

// compare says what differs between two replicas, in words that follow "and". It returns "" if nothing does.
func (g *Group) compare(a, b outcome) string {
	if text := [2]string{errorText(a.err), errorText(b.err)}; text[0] != text[1] {
		return fmt.Sprintf("it returned %s and %s", text[0], text[1])
	}
	for i := range min(len(a.runs), len(b.runs)) {
		inA, inB := &a.runs[i], &b.runs[i]
		if text := [2]string{errorText(inA.Err), errorText(inB.Err)}; text[0] != text[1] {
			return fmt.Sprintf("it returned %s and %s", text[0], text[1])
		}
		if !bytes.Equal(inA.Result, inB.Result) {
			return fmt.Sprintf("it returned %s and %s", g.resultText(inA.Result), g.resultText(inB.Result))
		}
	}
	if a.after == nil || b.after == nil {
		return ""
	}
	if a.replica.Sealed != b.replica.Sealed {
		return "it ended the group on some of them only"
	}
	if !bytes.Equal(a.after.state, b.after.state) {
		place, inA, inB := stateDifference(a, b)
		return fmt.Sprintf("%s became %s and %s", place, inA, inB)
	}
	if bytes.Equal(a.after.head, b.after.head) {
		return ""
	}
	if ofA, ofB := slices.Collect(a.replica.Timers.All()), slices.Collect(b.replica.Timers.All()); !reflect.DeepEqual(ofA, ofB) {
		inA, inB := firstUnequal(ofA, ofB, func(t *timers.Timer) string {
			return fmt.Sprintf("%s %q at %s, %x", t.Operation, t.Key, time.Unix(0, t.At).UTC().Format(time.RFC3339Nano), t.Command)
		})
		return fmt.Sprintf("they have the timers %s and %s", inA, inB)
	}
	if ofA, ofB := a.replica.Effects.Ordered(), b.replica.Effects.Ordered(); !reflect.DeepEqual(ofA, ofB) {
		inA, inB := firstUnequal(ofA, ofB, func(e *timers.Effect) string {
			return fmt.Sprintf("%d: %s %q, %s", e.Position(), e.Action, e.Key, g.effectArgument(e))
		})
		return fmt.Sprintf("they have the effects %s and %s", inA, inB)
	}
	return ""
}

// firstUnequal returns the first elements that differ, as text.
func firstUnequal[E any](a, b []E, text func(E) string) (inA, inB string) {
	for i := range max(len(a), len(b)) {
		inA, inB = "none", "none"
		if i < len(a) {
			inA = text(a[i])
		}
		if i < len(b) {
			inB = text(b[i])
		}
		if inA != inB {
			break
		}
	}
	return shorten(inA), shorten(inB)
}

// stateDifference returns where the states of two replicas differ. Their snapshots do.
func stateDifference(a, b outcome) (place, inA, inB string) {
	stateA, ok := stateOf(a.replica.Machine())
	if ok {
		stateB, _ := stateOf(b.replica.Machine())
		place, inA, inB = difference(stateA, stateB)
	}
	if place == "" {
		x, y, at := a.after.state, b.after.state, 0
		for at < min(len(x), len(y)) && x[at] == y[at] {
			at++
		}
		return fmt.Sprintf("the snapshot from byte %d on", at), shorten(fmt.Sprintf("%q", x[at:])), shorten(fmt.Sprintf("%q", y[at:]))
	}
	return place, inA, inB
}

func errorText(err error) string {
	if err == nil {
		return "no error"
	}
	return fmt.Sprintf("the error %q", err)
}

// answered is a Caller that gives an answer which is there already.
type answered struct {
	group.Caller // for the rest of the interface
	result       []byte
}

func (a answered) Command(context.Context, string, []byte, ...group.CallOption) ([]byte, error) {
	return a.result, nil
}

func (a answered) Query(context.Context, string, []byte, ...group.CallOption) ([]byte, error) {
	return a.result, nil
}

// resultText returns a result of the operation that runs, in JSON if its type has that.
func (g *Group) resultText(result []byte) string {
	for _, query := range []bool{false, true} {
		if text, err := group.CallJSON(context.Background(), answered{result: result}, g.typ, "", g.operation, nil, query); err == nil {
			return shorten(string(text))
		}
	}
	return shorten(fmt.Sprintf("%q", result))
}

// atOtherTimes calls f several times, each time with another year, day and time of day on the clock that f sees.
func atOtherTimes(times int, f func()) {
	began := false
	defer func() {
		if !began && recover() != nil { // the test runs in a bubble, which cannot have another inside
			for range times {
				f()
			}
		}
	}()
	// A bubble has its own clock. The test itself may have no T, or be over already.
	synctest.Test(new(testing.T), func(*testing.T) {
		began = true
		for range times {
			time.Sleep(1131*24*time.Hour + time.Hour + time.Minute + time.Second)
			f()
		}
	})
}

// fail marks the test as failed and says why, once for each operation and problem.
func (g *Group) fail(format string, args ...any) {
	about := g.operation + format
	if !g.reported[about] {
		g.reported[about] = true
		fmt.Fprintf(g.t.Output(), "%s%s\n", callSite(), fmt.Sprintf(format, args...))
		g.t.Fail()
	}
}

// callSite returns the line of the test that called the group. Package testing would name a line of package group.
func callSite() string {
	ours := []string{"group.", "group/grouptest.", "fleet.", "fleet/client.", "internal/data/"}
	for f := range callers() {
		function, inModule := strings.CutPrefix(f.Function, "github.com/raftfleet/raftfleet/")
		if !inModule || !slices.ContainsFunc(ours, func(prefix string) bool { return strings.HasPrefix(function, prefix) }) {
			return fmt.Sprintf("%s:%d: ", filepath.Base(f.File), f.Line)
		}
	}
	return ""
}

// refuseNested returns an error if a command or query makes a call. The group would wait for itself, in a fleet too.
func refuseNested(op, name string) error {
	for f := range callers() {
		if strings.HasSuffix(f.Function, "/group.(*stateMachine).run") {
			return &group.CallError{Op: op, Group: name, Outcome: group.NotProposed, Err: errNested}
		}
	}
	return nil
}

var errNested = errors.New("commands and queries must not call groups: start an effect")

// callers returns the functions that run, the innermost first.
func callers() iter.Seq[runtime.Frame] {
	return func(yield func(runtime.Frame) bool) {
		var pcs [50]uintptr
		frames := runtime.CallersFrames(pcs[:runtime.Callers(2, pcs[:])])
		for {
			f, more := frames.Next()
			if !yield(f) || !more {
				return
			}
		}
	}
}
