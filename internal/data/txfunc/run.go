// Package txfunc is the caller's side of group.Atomically. It runs a function whose calls are tried at their objects' leaders, commits these
// calls as one transaction, and runs the function again after a conflict. The leader's side is package attempt.
//
// It has no clock and starts no goroutine, so it runs unchanged on a node, in a client, in the simulator and in package grouptest.
package txfunc

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// optimisticAttempts is how many conflicts a function has before it holds its objects.
const optimisticAttempts = 2

// An Object is what a function calls.
type Object struct {
	Name, Type string
	OnDemand   *calloption.OnDemand
}

// A Fleet carries out the requests of a function.
type Fleet interface {
	// Try sends a trial. If there is no such group, the answer is Missing, and the error is the one for the function.
	Try(context.Context, Object, typedef.Trial) (typedef.TrialAnswer, error)
	// ReadIndex reads a global index outside of the transaction. An index that is not ready is an error.
	ReadIndex(context.Context, *globalindex.Read) (globalindex.Result, error)
	// Transact commits steps, or manages holds. The error is a *Conflict if the function must run again. That of a commit
	// can be a *Gone.
	Transact(context.Context, typedef.Steps) (results [][]byte, err error)
}

// A Conflict ends an attempt. Its Object is globalindex.Reserved if the cause is a unique key.
type Conflict struct{ Object string }

func (c *Conflict) Error() string { return fmt.Sprintf("group %q: %s", c.Object, typedef.Conflict) }

// Gone is the error of a commit that has not found an object, and could not create it.
type Gone struct {
	Object string
	Err    error
}

func (g *Gone) Error() string { return g.Err.Error() }

// A Key is an idempotency key and the object that stores it.
type Key struct {
	Object
	Text string
	// Listed replaces Text if the function stands in for listed steps, whose key the Fleet adds to the commit. See
	// typedef.Concludes.
	Listed string
}

// Step returns the step that stores a value under the key.
func (k *Key) Step(value []byte) typedef.Step {
	s := typedef.Step{Group: k.Name, Type: k.Type, Query: true, Role: typedef.KeepsValue, Key: k.Text, Value: value}
	if k.Listed != "" {
		s.Role, s.Seen = typedef.Concludes, []byte(k.Listed)
	}
	return s
}

// A Function is one call of group.Atomically.
type Function struct {
	Fleet Fleet
	Key   *Key // may be nil
	// Body runs the function once. With a Key, it returns the encoded value.
	Body func(*Attempt) (value []byte, err error)
	// Watched says that Body is the application's code, which may call objects outside the transaction. See package stray.
	Watched bool

	stray          string // a held object to which the function has sent such a command
	strayConflicts int    // runs that have then had a conflict in that object

	conflicts int
	unique    uint64           // see nextHoldID
	patience  int              // how many more attempts take no holds
	overruns  int              // attempts that have had a conflict in spite of a hold
	exhausted int              // those of them that had used all its time
	plan      map[string]claim // what the next attempt holds
	contended map[string]claim // the objects that have had conflicts
	absences  map[string]absence
	rehearsed bool // see typedef.TrialAnswer.Twice
}

// A claim is an object that an attempt has called.
type claim struct {
	Object
	writes bool
}

// An absence says how to hold an object that a function has found absent, and only reads.
type absence uint8

const (
	quiet absence = iota + 1 // it has caused no conflict, so a request for a hold would only take time
	// It has appeared while the function held its objects, so the hold creates it for a while.
	comesAndGoes
)

// GaveUp is the error of a function that could not go on, and has applied nothing.
type GaveUp struct {
	Object      string // may be empty if Err names one
	Conflicts   int
	Overran     bool   // some of them came after a hold had ended
	Stray       string // a held object that the function has called outside the transaction, or empty
	Err         error
	Unconfirmed error // what the last run has returned, if anything
}

func (e *GaveUp) Error() string { return e.Err.Error() }
func (e *GaveUp) Unwrap() error { return e.Err }

// ErrTooSlow ends a function that has twice used all the time of its holds, and has then had a conflict.
var ErrTooSlow = errors.New("its function takes too long for objects that other calls keep changing")

// ErrStrayCalls ends a function that defeats its own holds, so that it cannot be sure to finish.
var ErrStrayCalls = errors.New("the transaction keeps conflicting with its own calls")

// maxStrayConflicts is more than 1, because a function may well change an object once in that way, and then commit.
const maxStrayConflicts = 3

// errRehearsed ends the first attempt in a fleet for tests.
var errRehearsed = errors.New("the function runs once more")

// Run runs the function until it commits or fails. If the key has a value already, Run returns that, and stored is true.
func (f *Function) Run(ctx context.Context) (value []byte, stored bool, err error) {
	value, stored, err = f.run(ctx)
	if gaveUp, is := err.(*GaveUp); is {
		gaveUp.Conflicts, gaveUp.Overran, gaveUp.Stray = f.conflicts, f.overruns > 0, f.stray
	}
	return value, stored, err
}

func (f *Function) run(ctx context.Context) (value []byte, stored bool, err error) {
	f.patience = optimisticAttempts
	for last := ""; ; {
		if err := ctx.Err(); err != nil {
			return nil, false, &GaveUp{Object: last, Err: err}
		}
		if value, stored, err = f.lookUp(ctx); err != nil {
			return nil, false, &GaveUp{Object: f.Key.Name, Err: err}
		} else if stored {
			return value, true, nil
		}
		a := &Attempt{function: f, ctx: ctx, mu: make(turn, 1), holding: f.patience <= 0}
		again, err := a.run()
		strays := a.watch.End()
		if len(strays) > 0 {
			f.stray = strays[0]
		}
		if !again {
			return nil, false, err
		}
		if conflict, is := errors.AsType[*Conflict](err); is {
			last = conflict.Object
			if err := a.cannotCreate(last); err != nil {
				return nil, false, err
			}
			f.learn(a, last)
			f.report(last)
			if slices.Contains(strays, last) {
				f.stray = last
				f.strayConflicts++
			}
			if f.strayConflicts == maxStrayConflicts {
				return nil, false, &GaveUp{Object: last, Err: ErrStrayCalls}
			}
			if f.exhausted == 2 {
				return nil, false, &GaveUp{Object: last, Err: ErrTooSlow}
			}
			if last == globalindex.Reserved && f.patience <= 0 {
				a.awaitKeys()
			}
		}
	}
}

// ErrKeyReused is returned for a key that belongs to another kind of call.
var ErrKeyReused = errors.New("the key was reused")

func (f *Function) storesValue() bool { return f.Key != nil && f.Key.Listed == "" }

func (f *Function) lookUp(ctx context.Context) (value []byte, stored bool, err error) {
	if !f.storesValue() {
		return nil, false, nil
	}
	switch a, err := f.Fleet.Try(ctx, f.Key.Object, typedef.Trial{Mode: typedef.LookUp, Key: f.Key.Text}); {
	case err != nil:
		return nil, false, err
	case a.Status == typedef.KeyReused:
		return nil, false, ErrKeyReused
	default:
		return a.Result, a.Status == typedef.Answered, nil
	}
}

// learn decides after a conflict what the next attempt holds.
func (f *Function) learn(a *Attempt, cause string) {
	f.conflicts++
	f.patience--
	o := a.objects[cause]
	if o != nil && f.Key != nil && f.Key.Name == cause {
		o.writes = true // the key, so the commit needs its replicas
	}
	switch h := a.holds[cause]; {
	case h.id != nil && !h.afterCalls:
		// The function has outlasted its hold. It tries without one for longer each time, so that a slow function does not keep stopping others.
		f.patience = 1 << min(f.overruns, 10)
		f.overruns++
		if h.renewal == typedef.HoldExhausted {
			f.exhausted++
		}
	case o != nil && o.ticket == 0 && o.writes:
		f.patience = 0 // only an object with replicas can keep a record, and a hold gives it those
	}
	if len(f.contended) >= typedef.MaxGroups || f.contended == nil {
		f.contended, f.absences = make(map[string]claim), make(map[string]absence)
	}
	if o != nil {
		f.contended[cause] = o.claim
	}
	if cause == globalindex.Reserved && a.holding { // a key cannot be held, but its owner can
		for _, owner := range a.keys.observedOwners(maxHeldOwners) {
			f.contended[owner.Name] = claim{Object: owner}
		}
	}
	f.learnAbsences(a, cause)
	f.plan = maps.Clone(f.contended)
	if f.Key != nil {
		f.plan[f.Key.Name] = claim{Object: f.Key.Object}
	}
	for name, o := range a.objects {
		f.plan[name] = o.claim
	}
}

// maxHeldOwners limits how many objects one conflict over keys adds to the plan.
const maxHeldOwners = 4

func (f *Function) learnAbsences(a *Attempt, cause string) {
	for name, o := range a.objects {
		switch _, contended := f.contended[name]; {
		case f.absences[name] == comesAndGoes, name == cause && a.holds[name].absent:
			f.absences[name] = comesAndGoes
		case o.absent && !o.writes && !contended:
			f.absences[name] = quiet
		default:
			delete(f.absences, name)
		}
	}
}
