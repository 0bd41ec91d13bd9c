package txfunc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/stray"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// A Misuse is the error of a call that a function must not make.
type Misuse string

func (m Misuse) Error() string { return string(m) }

// An Attempt is one run of a function. Its calls run one at a time.
type Attempt struct {
	function *Function
	ctx      context.Context // of the function
	holding  bool            // it holds each object before it calls it

	mu       turn
	steps    typedef.Steps // in the order of the calls
	calls    int           // also those that have left no step
	objects  map[string]*object
	holds    map[string]hold
	keys     keyView
	tracking tracking
	misses   []globalindex.Read // see release6.go
	conflict *Conflict
	doomed   error // see Doom and Nest
	twice    bool  // see typedef.TrialAnswer.Twice
	over     bool
	watch    *stray.Run
}

// A turn is a mutex that is held across calls. To wait for a channel does not stop the virtual time of a test, and can end with a context.
type turn chan struct{}

func (t turn) Lock()   { t <- struct{}{} }
func (t turn) Unlock() { <-t }

func (t turn) LockWithin(ctx context.Context) error {
	select {
	case t <- struct{}{}:
		return nil
	default:
	}
	select {
	case t <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// An object is what an attempt knows about one that it has called.
type object struct {
	claim
	steps  typedef.Steps
	ticket uint64
	absent bool // it did not exist at the last call
	busy   bool // its leader has lost the record
}

// Call tries a command or query. The answer is Answered or Failed.
func (a *Attempt) Call(ctx context.Context, to Object, query bool, body []byte) (typedef.TrialAnswer, error) {
	if err := a.mu.LockWithin(ctx); err != nil {
		return typedef.TrialAnswer{}, &GaveUp{Object: to.Name, Err: err}
	}
	defer a.mu.Unlock()
	if err := a.probeMisses(ctx, to); err != nil {
		return typedef.TrialAnswer{}, err
	}
	return a.call(ctx, to, query, body)
}

func (a *Attempt) call(ctx context.Context, to Object, query bool, body []byte) (typedef.TrialAnswer, error) {
	o, err := a.open(ctx, to)
	if err != nil {
		return typedef.TrialAnswer{}, err
	}
	steps := append(o.steps, typedef.Step{Group: to.Name, Type: to.Type, Query: query, Body: body, Role: typedef.Succeeded})
	answer, err := a.tryWithKeys(ctx, to, o, steps)
	if answer.Unfit && !query && !a.function.plan[to.Name].writes { // with replicas, the object finds a leader whose build has the command
		answer.Status, o.writes = typedef.Conflicted, true
	}
	missing := answer.Status == typedef.Missing
	switch {
	case missing && len(o.steps) == 0:
		o.Object, o.absent = to, true
		return answer, err
	case err != nil && !missing:
		return answer, err
	case missing, answer.Status == typedef.Conflicted, o.absent && !answer.Absent &&
		len(o.steps) == 0, a.holds[to.Name].absent && answer.Ticket != 0 && !answer.Absent:
		a.conflict = &Conflict{to.Name}
		return typedef.TrialAnswer{}, a.conflict
	}
	step := &steps[len(o.steps)]
	step.Settle(answer)
	a.function.unique = cmp.Or(a.function.unique, answer.Ticket)
	o.Object, o.steps, o.ticket, o.absent, o.writes = to, steps, answer.Ticket, answer.Absent, o.writes || !step.Query
	a.steps, a.twice = append(a.steps, *step), a.twice || answer.Twice
	return answer, nil
}

// An object gets Short trials from so many earlier calls on. It takes more if its record was lost, as that keeps happening in a busy object.
const shortFrom, shortFromIfBusy = 2, 64

// try sends the last of an object's steps.
func (a *Attempt) try(ctx context.Context, to Object, o *object, steps typedef.Steps) (typedef.TrialAnswer, error) {
	earlier, holding := len(o.steps), a.holdsAfter(to.Name)
	if o.ticket != 0 && (earlier >= shortFromIfBusy || earlier >= shortFrom && !o.busy) {
		answer, err := a.function.Fleet.Try(ctx, to,
			typedef.Trial{Steps: steps[earlier:], Ticket: o.ticket, Short: true, Holding: holding})
		if answer.Status != typedef.Forgotten {
			return answer, err
		}
		o.busy = true
	}
	return a.function.Fleet.Try(ctx, to, typedef.Trial{Steps: steps, Ticket: o.ticket, Holding: holding})
}

// open returns the object for a call, or why the call cannot be made.
func (a *Attempt) open(ctx context.Context, to Object) (*object, error) {
	if err := a.usable(); err != nil {
		return nil, err
	}
	if err := a.countCall(); err != nil {
		return nil, err
	}
	o := a.objects[to.Name]
	switch {
	case o != nil && len(o.steps) > 0 && o.Type != to.Type:
		return nil, Misuse(fmt.Sprintf("the transaction has called it with the type %q, and now with %q", o.Type, to.Type))
	case o != nil:
		return o, nil
	case !a.hasRoomFor(to.Name):
		return nil, Misuse(fmt.Sprintf("a transaction has at most %d objects, including that of its key", typedef.MaxGroups))
	}
	if a.objects == nil {
		a.objects, a.steps = make(map[string]*object), make(typedef.Steps, 0, 4)
	}
	o = &object{claim: claim{Object: to}, steps: make(typedef.Steps, 0, 2)}
	a.objects[to.Name] = o
	if a.holding && !a.holdLate(ctx, to) {
		a.conflict = &Conflict{to.Name}
		return nil, a.conflict
	}
	return o, nil
}

func (a *Attempt) countCall() error {
	a.calls++
	if a.calls > typedef.MaxSteps || a.calls == typedef.MaxSteps && a.function.storesValue() {
		return Misuse(fmt.Sprintf("a transaction makes at most %d calls, and its key counts as one", typedef.MaxSteps))
	}
	return nil
}

func (a *Attempt) usable() error {
	switch {
	case a.over:
		return Misuse("the transaction is over: use tx only until the function returns")
	case a.conflict != nil:
		return a.conflict
	}
	return nil
}

func (a *Attempt) hasRoomFor(name string) bool {
	count := len(a.objects) + 1
	if key := a.function.Key; key != nil && key.Name != name && a.objects[key.Name] == nil {
		count++
	}
	return count <= typedef.MaxGroups
}

// Usable returns an error if the attempt takes no more calls.
func (a *Attempt) Usable() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.usable()
}

// Doom keeps the attempt from committing, after an error that a commit could not validate.
func (a *Attempt) Doom(err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.doomed == nil && !a.over {
		a.doomed = err
	}
}

// Nest runs a function as a part of the attempt. Its commands cannot be undone by themselves, so if it fails after one of them, nothing commits.
func (a *Attempt) Nest(body func() error) (err error) {
	a.mu.Lock()
	first, err := len(a.steps), a.usable()
	a.mu.Unlock()
	if err != nil {
		return err
	}
	returned := false
	defer func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		failure := err
		if !returned {
			failure = errors.New("it has panicked")
		}
		if failure != nil && a.doomed == nil && writes(a.steps[first:]) {
			a.doomed = fmt.Errorf("a nested transaction has failed after a command, so the whole transaction fails: %w", failure)
		}
	}()
	err = body()
	returned = true
	return err
}

func writes(steps typedef.Steps) bool {
	for i := range steps {
		if !steps[i].Query {
			return true
		}
	}
	return false
}

// run makes the attempt. If again is true, the error says why the function must run again.
func (a *Attempt) run() (again bool, err error) {
	defer a.releaseAll()
	defer a.close() // also if the goroutine exits
	if a.holding {
		a.holdPlanned()
	}
	returned := false
	defer func() {
		if returned {
			return
		}
		// To panic again before this frame is gone keeps the function's stack in the report.
		if p := recover(); p != nil {
			if again, err = a.finish(nil, false); err == nil {
				panic(p)
			} else if !again {
				err = a.unchecked(err, fmt.Errorf("panic: %v", p))
			}
		}
	}()
	value, own := a.runBody()
	returned = true
	if a.close(); own == nil {
		own = a.doomed
	}
	switch again, err = a.finish(value, own == nil); {
	case err == nil:
		return false, own
	case again, a.commits(own == nil):
		return again, err
	}
	return false, a.unchecked(err, own)
}

func (a *Attempt) runBody() ([]byte, error) {
	if a.function.Watched {
		var held []string
		for name, h := range a.holds {
			if h.isActive() {
				held = append(held, name)
			}
		}
		slices.Sort(held)
		a.watch = stray.Begin(held)
		defer a.watch.End()
	}
	return a.function.Body(a)
}

// unchecked returns the error for a run of which nobody knows whether it has seen a consistent state. own is that of the function, or nil.
func (a *Attempt) unchecked(err, own error) error {
	if ended := a.ctx.Err(); ended != nil && errors.Is(own, ended) { // it tells which object has taken the time
		err, own = own, nil
	}
	return &GaveUp{Err: err, Unconfirmed: own}
}

// commits reports whether the attempt has anything to commit, given whether its function has succeeded.
func (a *Attempt) commits(succeeded bool) bool {
	return succeeded && (a.function.Key != nil || writes(a.steps))
}

func (a *Attempt) close() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.over = true
}

// finish commits the calls, or only checks that they have read one consistent state.
func (a *Attempt) finish(value []byte, succeeded bool) (again bool, err error) {
	a.close()
	switch f := a.function; {
	case a.conflict != nil:
		return true, a.conflict
	case a.twice && !f.rehearsed:
		f.rehearsed = true
		return true, errRehearsed
	case a.commits(succeeded):
		err = a.commit(value)
	default:
		err = a.check()
	}
	_, again = errors.AsType[*Conflict](err)
	return again, err
}
