package grouptest

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/stray"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/replica/coordinator"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// A Fleet is many named groups of several types, for one test. It is a [group.Caller] and a [group.Lister], and checks each group like a [Group].
// A transaction is over when its call returns. Messages wait for [Fleet.Deliver], so a test can also see what is true while they are under way. Its
// methods are safe for concurrent use.
//
// Groups begin and end as in a fleet, but without delays: one that has ended no longer counts for MaxGroups. MaxLingering is not applied, and a group of
// another type does not inherit the keys of its name.
type Fleet struct {
	t     testing.TB
	types map[string]group.Type

	mu     sync.Mutex
	groups map[string]*Group
	former []*Group // that were replaced. Their effects still run
	added  int
	listed atomic.Pointer[[]*Group] // the values of groups, for a group that holds its own lock
	now    time.Time
}

var _ group.Lister = (*Fleet)(nil)

// NewFleet returns a fleet without groups. Those of types that are [group.OnDemand] begin with their first command, and others with [Fleet.Add]. Its time
// begins at 2026-01-01 00:00 UTC.
func NewFleet(t testing.TB, types ...group.Type) *Fleet {
	f := &Fleet{t: t, types: make(map[string]group.Type), groups: make(map[string]*Group), now: firstTime}
	for _, typ := range types {
		f.types[typ.TypeName()] = reveal(t, typ)
	}
	return f
}

// Add adds a group, and returns it. The test fails if the name is not valid or is taken. That of a group that has ended is free.
func (f *Fleet) Add(name string, typ group.Type) *Group {
	f.t.Helper()
	typ = reveal(f.t, typ)
	f.mu.Lock()
	defer f.mu.Unlock()
	g := f.groups[name]
	switch err := checkName(name); {
	case err != nil:
		f.t.Fatalf("grouptest: add group %q: %v", name, err)
	case g == nil:
	case g.exists():
		f.t.Fatalf("grouptest: there is a group %q already", name)
	case g.typ.TypeName() == typ.TypeName() && (!g.isOver() || typedef.Of(typ) != nil && typedef.Of(typ).OnDemand()):
		g.revive(name) // with its keys, messages and watchers
		return g
	case g.owesOthers():
		f.t.Fatalf("grouptest: add group %q: %v", name, errOwing)
	}
	return f.add(name, typ)
}

var errOwing = fmt.Errorf("the last group of the name has another type, and its effects or messages are not done: %w", group.ErrOverloaded)

func (f *Fleet) add(name string, typ group.Type) *Group {
	g := New(f.t, typ)
	if old := f.groups[name]; old != nil {
		f.former = append(f.former, old)
	}
	f.added++
	g.Caller, g.now, g.used = f, f.now, f.now
	g.start(ident.GroupID(f.added)<<20, nil) // with room for the next groups of the name
	g.live.Name, f.groups[name], g.fleet = name, g, f
	f.listed.Store(new(slices.Collect(maps.Values(f.groups))))
	return g
}

// Group returns the group of a name, or nil. Use it to look at the group, and the Fleet to call it and to move its time.
func (f *Fleet) Group(name string) *Group {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.groups[name]
}

// find returns the group for a call or request, which it creates if the options allow that. r is nil for a query or watch.
func (f *Fleet) find(op, name string, o calloption.Options, r *protocol.Request) (*Group, error) {
	g, typ, err := f.groups[name], f.types[o.Type], error(nil)
	same := g != nil && g.typ.TypeName() == o.Type
	switch {
	case g != nil && (g.exists() || o.AsOf != 0 && same || r != nil && g.answers(r)):
		return g, nil
	case g != nil && r != nil && r.Kind != protocol.RequestCommand && r.Kind != protocol.RequestDeliver && o.Type == "":
		return g, nil // it settles what it owes
	case o.OnDemand == nil:
		err = group.ErrNoGroup
	case typ == nil && !same:
		err = fmt.Errorf("type %q was not given to NewFleet: %w", o.Type, group.ErrUnknownType)
	case name == catalogName:
		err = fmt.Errorf("the name stands for the fleet's own state: %w", group.ErrWrongType)
	case r != nil:
		err = f.mayCreate(name, o)
	}
	switch {
	case err != nil:
	case same:
		return g, nil // it begins anew by itself
	case op == "query": // which creates nothing
		g = New(f.t, typ)
		g.now, g.vacant = f.now, true
		return g, nil
	case g != nil && g.owesOthers():
		err = errOwing
	default:
		g = f.add(name, typ)
		g.vacant = true
		return g, nil
	}
	return nil, &group.CallError{Op: op, Group: name, Outcome: group.OutcomeOf(err), Err: err}
}

// Command implements [group.Caller].
func (f *Fleet) Command(ctx context.Context, name string, command []byte, opts ...group.CallOption) ([]byte, error) {
	o := calloption.Resolve(opts)
	if !o.Transaction {
		r := f.Commands(ctx, name, [][]byte{command}, opts...)[0]
		return r.Value, r.Err
	}
	stray.Command(name, command, opts)
	if err := refuseNested("transaction", name); err != nil {
		return nil, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return coordinator.Transact(ctx, (*poster)(f), o.Key, command)
}

// Commands implements [group.Caller].
func (f *Fleet) Commands(ctx context.Context, name string, commands [][]byte, opts ...group.CallOption) []group.Result[[]byte] {
	stray.Command(name, nil, opts)
	err := refuseNested("command", name)
	if err == nil {
		f.mu.Lock()
		defer f.mu.Unlock()
		var g *Group
		o := calloption.Resolve(opts)
		r, _ := protocol.CommandRequest(nil, &o) // the group refuses a key that is not valid
		if g, err = f.find("command", name, o, &r); err == nil {
			return g.Commands(ctx, name, commands, opts...)
		}
	}
	return slices.Repeat([]group.Result[[]byte]{{Err: err}}, len(commands))
}

// Query implements [group.Caller].
func (f *Fleet) Query(ctx context.Context, name string, query []byte, opts ...group.CallOption) ([]byte, error) {
	stray.Read(ctx, name)
	if err := refuseNested("query", name); err != nil {
		return nil, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.query(ctx, name, query, opts...)
}

// query is Query for a caller that holds the lock.
func (f *Fleet) query(ctx context.Context, name string, query []byte, opts ...group.CallOption) ([]byte, error) {
	q := typedef.ReadQuery(query)
	if globalindex.IsRead(name, q) {
		return answerRead(f.all(), query)
	}
	o := calloption.Resolve(opts)
	if g := f.groups[name]; g != nil && g.typ.TypeName() == o.Type && q.Kind == typedef.TrialQuery {
		return g.Query(ctx, name, query, opts...) // it may have ended, and still know a key
	}
	g, err := f.find("query", name, o, nil)
	if err != nil {
		return nil, err
	}
	return g.Query(ctx, name, query, opts...)
}

// Watch implements [group.Caller].
func (f *Fleet) Watch(ctx context.Context, name string, query []byte, opts ...group.CallOption) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		var g *Group
		stray.Read(ctx, name)
		err := refuseNested("watch", name)
		if err == nil {
			f.mu.Lock()
			g, err = f.find("watch", name, calloption.Resolve(opts), nil)
			f.mu.Unlock()
		}
		if err != nil {
			yield(nil, err)
			return
		}
		g.Watch(ctx, name, query, opts...)(yield)
	}
}

// GroupNames implements [group.Lister].
func (f *Fleet) GroupNames(_ context.Context, typeName string, filter group.Filter, limit int) ([]string, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	names := slices.DeleteFunc(f.names(), func(name string) bool {
		g := f.groups[name]
		return !g.exists() || name <= filter.After || !strings.HasPrefix(name, filter.Prefix) || typeName != "" && g.typ.TypeName() != typeName
	})
	return names[:max(0, min(limit, len(names)))], nil
}

func (f *Fleet) names() []string { return slices.Sorted(maps.Keys(f.groups)) }

// Now returns the time of all groups. Only Advance moves it.
func (f *Fleet) Now() time.Time {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.now
}

// Advance is [Group.Advance] for all groups. The messages that timers send wait for Deliver.
func (f *Fleet) Advance(d time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.now = f.now.Add(max(d, 0))
	for _, name := range f.names() {
		f.groups[name].Advance(d)
	}
}

// RunEffects is [Group.RunEffects] for all groups, in the order of their names.
func (f *Fleet) RunEffects(ctx context.Context) error {
	var errs []error
	for _, g := range f.withFormer() {
		errs = append(errs, g.RunEffects(ctx))
	}
	return errors.Join(errs...)
}

// Deliver delivers all messages, also those that these lead to. It returns why some cannot be delivered. They wait for the next call. The test fails if
// messages follow each other for 10 000 rounds.
func (f *Fleet) Deliver() error {
	f.t.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.runErrands(coordinator.MessageErrands)
}

// runErrands repeats rounds of errands until one changes nothing, and returns the errors of that one.
func (f *Fleet) runErrands(of func(*rsm.State) []coordinator.Errand) error {
	for range 10_000 {
		var errs []error
		p := &progress{poster: (*poster)(f)}
		for _, name := range f.names() {
			g := f.groups[name]
			g.mu.Lock()
			errands := of(g.live)
			g.mu.Unlock()
			for _, run := range errands {
				errs = append(errs, run(context.Background(), p))
			}
		}
		if !p.made {
			return errors.Join(errs...)
		}
	}
	f.t.Errorf("grouptest: messages follow each other without end")
	return nil
}

// progress is a poster that notes whether a request has done something.
type progress struct {
	*poster
	made bool
}

func (p *progress) Post(ctx context.Context, to coordinator.Address, requests ...protocol.Request) []group.Result[protocol.Answer] {
	results := p.poster.Post(ctx, to, requests...)
	p.made = p.made || results[0].Err == nil
	return results
}

// poster is a Fleet, whose lock is held, as a coordinator.Poster.
type poster Fleet

func (p *poster) WithTimeout(ctx context.Context, _ time.Duration) (context.Context, context.CancelFunc) {
	return ctx, func() {}
}

func (p *poster) optionsFor(to coordinator.Address) calloption.Options {
	if d := typedef.Of(p.types[to.Type]); to.Creates(d) {
		return calloption.Resolve(d.Options())
	}
	return calloption.Options{Type: to.Type}
}

func (p *poster) Post(ctx context.Context, to coordinator.Address, requests ...protocol.Request) []group.Result[protocol.Answer] {
	f, o := (*Fleet)(p), p.optionsFor(to)
	results := make([]group.Result[protocol.Answer], len(requests))
	for i := range requests {
		err := protocol.ErrEnded
		for range 2 { // a timer that was due may end the group first
			if errors.Is(err, protocol.ErrEnded) || errors.Is(err, protocol.ErrAgain) {
				results[i].Value, err = f.request(ctx, to.Name, &requests[i], o)
			}
		}
		// No call here can wait, so a hold ends at once.
		if err == nil && (requests[i].Kind == protocol.RequestBegin || requests[i].TakesHold()) {
			err = f.runErrands(coordinator.TransactionErrands)
		}
		results[i].Err = err
	}
	return results
}

func (f *Fleet) request(ctx context.Context, name string, r *protocol.Request, o calloption.Options) (protocol.Answer, error) {
	g, err := f.find("command", name, o, r)
	if err != nil {
		return protocol.Answer{}, err
	}
	return g.request(ctx, name, r, o)
}

// isOver reports whether the group has ended, and does not linger.
func (g *Group) isOver() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.ended()
}

// request serves a request of another group, or the beginning of a transaction.
func (g *Group) request(ctx context.Context, name string, r *protocol.Request, o calloption.Options) (protocol.Answer, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.ended() && o.OnDemand != nil {
		g.beginAnew(name)
	}
	op := "request"
	if r.Begins() {
		op = "transaction"
	} else if r.RunsCommand() {
		op = "command"
		g.name(op, r.Body)
	}
	if err := g.refuse(ctx, op, name, r.Body, []group.CallOption{func(calloption.Options) calloption.Options { return o }}); err != nil {
		return protocol.Answer{}, err
	}
	out := g.propose(g.requestItem(r))[0]
	if out.Refusal != nil {
		return protocol.Answer{}, out.Refusal
	}
	result, err := protocol.DecodeResult(out.Answer)
	if err != nil {
		return protocol.Answer{}, err
	}
	return protocol.DecodeAnswer(result)
}
