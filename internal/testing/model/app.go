package model

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/group"
)

// Nodes is how many nodes a case addresses. In a simulated fleet, each stands for a zone; see package rig.
const Nodes = 3

// An App is the program of a Case, in an old and a new build. Its commands carry out scripts with the public API of package group.
type App struct {
	Bursts, Release5 bool // as in the Case
	// Slots lets a target send late copies of transactions. No type would notice that they use an object, or create one for a moment.
	Slots bool

	scripts map[int]*Script
	thens   map[int]*Script // by the script that is asked for, or that of an effect
	owners  map[int]Name    // the group of each script
	builds  [2][2]group.Type
	ops     [2]operations
	shared  map[string]int

	hasTables bool
	// MultiKeyReads counts how often a multi-key index was checked during a deploy that adds it, or gives it several keys.
	MultiKeyReads atomic.Int64
	// FillsDisks says that the case has a step FillDisks.
	FillsDisks bool

	start    time.Time
	outage   atomic.Bool
	mixed    atomic.Bool // a node may have the old build, or may not know yet that none has
	acted    func(name, id string, arg Arg)
	consumed func(source, []Item)
	stamped  func(stamp string)
	counter  atomic.Int64 // for answers that differ each time

	mu    sync.Mutex
	times map[int]time.Duration // of timers, since the start
}

// Types returns the types of the new or the old build.
func (a *App) Types(upgraded bool) []group.Type {
	build := a.builds[0]
	if upgraded {
		build = a.builds[1]
	}
	return build[:]
}

// Names returns all names that groups can have.
func Names() (all []string) {
	for n := range Name(names) {
		all = append(all, n.String())
	}
	return all
}

// Arg is the argument of commands and effects.
type Arg struct {
	Script int
	Mark   int `msgpack:",omitempty" json:",omitempty"` // only the new build has it
}

type oldArg struct{ Script int }

func argOf(s *Script) Arg {
	if s.Needs == newField {
		return Arg{s.ID, s.ID}
	}
	return Arg{Script: s.ID}
}

// Answer is the result of commands and queries.
type Answer struct {
	View   string
	Pad    []byte
	Number float64
	Stamp  string `msgpack:",omitempty" json:",omitempty"` // the last one of the object
}

// rest is the part of the state that both builds have in common.
type rest struct {
	Blocked bool
	Limits  map[string]int
	Pad     []byte
	Knot    *knot
	Stamp   string `msgpack:",omitempty" json:",omitempty"`
}

type knot struct{ Next *knot }

type oldState struct {
	Log  string
	Rest rest
}

type newState struct {
	Entries string
	Rest    rest
}

// state points into either.
type state struct {
	log *string
	*rest
}

func viewOf(log string, blocked bool, quota int) string {
	return "[" + words(" ", log, when(blocked, "blocked"), when(quota > 0, "quota=%d", quota)) + "]"
}

func entry(log string, script int, note string) string {
	return words(" ", log, strconv.Itoa(script)+note)
}

// noteOf returns what the log says of a reply.
func noteOf(view string, failed bool) string {
	if failed {
		return "<error"
	}
	return "<" + strconv.Itoa(len(view))
}

const (
	sharedQuota = 3
	stateBytes  = 8 << 10
	// tooMany is one more than a group can have of effects, and of messages to one receiver.
	tooMany = 10_001
)

var errOwn = errors.New("the script says no")

var wrapped = map[Failure]error{
	ownError: errOwn, wrapsPending: group.ErrTooManyPending, wrapsMessages: group.ErrTooManyMessages, wrapsKeys: group.ErrTooManyKeys,
	wrapsGroups: group.ErrTooManyGroups, wrapsOverload: group.ErrOverloaded,
}

// operations describe a type to callers and commands, as the new build has it. So the old build can meet what only the new one can read.
type operations struct {
	run, novel    *group.Operation[oldState, Arg, Answer]
	replied       *group.Operation[oldState, group.Reply[Arg, Answer], Answer]
	look, scrawls *group.Operation0[oldState, Answer]
	act           *group.Action[oldState, Arg]
	keyIn         func(group, key string) group.StoredKey
	tables        *tableSet
	creators      map[Creator]*group.Operation[oldState, Arg, Answer]
}

func (o *operations) of(s *Script) *group.Operation[oldState, Arg, Answer] {
	if s.Needs == newOperation {
		return o.novel
	}
	if s.Creator != "" {
		return o.creators[s.Creator]
	}
	return o.run
}

func newApp(c *Case) *App {
	a := &App{scripts: c.scripts(), thens: make(map[int]*Script), shared: map[string]int{"quota": sharedQuota}, times: make(map[int]time.Duration)}
	a.FillsDisks = slices.ContainsFunc(c.Steps, func(s *Step) bool { return s.Do == FillDisks })
	for _, s := range a.scripts {
		for _, act := range s.Acts {
			if act.Then != nil {
				a.thens[act.Script.ID] = act.Then
			}
		}
	}
	a.owners = make(map[int]Name)
	c.walkScripts(func(n Name, s *Script, _ Verb) { a.owners[s.ID] = n })
	ofOld, ofNew := func(s *oldState) state { return state{&s.Log, &s.Rest} }, func(s *newState) state { return state{&s.Entries, &s.Rest} }
	whole, cut := func(arg Arg) Arg { return arg }, func(arg oldArg) Arg { return Arg{Script: arg.Script} }
	for kind, t := range c.Types {
		a.hasTables = a.hasTables || t.Table
		newest := define(a, kind, t, true, ofOld, whole)
		a.ops[kind] = operations{
			newest.run, newest.novel, newest.replied, newest.look, newest.scrawls, newest.act, newest.KeyIn, newest.tables,
			newest.creators,
		}
		a.builds[0][kind], a.builds[1][kind] = newest.typ(t), newest.typ(t)
		if !t.Machine {
			a.builds[0][kind] = define(a, kind, t, false, ofOld, cut).typ(t)
		}
		if t.Renames {
			renamed := define(a, kind, t, true, ofNew, whole)
			renamed.Renamed("Log", "Entries")
			a.builds[1][kind] = renamed.typ(t)
		}
	}
	return a
}

type definition[S, A any] struct {
	*group.Definition[S]
	run, novel    *group.Operation[S, A, Answer]
	replied       *group.Operation[S, group.Reply[A, Answer], Answer]
	look, scrawls *group.Operation0[S, Answer]
	act           *group.Action[S, A]
	tables        *tableSet
	creators      map[Creator]*group.Operation[S, A, Answer]
}

func (d definition[S, A]) typ(t Type) group.Type {
	if !t.Hooks {
		return d.Definition
	}
	return group.WithHooks(d.Definition, group.Hooks{
		OnElected: func(string, uint64) {}, OnCommand: func(string, group.Meta, []byte, []byte, error) {}, OnQuery: func(string, []byte, []byte, error) {},
	})
}

func typeName(kind int) string { return "model-" + string(rune('a'+kind)) }

func (t Type) replicas() int {
	if t.Alone {
		return 1
	}
	return 3
}

func define[S, A any](a *App, kind int, t Type, upgraded bool, open func(*S) state, read func(A) Arg) (d definition[S, A]) {
	if t.Machine {
		d.Definition = group.Define(typeName(kind), func() *S { return new(S) })
	} else {
		d.Definition = group.DefineObject(typeName(kind), func() *S { return new(S) }).MaxStateBytes(stateBytes)
	}
	if d.Errors(errOwn).KeepKeys(keepKeys, t.MaxKeys); !t.Added {
		d.OnDemand(group.OnDemand{Replicas: t.replicas(), MaxGroups: t.MaxGroups, RemoveAfter: t.RemoveAfter})
	}
	d.tables = declareTables(a, d.Definition, t.Schema, upgraded, open)
	run := func(m group.Meta, s *S, arg A) (Answer, error) {
		return a.carryOut(m, kind, d.tables, open(s), a.scripts[read(arg).Script], a.damage(read(arg)))
	}
	if d.run = group.CommandWithMeta(d.Definition, "run", run); upgraded {
		d.novel = group.CommandWithMeta(d.Definition, "novel", run)
	}
	if t.OwnKeys {
		d.run.KeepKeys(keepKeys, t.MaxKeys)
	}
	if t.Explicit {
		d.declareCreators(run)
	}
	d.replied = group.CommandWithMeta(d.Definition, "replied", func(m group.Meta, s *S, r group.Reply[A, Answer]) (Answer, error) {
		arg := read(r.Arg)
		note := noteOf(r.Result.View, r.Error != "") + a.damage(arg) + misread(r, a.scripts[arg.Script])
		note += existenceNote(r.Is(group.ErrNotFound), r.Is(group.ErrExists))
		return a.carryOut(m, kind, d.tables, open(s), a.thens[arg.Script], note)
	})
	query := func(name string, fn func(group.Meta, *S) (Answer, error)) *group.Operation0[S, Answer] {
		if t.Table {
			return group.Query0WithMeta(d.Definition, name, fn)
		}
		return group.Query0(d.Definition, name, func(s *S) (Answer, error) { return fn(group.Meta{}, s) })
	}
	d.look = query("look", func(m group.Meta, s *S) (Answer, error) { return d.tables.answer(m, open(s)), nil })
	d.scrawls = query("scrawls", func(m group.Meta, s *S) (Answer, error) {
		answer := d.tables.answer(m, open(s))
		answer.View += d.tables.scrawl(m)
		*open(s).log += " scrawled"
		return answer, nil
	})
	d.act = group.Effect(d.Definition, "act", func(ctx context.Context, _ group.Caller, id string, arg A) error {
		if a.outage.Load() {
			return errors.New("the outside world does not answer")
		}
		a.acted(group.NameOf(ctx), id, read(arg))
		return a.result(kind, read(arg).Script)
	})
	return d
}

// damage returns a note if an argument has not arrived whole.
func (a *App) damage(arg Arg) string {
	return when(arg != argOf(a.scripts[arg.Script]), "(without its new field)")
}

// setTimes fixes the times of the timers that follow from a script, when it is first called. No two are equal.
func (a *App) setTimes(s *Script, now time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	s.walk(func(s *Script) {
		for _, act := range s.Acts {
			if act.Verb == schedule && a.times[act.Script.ID] == 0 {
				a.times[act.Script.ID] = now + act.After + time.Duration(act.Script.ID)*time.Microsecond
			}
		}
	})
}

func (a *App) timeOf(s *Script) time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.times[s.ID]
}

// carryOut is the command. It fails only at the end, so that there is something to undo.
func (a *App) carryOut(m group.Meta, kind int, tables *tableSet, st state, s *Script, note string) (Answer, error) {
	own, fails := &a.ops[kind], s.Fails != "" && (s.Always || st.Blocked)
	if err := tables.record(m, st, s, note); err != nil {
		return Answer{}, err
	}
	if s.has(bump) && st.Limits != nil {
		st.Limits["quota"]++
	}
	for _, act := range s.Acts {
		var err error
		switch key := strconv.Itoa(act.Key); act.Verb {
		case end:
			group.End(m)
		case block, unblock:
			st.Blocked = act.Verb == block
		case share:
			st.Limits = a.shared
		case schedule:
			err = own.of(act.Script).Schedule(m, key, a.start.Add(a.timeOf(act.Script)), argOf(act.Script))
		case cancelTimer:
			own.run.Cancel(m, key)
		case do:
			err = own.act.Do(m, key, argOf(act.Script))
		case cancelEffect:
			own.act.Cancel(m, key)
		case send:
			err = a.ops[act.To.kind()].of(act.Script).Send(m, act.To.String(), argOf(act.Script))
		case ask:
			err = group.Ask(m, a.ops[act.To.kind()].of(act.Script), act.To.String(), argOf(act.Script), own.replied)
		}
		if err != nil {
			return Answer{}, err
		}
	}
	if fails {
		return Answer{}, own.fail(m, st, s)
	}
	answer := tables.answer(m, st)
	switch s.Result {
	case large:
		answer.Pad = make([]byte, 300<<10)
	case huge:
		answer.Pad = make([]byte, 1100<<10)
	case notNum:
		answer.Number = math.NaN()
	}
	return answer, nil
}

func (o *operations) fail(m group.Meta, st state, s *Script) (err error) {
	switch s.Fails {
	case panics:
		panic("the script says so")
	case grows:
		st.Pad = make([]byte, stateBytes)
	case tangles:
		st.Knot = new(knot)
		st.Knot.Next = st.Knot
	case floodsEffects:
		for i := 0; i < tooMany && err == nil; i++ {
			err = o.act.Do(m, "flood"+strconv.Itoa(i), argOf(s))
		}
	case floodsMessages:
		for i := 0; i < tooMany && err == nil; i++ {
			err = o.run.Send(m, "flooded", argOf(s))
		}
	default:
		err = wrap(s.ID, wrapped[s.Fails])
	}
	return err
}

// wrap returns an error that matches cause and nothing else. Its form depends on the script, and must make no difference to anybody.
func wrap(script int, cause error) error {
	switch script % 4 {
	case 0:
		return fmt.Errorf("#%d: %w", script, cause)
	case 1:
		return fmt.Errorf("#%d (%w), so it fails", script, cause)
	case 2:
		return errors.Join(fmt.Errorf("#%d", script), cause, errors.New("and more"))
	}
	return fmt.Errorf("#%d: %w: a user has typed: %v", script, cause, quoted)
}

// quoted is an error of which some others have only the text.
var quoted = group.ErrTooManyPending

// misread returns a note if a reply does not match the error that its script returns, or matches one that it only quotes.
func misread[A any](r group.Reply[A, Answer], s *Script) string {
	own := s.Fails == ownError && strings.Contains(r.Error, errOwn.Error())
	return when(own && (!r.Is(errOwn) || r.Is(quoted)), "(with another error)")
}
