package replay

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/lifecycle"
	"github.com/raftfleet/raftfleet/internal/state/rsm/logentry"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/schedule"
	"github.com/raftfleet/raftfleet/internal/state/rsm/transaction"
	"github.com/raftfleet/raftfleet/internal/state/rsm/trial"
)

// A replicaSet is the group that has a name now: two replicas, and the proposals that wait for an entry.
type replicaSet struct {
	*world
	name             string
	build            build
	leader, follower *rsm.State
	queue            []proposal
	sessions         []*clientSession
	times            []int64 // of past entries
	tail             tail
}

type proposal struct {
	to    string
	item  protocol.Item
	tries int
	done  func(result []byte, err error) // may be nil
}

var config = group.Config{SessionTTL: time.Minute, MaxSessions: 12}

func (g *replicaSet) newIdentity() program.Identity {
	g.lastID++
	return program.Identity{
		Group: ident.GroupID(100) + g.lastID, Name: g.name, Created: g.now, Type: g.typeOf(g.build),
		Guard:      &tracer{trace: g.trace},
		KnownRules: max(lastVersion, g.version), InFleet: g.inFleet, IndexLimits: g.indexLimits,
	}
}

// create gives the name to a new group.
func (g *replicaSet) create() {
	id := g.newIdentity()
	g.logf("  create %s as group %d with build %v", g.name, id.Group, g.build)
	g.leader, g.follower, g.sessions, g.times = new(rsm.State), new(rsm.State), nil, []int64{g.now}
	for _, s := range []*rsm.State{g.leader, g.follower} {
		s.Init(id, config, 1, g.now)
		s.Begin()
	}
}

func (g *replicaSet) hasEndedForGood() bool { return g.leader.Sealed == lifecycle.EndedSeal }

func (g *replicaSet) propose(it protocol.Item, done func([]byte, error)) {
	const longestQueue = 12
	g.sent = append(g.sent, proposal{to: g.name, item: it})
	if g.queue = append(g.queue, proposal{to: g.name, item: it, done: done}); len(g.queue) > longestQueue {
		g.queue = g.queue[1:]
	}
}

// lead makes an entry from the queue. It mostly holds back the items that must wait, as the engine does.
func (g *replicaSet) lead() {
	s, careful := g.leader, !g.oneIn(4)
	holder := s.Ledger.Holder()
	var batch, waiting []proposal
	for _, p := range g.queue {
		head := protocol.Peek(&p.item)
		passes, waits := transaction.Passes(&p.item, head, holder, transaction.Successors(&s.Ledger)),
			lifecycle.Frozen.ActionFor(&p.item) == lifecycle.AwaitRewind
		if careful && (holder != protocol.ID{} && !passes || s.Ledger.Frozen() && waits) {
			waiting = append(waiting, p)
			continue
		}
		batch = append(batch, p)
		g.logf("  item %d/%d: passes %t, waits for a rewind %t, conflicts %t, collects %t, freezes %t, runs %q", p.item.Kind, protocol.KindOf(&p.item),
			passes, waits, transaction.Conflicts(&p.item, head, holder), head.Kind == protocol.RequestCollect,
			protocol.Freezes(&p.item), protocol.Operations(&p.item, g.name))
	}
	if g.queue = waiting; len(batch) > 0 {
		g.commit(batch)
	}
}

// tick makes an entry without items, often at the time when one is due. Sometimes it goes on until a failing timer has given up.
func (g *replicaSet) tick() {
	if due := g.leader.NextDue(); due > g.now && due < g.now+int64(2*time.Minute) {
		g.now = pick(g.world, g.now, due)
	}
	g.commit(nil)
	if g.oneIn(100) {
		g.callWith(encode(client.run, script{[]action{{Verb: setsTimer, Then: fail}}}))
		g.lead()
		for range schedule.TimerRetries + 2 {
			g.now += int64(9 * time.Minute)
			g.commit(nil)
		}
	}
}

// commit evaluates or logs a batch. The proposals that get no result return to the queue.
func (g *replicaSet) commit(batch []proposal) {
	items := make([]protocol.Item, len(batch))
	for i, p := range batch {
		items[i] = p.item
	}
	version := g.version
	if g.oneIn(10) { // the leader has not heard of an upgrade
		version = g.leader.Rules
	}
	evaluates := g.leader.IsObject() || g.build.object && version >= objectsVersion
	if !evaluates || g.oneIn(60) {
		g.log(version, items, batch)
		return
	}
	e := g.evaluate(version, items)
	switch {
	case e == nil && !g.leader.IsObject():
		g.log(version, items, batch)
	case e == nil:
	case e.Entry == nil || g.oneIn(30): // the evaluation is discarded
		g.queue = append(batch, g.queue...)
	default:
		if g.oneIn(30) { // a new leader makes the entry void
			g.pass()
		}
		g.queue = append(slices.Clone(batch[e.Items:]), g.queue...)
		g.apply(e.Entry, append(make([]proposal, e.Timers), batch[:e.Items]...))
	}
}

func (g *replicaSet) evaluate(version uint8, items []protocol.Item) *trial.Evaluation {
	l := trial.Leader{
		Rules: version, Created: g.leader.Created, Cut: g.cut, Members: g.members, DiskFull: g.diskFull, History: g.policy,
		CarriedBytes: g.carriedBytes, Observer: &tracer{g.trace, pick(g.world, 1, 2, 100, 100, 100, 100)},
	}
	if g.oneIn(12) {
		l.Members, l.Observer = nil, nil
	}
	l = g.withIndexes(l)
	withRuns := g.oneIn(2)
	e, err := g.leader.EvaluateAs(l, g.now, items, withRuns)
	for err == nil && g.refuses(e.Claims, l.Verdicts) {
		e, err = g.leader.EvaluateAs(l, g.now, items, withRuns)
	}
	if err != nil {
		g.logf("  %s cannot evaluate: %s", g.name, showError(err))
		return nil
	}
	g.logf("  %s evaluates %d of %d items after %d results, rewind %s", g.name, e.Items, len(items), e.Timers, showError(e.RewindFailure))
	for _, i := range slices.Sorted(maps.Keys(e.Runs)) {
		g.logf("    %d: %s", i, showRun(e.Runs[i].Run))
		for _, step := range e.Runs[i].Steps {
			g.logf("    %d: step %s", i, showRun(step))
		}
	}
	return e
}

// log commits items as they are, as the leader of a state machine does.
func (g *replicaSet) log(version uint8, items []protocol.Item, batch []proposal) {
	var first []protocol.Item
	if held := g.leader.Unrunnable(); !slices.Equal(held, g.leader.Timers.Held()) && g.leader.Rules >= objectsVersion {
		first = append(first, schedule.HoldItem(held))
	}
	if version > g.leader.Rules {
		first = append(first, protocol.Item{Kind: protocol.ItemRules, Body: []byte{version}})
	}
	entry := logentry.AppendHeader(nil, g.now)
	for _, it := range append(first, items...) {
		entry = logentry.AppendItem(entry, &it)
	}
	g.apply(entry, append(make([]proposal, len(first)), batch...))
}

func (g *replicaSet) pass() {
	g.extendTail(nil)
	g.leader.Pass(g.leader.Index + 1)
	g.follower.Pass(g.leader.Index)
}

// outputs collects what a replica releases while it applies an entry.
type outputs struct {
	lines    []string
	released []rsm.Output
}

func (o *outputs) Release(out *rsm.Output) {
	o.lines, o.released = append(o.lines, showOutput(out)), append(o.released, *out)
	if out.Last != nil {
		result, err := out.Last.Query(encode(client.read, 3), lastVersion)
		o.lines = append(o.lines, fmt.Sprintf("last state at %d: %s %s", out.Last.Index, show(result), showError(err)))
	}
}

func (o *outputs) apply(s *rsm.State, entry []byte) (err error) {
	defer func() {
		if p := recover(); p == plannedPanic {
			err = errors.New("a state machine has panicked")
		} else if p != nil {
			panic(p)
		}
	}()
	return s.Apply(s.Index+1, entry, o)
}

// apply applies an entry on both replicas. batch has a proposal for each of its items.
func (g *replicaSet) apply(entry []byte, batch []proposal) {
	g.logf("  %s applies %d: %s, ordinary %t, derives %t",
		g.name, g.leader.Index+1, show(entry), logentry.IsOrdinary(entry), logentry.Derives(entry))
	g.extendTail(entry)
	var led, followed outputs
	err := errors.Join(led.apply(g.leader, entry), followed.apply(g.follower, entry))
	for _, line := range led.lines {
		g.logf("    %s", line)
	}
	if errors.Is(err, protocol.ErrDiffers) {
		g.t.Errorf("seed %d: %v", g.seed, err)
	}
	if err != nil {
		g.logf("  %s stops: %s", g.name, showError(err))
		g.create()
		return
	}
	if !slices.Equal(led.lines, followed.lines) { // their builds may differ
		g.logf("    the follower has %q", followed.lines)
	}
	g.times = append(g.times, g.leader.Time)
	g.summarize()
	for _, out := range led.released {
		if out.Item >= 0 {
			g.answer(batch[out.Item], &out)
		}
	}
}

func (g *replicaSet) answer(p proposal, out *rsm.Output) {
	switch {
	case p.to == "":
	case out.Refusal == protocol.ErrAgain && p.tries < 2:
		p.tries++
		g.queue = append(g.queue, p)
	case p.done != nil && out.Refusal != nil:
		p.done(nil, out.Refusal)
	case p.done != nil:
		p.done(protocol.DecodeResult(out.Answer))
	}
	if out.Refusal == protocol.ErrDormant && g.oneIn(4) {
		g.wake()
	}
}
