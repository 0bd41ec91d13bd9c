// Package grouptest tests a type without a fleet. The test runs one group, and moves its clock:
//
//	func TestPresenceExpires(t *testing.T) {
//		room := grouptest.New(t, rooms)
//		join.Call(t.Context(), room, "any name", "eve")
//		room.Advance(10 * time.Second)
//		...
//	}
//
// The group also looks for what would make the replicas of a fleet differ. The test fails, and says which operation is to blame
// and what differs, if
//
//   - a command is not deterministic: it depends on the clock, on random numbers or on the order of a map;
//   - a query changes the state;
//   - a snapshot does not bring the same state back;
//   - the argument of a timer or effect cannot be encoded.
//
// For that, other replicas apply each command too, so the functions of the type run more often than they are called. In long
// loops, and if the state is large, only some calls are checked. In a bubble of [testing/synctest], a command that reads the clock
// is not found. Hooks are not called. If a command or query calls a group, the call returns an error: only effects can do that.
package grouptest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/calloption"
	"github.com/raftfleet/raftfleet/internal/codec"
	"github.com/raftfleet/raftfleet/internal/pending"
)

// A Group is a group of one type, for one test. It is a [group.Caller] that answers for every name. Its methods are safe for
// concurrent use.
type Group struct {
	// Caller is what effects call groups with. Default: the group itself. If they call groups of another type, set it to a
	// Group of that type.
	Caller group.Caller

	t   testing.TB
	typ group.Type

	mu      sync.Mutex
	live    *replica
	index   uint64
	now     time.Time
	entry   group.Meta    // of the last entry in the state
	changed chan struct{} // closed by the next command
	running map[uint64]context.CancelFunc

	taken     *image // of live as it is, nil if there is none
	operation string // that runs, or ran last
	last      string // the same, for messages
	size      int    // of the last image
	checked   map[string]bool
	budget    int // bytes that checks may copy now
	reported  map[string]bool
}

var _ group.Caller = (*Group)(nil)

// New returns a new group. Its time begins at 2026-01-01 00:00 UTC.
func New(t testing.TB, typ group.Type) *Group {
	t.Helper()
	return begin(t, typ, "the state of a new group", func() (group.Machine, error) { return typ.NewMachine(), nil })
}

// NewWithState is [New] for a group that begins with an encoded state. To test [group.Migrate], encode one of an older version:
//
//	state, err := group.Define("room", newRoomV1).EncodeState(&roomV1{Users: []string{"eve"}})
//	room := grouptest.NewWithState(t, rooms, state)
//
// The test also fails if the state does not always become the same.
func NewWithState(t testing.TB, typ group.Type, state []byte) *Group {
	t.Helper()
	return begin(t, typ, "the restored state", func() (group.Machine, error) {
		m := typ.NewMachine()
		return m, m.Restore(bytes.NewReader(state))
	})
}

// begin returns a group whose replicas begin with a machine that first returns. what names its state.
func begin(t testing.TB, typ group.Type, what string, first func() (group.Machine, error)) *Group {
	t.Helper()
	machine, err := first()
	if err != nil {
		t.Fatalf("grouptest: %v", err)
	}
	g := &Group{
		t: t, typ: typ, live: &replica{group: 1, machine: machine}, now: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC),
		changed: make(chan struct{}), running: make(map[uint64]context.CancelFunc),
		last:    fmt.Sprintf("%s of type %q", what, typ.TypeName()),
		checked: make(map[string]bool), budget: copiedAtFirst, reported: make(map[string]bool),
	}
	g.Caller, g.entry = g, group.Meta{Group: g.live.group, Time: g.now}
	g.checkFirst(first)
	return g
}

// Now returns the group's time, which commands get in [group.Meta]. Only Advance moves it.
func (g *Group) Now() time.Time {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.now
}

// Advance moves the group's time. It fires the timers that become due, each at its time, also those that other timers set. In
// a fleet they may fire a little later.
func (g *Group) Advance(d time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	const most = 1000 // entries for timers at the same time
	until := g.now.Add(max(d, 0))
	for same := 0; !g.live.ended; same++ {
		next := g.live.timers.Next()
		if next == 0 || next > until.UnixNano() {
			break
		}
		if at := time.Unix(0, next).UTC(); at.After(g.now) {
			g.now, same = at, 0
		}
		if same == most {
			g.fail("%s: timers that are due at once follow each other without end", g.last)
			break
		}
		g.fire()
	}
	g.now = until
}

// fire applies the commands of the timers that are due, as an entry of the log does.
func (g *Group) fire() {
	g.index++
	for timer := range g.live.timers.Fire(g.now.UnixNano()) {
		g.taken = nil
		_, _ = g.apply(timer.Command) // nobody gets the result
		if g.live.ended {
			return
		}
	}
}

// apply applies a command, and checks it.
func (g *Group) apply(command []byte) ([]byte, error) {
	g.name("command", command)
	var before *image
	checks := g.checks(g.last)
	if checks > 0 {
		before = g.snapshot()
	}
	meta := group.Meta{Group: g.live.group, Index: g.index, Time: g.now, Rules: codec.WideRules}
	g.entry, g.live.refused, g.taken = meta, nil, nil
	result, err := g.live.apply(meta, command)
	if g.live.refused != nil {
		g.fail("%s: %v", g.last, g.live.refused)
	}
	if before != nil {
		g.checkCommand(checks, before, meta, command, result, err)
	}
	for number, cancel := range g.running {
		if g.live.effects.Get(number) == nil {
			cancel()
		}
	}
	close(g.changed)
	g.changed = make(chan struct{})
	return result, err
}

// Command implements [group.Caller].
func (g *Group) Command(ctx context.Context, name string, command []byte, opts ...group.CallOption) ([]byte, error) {
	if err := refuseNested("command", name); err != nil {
		return nil, err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.live.ended {
		g.fire()
	}
	if g.live.ended && onDemand(opts) && ctx.Err() == nil {
		// The effects of the group that has ended still run.
		g.live = &replica{group: g.live.group + 1, machine: g.typ.NewMachine(), effects: g.live.effects}
		g.taken = nil
	}
	if err := g.refuse(ctx, "command", name, command, opts); err != nil {
		return nil, err
	}
	result, err := g.apply(command)
	return answer("command", name, result, err)
}

// Commands implements [group.Caller].
func (g *Group) Commands(ctx context.Context, name string, commands [][]byte, opts ...group.CallOption) []group.Result[[]byte] {
	results := make([]group.Result[[]byte], len(commands))
	for i, command := range commands {
		results[i].Value, results[i].Err = g.Command(ctx, name, command, opts...)
	}
	return results
}

// Query implements [group.Caller].
func (g *Group) Query(ctx context.Context, name string, query []byte, opts ...group.CallOption) ([]byte, error) {
	if err := refuseNested("query", name); err != nil {
		return nil, err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if err := g.refuse(ctx, "query", name, query, opts); err != nil {
		return nil, err
	}
	if g.live.ended {
		return g.askNew("query", name, query)
	}
	return g.ask("query", name, query)
}

// askNew runs a query on the state of a new group.
func (g *Group) askNew(op, name string, query []byte) ([]byte, error) {
	result, err := ask(g.typ.NewMachine(), group.Meta{Time: g.now}, query)
	return answer(op, name, result, err)
}

// ask runs a query, and checks it. The caller holds the lock.
func (g *Group) ask(op, name string, query []byte) ([]byte, error) {
	g.name("query", query)
	var before *image
	if g.checks(g.last) > 0 {
		before = g.snapshot()
	}
	result, err := ask(g.live.machine, g.entry, query)
	if before != nil {
		g.checkAnswer(before, query, result, err)
	}
	return answer(op, name, result, err)
}

// Watch implements [group.Caller].
func (g *Group) Watch(ctx context.Context, name string, query []byte, opts ...group.CallOption) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		if err := refuseNested("watch", name); err != nil {
			yield(nil, err)
			return
		}
		for last := ""; ; {
			answers, changed, end := g.look(ctx, name, query, opts, last == "")
			for _, a := range answers {
				if now := fmt.Sprintf("%q %v", a.result, a.err); now != last {
					last = now
					if !yield(a.result, a.err) {
						return
					}
				}
			}
			if end != nil {
				yield(nil, end)
				return
			}
			select {
			case <-changed:
			case <-ctx.Done():
			}
		}
	}
}

type watched struct {
	result []byte
	err    error
}

// look returns the answers to a watched query, and a channel that is closed when there may be others. A group that has ended has
// a last answer for those who watched it. If the type is created on demand, that of a new group follows.
func (g *Group) look(ctx context.Context, name string, query []byte, opts []group.CallOption, first bool) (answers []watched, changed chan struct{}, end error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	end = g.refuse(ctx, "watch", name, query, opts)
	if (end == nil || errors.Is(end, group.ErrNoGroup)) && !(first && g.live.ended) {
		result, err := g.ask("watch", name, query)
		answers = append(answers, watched{result, err})
	}
	if end == nil && g.live.ended {
		result, err := g.askNew("watch", name, query)
		answers = append(answers, watched{result, err})
	}
	return answers, g.changed, end
}

// onDemand reports whether a call creates its group if there is none.
func onDemand(opts []group.CallOption) bool { return calloption.Resolve(opts).OnDemand != nil }

// refuse returns an error if a fleet would not let the type answer.
func (g *Group) refuse(ctx context.Context, op, name string, body []byte, opts []group.CallOption) error {
	refused, limit := group.CallError{Op: op, Group: name, Outcome: group.Final}, group.Config{}.WithDefaults().MaxCommandBytes
	switch want := calloption.Resolve(opts).Type; {
	case ctx.Err() != nil:
		refused.Outcome, refused.Err = group.NotProposed, ctx.Err()
	case g.live.ended && !onDemand(opts):
		refused.Err = group.ErrNoGroup
	case want != "" && want != g.typ.TypeName():
		refused.Err = fmt.Errorf("group %q is of type %q and not of type %q: %w", name, g.typ.TypeName(), want, group.ErrWrongType)
	case op == "command" && len(body) > limit:
		refused.Attempts = 1
		refused.Err = fmt.Errorf("group %q: a command of %d bytes, the limit is %d: %w", name, len(body), limit, group.ErrCommandTooLarge)
	default:
		return nil
	}
	return &refused
}

// answer returns what a caller gets from a node. Of an error of the type, only the text is left.
func answer(op, name string, result []byte, err error) ([]byte, error) {
	if err == nil {
		return result, nil
	}
	if errors.Is(err, group.ErrUnknownOperation) || errors.Is(err, group.ErrInvalidArgument) {
		return nil, &group.CallError{Op: op, Group: name, Attempts: 1, Outcome: group.Final, Err: err}
	}
	return nil, &group.MachineError{Text: err.Error()}
}

// name remembers what runs, for messages.
func (g *Group) name(kind string, b []byte) {
	g.operation = ""
	if len(b) > 0 && int(b[0]) < len(b) {
		operation := string(b[1 : 1+b[0]])
		if slices.ContainsFunc(group.Operations(g.typ), func(o group.OperationInfo) bool { return o.Name == operation }) {
			g.operation = operation
			b = b[1 : 1+b[0]]
		}
	}
	g.last = fmt.Sprintf("%s %q of type %q", kind, shorten(string(b)), g.typ.TypeName())
}

// Ended reports whether a command has ended the group, see [group.End]. Calls then fail with [group.ErrNoGroup]. If the type is
// created [group.OnDemand], the next command begins a new group, as in a fleet.
func (g *Group) Ended() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.live.ended
}

// An Effect is what a command has started with [group.Action.Do].
type Effect struct {
	Name, Key string
	Argument  string // in JSON
}

// Effects returns the pending effects, the oldest first.
func (g *Group) Effects() []Effect {
	g.mu.Lock()
	defer g.mu.Unlock()
	var all []Effect
	for _, e := range g.live.effects.Ordered() {
		all = append(all, Effect{e.Action, e.Key, g.effectArgument(e)})
	}
	return all
}

func (g *Group) effectArgument(e *pending.Effect) string {
	m, ok := g.live.machine.(interface {
		EffectToJSON(action string, arg []byte) ([]byte, error)
	})
	if !ok {
		return fmt.Sprintf("%q", e.Arg)
	}
	text, err := m.EffectToJSON(e.Action, e.Arg)
	if err != nil {
		return err.Error()
	}
	return string(text)
}

// RunEffects runs each pending effect once, the oldest first. Those that succeed are no longer pending. It returns the errors of
// the others. Effects that are started meanwhile wait for the next call.
func (g *Group) RunEffects(ctx context.Context) error {
	g.mu.Lock()
	due := g.live.effects.Ordered()
	g.mu.Unlock()
	var errs []error
	for _, e := range due {
		if err := g.runEffect(ctx, e); err != nil {
			errs = append(errs, fmt.Errorf("effect %s %q: %w", e.Action, e.Key, err))
		}
	}
	return errors.Join(errs...)
}

func (g *Group) runEffect(ctx context.Context, e *pending.Effect) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if !g.startEffect(e, cancel) {
		return nil // an effect before it has canceled it
	}
	machine := g.typ.NewMachine().(interface {
		Act(ctx context.Context, c group.Caller, action, id string, arg []byte) error
	})
	err := machine.Act(ctx, g.Caller, e.Action, e.ID(), e.Arg)
	if errors.Is(err, group.ErrWrongType) && g.Caller == group.Caller(g) {
		err = fmt.Errorf("%w (in this test, set Group.Caller to a group of the type that the effect calls)", err)
	}
	if !g.endEffect(e, err == nil) {
		return nil // canceled meanwhile
	}
	return err
}

// startEffect reports whether an effect is still pending. If it is canceled from now on, that calls cancel.
func (g *Group) startEffect(e *pending.Effect, cancel context.CancelFunc) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.live.effects.Get(e.Number) != e {
		return false
	}
	g.running[e.Number] = cancel
	return true
}

// endEffect reports whether an effect is still pending, and removes it if it has succeeded.
func (g *Group) endEffect(e *pending.Effect, succeeded bool) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.running, e.Number)
	if g.live.effects.Get(e.Number) != e {
		return false
	}
	if succeeded {
		g.live.effects.Remove(e)
		g.taken = nil
	}
	return true
}
