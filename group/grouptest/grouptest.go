// Package grouptest tests a type without a fleet. The test runs one group, and moves its clock:
//
//	func TestPresenceExpires(t *testing.T) {
//		room := grouptest.New(t, rooms)
//		join.Call(t.Context(), room, "any name", "eve")
//		room.Advance(10 * time.Second)
//		...
//	}
//
// # Tasks
//
//   - To test one group, use [New], and pass the [Group] to your operations in place of a node.
//   - To test messages and transactions between groups, use [NewFleet] and [Fleet.Deliver].
//   - To fire timers, use [Group.Advance]. To run effects, use [Group.Effects] and [Group.RunEffects].
//     [Group.AdvanceWithEffects] does both.
//   - To see and retry timers that keep failing, use [Group.FailedTimers] and [Group.RetryTimers].
//   - To test a deploy, use [Group.Deploy], [NewWithState] or [Group.SetBehavior].
//   - To read the past, note [Group.Now], call [Group.Advance], and pass [group.AsOf] to a query.
//   - To catch a change of a type that would lose stored data, use [Pin].
//
// # What is checked
//
// The group runs the same code as a fleet's replicas. It also looks for what would make them differ. The test fails, and says which
// operation is to blame and what differs, if
//
//   - a command of a state machine is not deterministic: it depends on the clock, on random numbers or on the order of a map;
//   - a query changes the state;
//   - a snapshot does not bring the same state back;
//   - the argument of a timer or effect cannot be encoded.
//
// An object's commands get a state that was just decoded, as after a change of the leader. So a test sees it if they rely on time zones or
// shared pointers.
//
// Other replicas of a state machine apply each command too, so the functions of the type run more often than they are called. In long
// loops, and if the state is large, only some calls are checked. In a bubble of [testing/synctest], a command that reads the clock
// is not found. Hooks are not called. If a command or query calls a group, the call returns an error: only effects can do that.
package grouptest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/stray"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// A Group is a group of one type, for one test. It is a [group.Caller] that answers for every name. Its methods are safe for
// concurrent use.
type Group struct {
	// Caller is what effects call groups with. Default: the group itself. If they call groups of another type, set it to a
	// Group of that type.
	Caller group.Caller

	t   testing.TB
	typ group.Type

	mu           sync.Mutex
	live         *rsm.State
	fleet        *Fleet // nil unless it belongs to one
	stateMachine bool   // although its type is an object
	older        int    // by how many versions its behavior is older than the newest
	now, used    time.Time
	vacant       bool // it waits for its first command, and none has succeeded
	watchers     map[*watcher]bool
	changed      chan struct{}    // closed by the next entry
	left         []*timers.Effect // of groups that have ended
	running      map[*timers.Effect]context.CancelFunc
	attempts     map[*timers.Effect]int

	taken     *image // of live as it is, nil if there is none
	operation string // that runs, or ran last
	last      string // the same, for messages
	size      int    // of the last image
	checked   map[string]bool
	budget    int // bytes that checks may copy now
	reported  map[string]bool
}

var _ group.Caller = (*Group)(nil)

var firstTime = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// New returns a new group. Its time begins at 2026-01-01 00:00 UTC.
func New(t testing.TB, typ group.Type) *Group {
	t.Helper()
	return begin(t, typ, "the state of a new group", func() (group.Machine, error) { return nil, nil })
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

// begin returns a group whose replicas begin with a machine that first returns, or a new one for nil. what names its state.
func begin(t testing.TB, typ group.Type, what string, first func() (group.Machine, error)) *Group {
	t.Helper()
	machine, err := first()
	if err != nil {
		t.Fatalf("grouptest: %v", err)
	}
	g := &Group{
		t: t, typ: reveal(t, typ), now: firstTime, used: firstTime, watchers: make(map[*watcher]bool),
		changed: make(chan struct{}), running: make(map[*timers.Effect]context.CancelFunc), attempts: make(map[*timers.Effect]int),
		last:    fmt.Sprintf("%s of type %q", what, typ.TypeName()),
		checked: make(map[string]bool), budget: copiedAtFirst, reported: make(map[string]bool),
	}
	g.Caller = g
	if g.start(1, machine); !g.isObject() {
		g.checkFirst(first)
	}
	return g
}

// reveal finds the definition inside a wrapped type, as a node does.
func reveal(t testing.TB, typ group.Type) group.Type {
	t.Helper()
	typ, warning := program.Reveal(typ)
	if warning != "" {
		t.Log("grouptest:", warning)
	}
	return typ
}

// Now returns the group's time, which commands get in [group.Meta]. Only Advance moves it.
func (g *Group) Now() time.Time {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.now
}

// SetBehavior puts a version of the type's behavior in force, see [group.Definition.Behavior]. The group begins with the newest. Set an older
// one first, and the newest later, to test the old code and the switch. The test fails if the type has no such version.
func (g *Group) SetBehavior(version int) {
	g.t.Helper()
	g.mu.Lock()
	defer g.mu.Unlock()
	newest := g.live.Build.KnownBehavior()
	if version < 0 || version > newest {
		g.fail("type %q has no behavior %d: give 0 to %d", g.typ.TypeName(), version, newest)
		return
	}
	g.live.Behavior, g.older, g.taken = version, newest-version, nil
	g.live.Object.Forget()
	g.live.Pass(g.live.Index) // so that a wrapped machine hears of it
	close(g.changed)
	g.changed = make(chan struct{})
}

// Advance moves the group's time. It fires the timers that become due, each at its time, also those that other timers set. In
// a fleet they may fire a little later. A group that has then had no use for [group.OnDemand].RemoveAfter ends; in a fleet, up to a quarter later.
func (g *Group) Advance(d time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	const most = 1000 // entries for timers at the same time
	until := g.now.Add(max(d, 0))
	for same := 0; !g.ended(); same++ {
		next := g.live.NextDue()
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
	g.endUnused()
}

// Command implements [group.Caller].
func (g *Group) Command(ctx context.Context, name string, command []byte, opts ...group.CallOption) ([]byte, error) {
	r := g.Commands(ctx, name, [][]byte{command}, opts...)[0]
	return r.Value, r.Err
}

// Commands implements [group.Caller]. As in a fleet, the commands share entries of the log, and so their Meta.
func (g *Group) Commands(ctx context.Context, name string, commands [][]byte, opts ...group.CallOption) []group.Result[[]byte] {
	results := make([]group.Result[[]byte], len(commands))
	stray.Command(name, nil, opts)
	if err := refuseNested("command", name); err != nil {
		for i := range results {
			results[i].Err = err
		}
		return results
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.live.Name = name
	g.fire()
	open := make([]int, len(commands))
	for i := range open {
		open[i] = i
	}
	for len(open) > 0 {
		open = g.send(ctx, name, commands, open, results, opts)
	}
	return results
}

// beginAnew replaces a group that has ended by the next one of its name.
func (g *Group) beginAnew(name string) {
	g.left = append(g.left, g.live.Effects.Ordered()...) // they still run
	g.start(g.live.Group+1, nil)
	g.live.Name, g.vacant = name, true
}

// itemOf returns the item for one of n commands, as a node and the leader make it.
func (g *Group) itemOf(name string, command []byte, o *calloption.Options, n int) (protocol.Item, error) {
	r, err := protocol.CommandRequest(command, o)
	switch {
	case o.Transaction:
		err = fmt.Errorf("%w: a transaction needs a grouptest.Fleet", group.ErrInvalidArgument)
	case o.Key != "" && n > 1:
		err = fmt.Errorf("%d commands with the same key: send each in a call of its own: %w", n, group.ErrInvalidArgument)
	}
	if err != nil {
		return protocol.Item{}, &group.CallError{Op: "command", Group: name, Outcome: group.Final, Err: err}
	}
	item := protocol.Item{Body: command}
	if o.Key != "" || o.Token != "" || o.Edit || g.live.Ledger.Dormant() {
		item = g.requestItem(&r)
	}
	item.Session, item.Sequence = o.CommandID.Session, o.CommandID.Sequence
	return item, nil
}

func (g *Group) requestItem(r *protocol.Request) protocol.Item {
	return protocol.Item{Kind: protocol.ItemRequest, Body: protocol.TermsOf(g.live.Build.Definition(), 0, 0).Item(r.Encode())}
}

// send proposes the commands at the given positions and sets their results. It returns the positions of those that met the end of the group.
func (g *Group) send(ctx context.Context, name string, commands [][]byte, open []int, results []group.Result[[]byte], opts []group.CallOption) (again []int) {
	o := calloption.Resolve(opts)
	if g.ended() && o.OnDemand != nil && ctx.Err() == nil {
		g.beginAnew(name)
	}
	var items []protocol.Item
	open = slices.DeleteFunc(open, func(i int) bool {
		if results[i].Err = g.refuse(ctx, "command", name, commands[i], opts); results[i].Err == nil {
			var item protocol.Item
			if item, results[i].Err = g.itemOf(name, commands[i], &o, len(commands)); results[i].Err == nil {
				items = append(items, item)
			}
		}
		return results[i].Err != nil
	})
	if len(items) == 0 {
		return nil
	}
	g.name("command", commands[open[0]])
	for k, a := range g.propose(items...) {
		switch r := &results[open[k]]; {
		case a.Refusal == nil:
			r.Value, r.Err = answer("command", name, a.Answer)
		case errors.Is(a.Refusal, protocol.ErrEnded), errors.Is(a.Refusal, protocol.ErrAgain) && (g.live.Ledger.Dormant() || g.ended()):
			again = append(again, open[k])
		case errors.Is(a.Refusal, protocol.ErrDormant):
			r.Err = &group.CallError{Op: "command", Group: name, Attempts: 1, Outcome: group.Final, Err: a.Refusal}
		default:
			r.Err = &group.CallError{Op: "command", Group: name, Attempts: 1, Outcome: group.OutcomeOf(a.Refusal), Err: a.Refusal}
		}
	}
	return again
}

// Query implements [group.Caller].
func (g *Group) Query(ctx context.Context, name string, query []byte, opts ...group.CallOption) ([]byte, error) {
	stray.Read(ctx, name)
	if err := refuseNested("query", name); err != nil {
		return nil, err
	}
	q := typedef.ReadQuery(query)
	if globalindex.IsRead(name, q) {
		return answerRead([]*Group{g}, query)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	o, err := calloption.Resolve(opts), g.refuse(ctx, "query", name, query, opts)
	if o.AsOf != 0 && (err == nil || errors.Is(err, group.ErrNoGroup)) {
		return g.askPast(name, query, &o)
	} else if q.Trial != nil && (err == nil || errors.Is(err, group.ErrNoGroup)) {
		return g.try(name, *q.Trial, &o)
	} else if err != nil {
		return nil, err
	}
	if g.ended() {
		return g.askNew("query", name, query)
	}
	return g.ask("query", name, query)
}

// askNew runs a query on the state of a new group.
func (g *Group) askNew(op, name string, query []byte) ([]byte, error) {
	result, err := program.QueryNew(g.typ, name, g.now, query)
	return queryAnswer(op, name, result, err)
}

// ask runs a query, and checks it. The caller holds the lock.
func (g *Group) ask(op, name string, query []byte) ([]byte, error) {
	g.name("query", query)
	g.live.Name, g.used = name, g.now
	var before *image
	if g.checks(g.last) > 0 {
		before = g.snapshot()
	}
	result, err := g.live.Query(query, feature.Newest)
	if before != nil && g.live.IsObject() {
		g.checkView(before)
	} else if before != nil {
		g.checkAnswer(before, query, result, err)
	}
	return queryAnswer(op, name, result, err)
}

// onDemand reports whether a call creates its group if there is none.
func onDemand(opts []group.CallOption) bool { return calloption.Resolve(opts).OnDemand != nil }

// refuse returns an error if a fleet would not let the type answer.
func (g *Group) refuse(ctx context.Context, op, name string, body []byte, opts []group.CallOption) error {
	refused, limit := group.CallError{Op: op, Group: name, Outcome: group.Final}, group.Config{}.WithDefaults().MaxCommandBytes
	switch want := calloption.Resolve(opts).Type; {
	case ctx.Err() != nil:
		refused.Outcome, refused.Err = group.NotProposed, ctx.Err()
	case op == "watch" && protocol.CheckWatch(body, new(calloption.Resolve(opts))) != nil:
		refused.Err = protocol.CheckWatch(body, new(calloption.Resolve(opts)))
	case g.ended() && !onDemand(opts), (op == "query" || op == "watch") && g.live.Gone(feature.Release3) != nil:
		refused.Err = group.ErrNoGroup
	case want != "" && want != g.typ.TypeName():
		refused.Err = fmt.Errorf("group %q is of type %q and not of type %q: %w", name, g.typ.TypeName(), want, group.ErrWrongType)
	case (op == "command" || op == "transaction") && len(body) > limit:
		refused.Attempts = 1
		refused.Err = fmt.Errorf("group %q: the command has %d bytes, and MaxCommandBytes allows %d: %w", name, len(body), limit, group.ErrCommandTooLarge)
	case op == "command" && !g.isObject() && g.live.Build.Definition() != nil && !g.live.Build.MayTranslate():
		if refused.Err = g.live.Build.Definition().Check(body, feature.Newest, false); refused.Err == nil {
			return nil
		}
		refused.Attempts, refused.Outcome, refused.Err = 1, group.NotProposed, fmt.Errorf("group %q: %w", name, refused.Err)
	default:
		return nil
	}
	return &refused
}

// answer returns what a caller gets from a node for an encoded answer. Of an error of the type, only the text and the identity are left.
func answer(op, name string, encoded []byte) ([]byte, error) {
	result, err := protocol.DecodeResult(encoded)
	return result, forCaller(op, name, err)
}

// queryAnswer is like answer for what a query has returned.
func queryAnswer(op, name string, result []byte, err error) ([]byte, error) {
	if err != nil {
		return nil, forCaller(op, name, protocol.QueryError(err, feature.Newest))
	}
	return append([]byte{}, result...), nil
}

// forCaller wraps an error of the group in a CallError, unless it is the operation's own.
func forCaller(op, name string, err error) error {
	if _, own := errors.AsType[*group.MachineError](err); err == nil || own {
		return err
	}
	return &group.CallError{Op: op, Group: name, Attempts: 1, Outcome: group.OutcomeOf(err), Err: err}
}

// name remembers what runs, for messages.
func (g *Group) name(kind string, b []byte) {
	g.operation = ""
	b = typedef.ReadQuery(b).Timeless()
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
	return g.ended() || g.live.Ledger.Dormant()
}
