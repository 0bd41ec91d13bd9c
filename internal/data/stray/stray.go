// Package stray notices the calls that a transaction function makes outside its transaction, through a node or a
// client. Such a call has the same arguments as any other, so only its goroutine shows where it comes from. Calls from
// goroutines that the function has started go unnoticed.
//
// It costs one atomic load per call while no function holds an object, and no test has called Forbid.
package stray

import (
	"bytes"
	"context"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// A Run is one run of a function. A nil Run is not watched.
type Run struct {
	goroutine uint64
	held      []string

	// Only the run's goroutine uses these.
	changed  []string // the held objects that got a command
	reported bool
}

var (
	watching atomic.Int32 // len(runs)
	mu       sync.RWMutex
	runs     []*Run
	report   atomic.Pointer[func(problem string)]
)

// Forbid has every stray call in the process reported, at most one for each run, until allow is called.
func Forbid(to func(problem string)) (allow func()) {
	before := report.Swap(&to)
	return func() { report.Store(before) }
}

// Begin watches the calling goroutine, whose function holds some objects. That goroutine must call End.
func Begin(held []string) *Run {
	if len(held) == 0 && report.Load() == nil {
		return nil
	}
	forbid("group.Atomically", "")
	r := &Run{goroutine: goroutine(), held: held}
	mu.Lock()
	defer mu.Unlock()
	runs = append(runs, r)
	watching.Add(1)
	return r
}

// End returns the held objects to which the function has sent a stray command. Further calls return the same.
func (r *Run) End() (changed []string) {
	if r == nil {
		return nil
	}
	mu.Lock()
	defer mu.Unlock()
	if i := slices.Index(runs, r); i >= 0 {
		runs = slices.Delete(runs, i, i+1)
		watching.Add(-1)
	}
	return r.changed
}

// Command must be called before a command or transaction is sent. If a function on this goroutine holds an object that
// the call would change, Command returns the object's name. The call then has to wait until the hold expires.
func Command(name string, body []byte, opts []calloption.Option) (held string) {
	if watching.Load() == 0 {
		return ""
	}
	o := calloption.Resolve(opts)
	if o.Holds {
		return ""
	}
	forbid("a command", name)
	if o.Key != "" || o.CommandID.Session != 0 { // it is applied only once, however often the function runs
		return ""
	}
	names := []string{name}
	if o.Transaction {
		names = changedBy(body)
	}
	isCalled := func(object string) bool { return slices.Contains(names, object) }
	for _, r := range runsHere(func(r *Run) bool { return slices.ContainsFunc(r.held, isCalled) }) {
		for _, object := range r.held {
			if isCalled(object) && !slices.Contains(r.changed, object) {
				r.changed, held = append(r.changed, object), object
			}
		}
	}
	return held
}

func changedBy(transaction []byte) (names []string) {
	steps, _ := typedef.StepsFormat.Borrow(transaction) // the call itself reports an error
	for i := range steps {
		if !steps[i].Query {
			names = append(names, steps[i].Group)
		}
	}
	return names
}

// Read must be called before a query is sent or a watch begins.
func Read(ctx context.Context, name string) {
	if report.Load() != nil && ctx.Value(ownKey{}) == nil {
		forbid("a query", name)
	}
}

type ownKey struct{}

// Own returns the context for a query that a transaction sends on behalf of its function.
func Own(ctx context.Context) context.Context {
	if report.Load() == nil {
		return ctx
	}
	return context.WithValue(ctx, ownKey{}, true)
}

func forbid(what, name string) {
	to := report.Load()
	if to == nil {
		return
	}
	if name != "" {
		what = fmt.Sprintf("%s of %q", what, name)
	}
	for _, r := range runsHere(func(*Run) bool { return true }) {
		if !r.reported {
			r.reported = true
			(*to)(what + " does not use the tx of the transaction function that it runs in")
		}
	}
}

// runsHere returns the runs on this goroutine that match. It asks for the goroutine only if any run matches, because
// that takes microseconds.
func runsHere(matches func(*Run) bool) (found []*Run) {
	mu.RLock()
	for _, r := range runs {
		if matches(r) {
			found = append(found, r)
		}
	}
	mu.RUnlock()
	if len(found) == 0 {
		return nil
	}
	here := goroutine()
	return slices.DeleteFunc(found, func(r *Run) bool { return here == 0 || r.goroutine != here })
}

// goroutine returns the number in the first line of a stack trace, or 0 if that has another form.
func goroutine() uint64 {
	var head [40]byte
	rest, _ := bytes.CutPrefix(head[:runtime.Stack(head[:], false)], []byte("goroutine "))
	digits, _, _ := bytes.Cut(rest, []byte(" "))
	number, _ := strconv.ParseUint(string(digits), 10, 64)
	return number
}
