package model

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// A Peek is a query of a few rows. Unlike all other answers, its answer outlasts most changes of the object.
type Peek struct {
	Span  Span
	Noisy bool // the answer also has a number that differs each time
}

func (t *tableSet) peek(m group.Meta, p Peek) (a Answer, err error) {
	var rows []Row
	for r, err := range t.rangeOf(m, p.Span).All() {
		if err != nil {
			return a, err
		}
		if rows = append(rows, r); len(rows) == p.Span.Limit {
			break
		}
	}
	if a.View = brief(rows); p.Noisy {
		a.Number = float64(t.app.counter.Add(1))
	}
	return a, nil
}

// newStamp returns a text that no other run of a command gets.
func (a *App) newStamp(m group.Meta, s *Script) string {
	return fmt.Sprintf("#%d has run as number %d at %v", s.ID, a.counter.Add(1), m.Time.Sub(a.start))
}

// A conclusion is the value of a function, or its error or panic.
type conclusion struct {
	Outcome Outcome
	Stamps  []string
}

func (c conclusion) Error() string { return string(c.Outcome) }

// A functionRun is one call of group.Atomically, and the Caller through which it reaches the fleet.
type functionRun struct {
	group.Caller
	r    *runner
	port Port
	call *Call

	runs          int
	breaks        []Break // that the present run has yet to take
	holding, dead bool
	lastErr       error // of a call through tx
	reached       map[string]bool
}

// mostRuns is far more than the other calls of a case can explain.
const mostRuns = 50

var errDead = errors.New(string(died))

func (f *functionRun) Query(ctx context.Context, name string, query []byte, opts ...group.CallOption) ([]byte, error) {
	if f.dead {
		return nil, errDead
	}
	return f.Caller.Query(ctx, name, query, opts...)
}

// Command sends a hold or a commit. From then on, objects may stay that were created for the function's commands.
func (f *functionRun) Command(ctx context.Context, name string, command []byte, opts ...group.CallOption) ([]byte, error) {
	if f.dead {
		return nil, errDead
	}
	f.r.observe(func(time.Duration) {
		for _, p := range f.call.Parts {
			f.r.model.abandoned[p.Name] = f.r.model.abandoned[p.Name] || p.Script != nil
		}
	})
	steps, _ := typedef.StepsFormat.Decode(command)
	f.holding = steps[0].Role.ManagesHolds() && steps[0].Role != typedef.Release
	f.reach("hold", f.holding)
	f.reach("commit beside an absent object", steps[len(steps)-1].Role == typedef.Absent)
	return f.Caller.Command(ctx, name, command, opts...)
}

func (f *functionRun) reach(what string, holds bool) {
	if holds {
		f.reached[what] = true
	}
}

// atomically makes a call that is a function.
func (r *runner) atomically(ctx context.Context, p Port, c *Call) (Outcome, error) {
	f := &functionRun{Caller: p.Caller, r: r, port: p, call: c, reached: make(map[string]bool)}
	end, err := f.run(ctx)
	if own, is := errors.AsType[conclusion](err); is {
		end, err = own, f.lastErr
	} else if err != nil {
		end = conclusion{Outcome: told(err)}
	}
	if f.runs == mostRuns {
		end = conclusion{Outcome: "it conflicts forever"}
	} else if f.dead {
		end = conclusion{Outcome: died}
	}
	for _, stamp := range end.Stamps {
		r.sawStamp(stamp)
	}
	f.count(end.Outcome)
	return end.Outcome, err
}

// run returns the function's own panic as an error.
func (f *functionRun) run(ctx context.Context) (end conclusion, err error) {
	defer func() {
		p := recover()
		if own, is := p.(conclusion); is {
			err = own
		} else if p != nil {
			panic(p)
		}
	}()
	body := func(tx group.Caller) (conclusion, error) { return f.body(ctx, tx) }
	if n := f.call.first(); f.call.Key != "" {
		key := f.r.app.ops[n.kind()].keyIn(n.String(), f.call.Key)
		if request := f.call.Function.For; request != nil {
			key = key.For(*request...)
		}
		return group.AtomicallyWithKey(ctx, f, key, body)
	}
	return group.Atomically(ctx, f, body)
}

func (f *functionRun) body(ctx context.Context, tx group.Caller) (end conclusion, err error) {
	if f.runs++; f.runs == mostRuns {
		f.dead = true
	}
	f.breaks = slices.DeleteFunc(slices.Clone(f.call.Function.Breaks), func(b Break) bool { return b.Run != f.runs })
	end.Outcome = f.call.decide(func(i int) Outcome {
		f.takeBreaks(ctx, func(b Break) bool { return b.Before <= i })
		answer, err := f.r.app.callPart(ctx, tx, f.call.Parts[i])
		switch f.lastErr = err; {
		case err == nil:
			end.Stamps = append(end.Stamps, answer.Stamp)
			return succeeded(answer.View)
		case told(err) == unknown: // the function returns this error, so nothing is applied
			return notDone
		}
		return told(err)
	})
	f.takeBreaks(ctx, func(Break) bool { return true })
	switch {
	case end.Outcome.succeeded():
		return end, nil
	case class(string(end.Outcome)) == string(panics)+" of the function":
		panic(end)
	}
	return conclusion{}, end
}

func (f *functionRun) takeBreaks(ctx context.Context, due func(Break) bool) {
	for _, b := range f.breaks {
		switch {
		case !due(b) || f.dead || ctx.Err() != nil:
		case b.Call != nil:
			f.reach("meet a call while they hold", f.holding)
			f.r.job(b.Call, 0)(ctx, f.port)
		case b.Dies:
			f.reach("die while they hold", f.holding)
			f.dead = true
		case f.port.Sleep != nil:
			f.reach("outlast a hold", f.holding && b.Pause > time.Second)
			f.port.Sleep(ctx, b.Pause)
		}
	}
	f.breaks = slices.DeleteFunc(f.breaks, due)
}

// count adds what the call has reached to the counts of the case.
func (f *functionRun) count(outcome Outcome) {
	f.r.observe(func(now time.Duration) {
		m, ok := &f.r.model, outcome.succeeded()
		f.r.trace(now, "a function has run %d times %q", f.runs, slices.Sorted(maps.Keys(f.reached)))
		f.reach("end with "+class(string(outcome)), true)
		f.reach("get a stored value", ok && f.runs == 0)
		f.reach("get the stored value of their request", ok && f.runs == 0 && f.call.Function.For != nil)
		f.reach("lose their key while they run", outcome == keyReused && f.runs > 0 && f.call.Function.For != nil)
		f.reach("commit after a fault", ok && m.shaken)
		f.reach("commit with an old build", ok && m.upgraded < Nodes)
		f.reach("commit during a backup", ok && m.saved != nil)
		f.reach("commit after a restore", ok && f.r.restored)
		f.reach("meet a full disk", f.r.doing == FillDisks)
		f.reach("meet release 5", m.release5)
		for what := range f.reached {
			f.r.report.Counts["functions that "+what]++
		}
	})
}
