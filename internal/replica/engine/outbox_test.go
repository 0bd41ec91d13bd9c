package engine

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/replica/effects"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/replica/engine/duequeue"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/session"
)

// bell is a state with timers and effects.
type bell struct{ Rung []string }

type ring struct {
	Key   string
	After time.Duration // from the group's time
	At    time.Time     // instead of After
}

// world is what the effects of one test have done.
type world struct {
	mu    sync.Mutex
	began []string // id and argument of each call
	done  []string // of those that have succeeded
	fails int      // how many calls fail first
	block chan struct{}
}

func (w *world) mail(ctx context.Context, _ group.Caller, id, text string) error {
	w.mu.Lock()
	w.began = append(w.began, id+" "+text)
	w.mu.Unlock()
	if w.block != nil {
		select {
		case <-w.block:
		case <-ctx.Done():
		}
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.fails > 0 {
		w.fails--
		return errors.New("the post office is closed")
	}
	w.done = append(w.done, id+" "+text)
	return nil
}

func (w *world) all() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.done)
}

// tries returns the calls that have begun with a text. The form of their ID depends on the cluster version, which a new
// group raises as soon as its leader has heard from the other nodes.
func (w *world) tries(text string) []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(w.began), func(call string) bool { return !strings.HasSuffix(call, " "+text) })
}

// tower is a type whose groups ring bells at stated times and write letters.
type tower struct {
	*group.Definition[bell]
	set, letter *group.Operation[bell, ring, group.None]
	cancel, end *group.Operation[bell, string, group.None]
	rung        *group.Operation0[bell, []string]
}

func newTower(w *world) tower {
	d := group.Define("tower", func() *bell { return &bell{} })
	strike := group.CommandWithMeta(d, "strike", func(_ group.Meta, b *bell, key string) (group.None, error) {
		b.Rung = append(b.Rung, key)
		return group.None{}, nil
	})
	mail := group.Effect(d, "mail", w.mail)
	return tower{
		Definition: d,
		set: group.CommandWithMeta(d, "set", func(m group.Meta, b *bell, r ring) (group.None, error) {
			if r.At.IsZero() {
				r.At = m.Time.Add(r.After)
			}
			return group.None{}, strike.Schedule(m, r.Key, r.At, r.Key)
		}),
		cancel: group.CommandWithMeta(d, "cancel", func(m group.Meta, b *bell, key string) (group.None, error) {
			strike.Cancel(m, key)
			mail.Cancel(m, key)
			return group.None{}, nil
		}),
		letter: group.CommandWithMeta(d, "letter", func(m group.Meta, b *bell, r ring) (group.None, error) {
			return group.None{}, mail.Do(m, r.Key, "dear "+r.Key)
		}),
		end: group.CommandWithMeta(d, "end", func(m group.Meta, b *bell, key string) (group.None, error) {
			b.Rung = append(b.Rung, key)
			group.End(m)
			return group.None{}, nil
		}),
		rung: group.Query0(d, "rung", func(b *bell) ([]string, error) { return b.Rung, nil }),
	}
}

// caller calls the groups of a cluster, by a name like "g1".
type caller struct{ *cluster }

// Watch and Commands make what embeds a cluster a group.Caller.
func (c *cluster) Watch(context.Context, string, []byte, ...group.CallOption) iter.Seq2[[]byte, error] {
	return nil
}

func (c *cluster) Commands(context.Context, string, [][]byte, ...group.CallOption) []group.Result[[]byte] {
	return nil
}

func (c caller) named(name string) ident.GroupID {
	var g ident.GroupID
	fmt.Sscanf(name, "g%d", &g)
	return g
}

func (c caller) Command(_ context.Context, name string, b []byte, _ ...group.CallOption) ([]byte, error) {
	return c.command(c.named(name), Proposal{Body: b}), nil
}

func (c caller) Query(ctx context.Context, name string, b []byte, _ ...group.CallOption) (result []byte, err error) {
	g := c.named(name)
	c.eventually("a query reaches the leader", func() bool {
		result, err = c.host(c.leader(g)).Calls.Query(ctx, g, b)
		return !errors.Is(err, ErrNotLeader)
	})
	return result, err
}

func must[T any](t *testing.T) func(T, error) T {
	return func(v T, err error) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

func TestHazard58_TimersFireOnceInOrderAndNotEarly(t *testing.T) {
	inBubble(t, testTimersFireOnceInOrderAndNotEarly)
}

func testTimersFireOnceInOrderAndNotEarly(t *testing.T) {
	typ := newTower(&world{})
	c := newCluster(t, 3, typ)
	c.add(1, "tower", quick, 1, 2, 3)
	ctx, call := t.Context(), caller{c}
	ok := must[group.None](t)
	began := time.Now()
	for _, r := range []ring{{Key: "soon", After: 300 * time.Millisecond}, {Key: "never", After: time.Hour}, {Key: "moved", After: time.Hour}} {
		ok(typ.set.Call(ctx, call, "g1", r))
	}
	ok(typ.cancel.Call(ctx, call, "g1", "never"))
	ok(typ.set.Call(ctx, call, "g1", ring{Key: "moved", After: 500 * time.Millisecond}))
	ok(typ.set.Call(ctx, call, "g1", ring{Key: "later", After: 600 * time.Millisecond})) // the last one: each call takes a while
	var rung []string
	c.eventually("three bells ring", func() bool {
		rung = must[[]string](t)(typ.rung.Call(ctx, call, "g1"))
		if took := time.Since(began); len(rung) > 0 && took < 300*time.Millisecond || len(rung) == 3 && took < 600*time.Millisecond {
			t.Fatalf("%q rang after %s", rung, took)
		}
		return len(rung) == 3
	})
	if want := []string{"soon", "moved", "later"}; !slices.Equal(rung, want) {
		t.Errorf("they rang as %q, want %q", rung, want)
	}
	if left := must[applier.Pending](t)(c.host(c.leader(1)).Reports.Pending(1, 2)); left.Timers != 0 {
		t.Errorf("timers that were canceled or moved are left: %+v", left.FirstTimers)
	}
}

// Timers that are due while no node runs fire afterwards, also from a snapshot.
func TestTimersSurviveARestartOfAllNodes(t *testing.T) {
	inBubble(t, testTimersSurviveARestartOfAllNodes)
}

func testTimersSurviveARestartOfAllNodes(t *testing.T) {
	typ := newTower(&world{})
	c := newCluster(t, 3, typ)
	config := quick
	config.SnapshotLeast, config.SnapshotMost = 1, 1 // a snapshot after each entry
	c.add(1, "tower", config, 1, 2, 3)
	ctx, call := t.Context(), caller{c}
	must[group.None](t)(typ.set.Call(ctx, call, "g1", ring{Key: "b", After: time.Millisecond}))
	for id := range c.nodes {
		c.stop(id)
	}
	for id := range c.nodes {
		c.start(id)
	}
	c.eventually("the bell rings", func() bool {
		return slices.Equal(must[[]string](t)(typ.rung.Call(ctx, call, "g1")), []string{"b"})
	})
}

// A group that sleeps wakes up for its timer.
func TestASleepingGroupWakesForItsTimer(t *testing.T) {
	inBubble(t, testASleepingGroupWakesForItsTimer)
}

func testASleepingGroupWakesForItsTimer(t *testing.T) {
	typ := newTower(&world{})
	c := newCluster(t, 3, typ)
	config := quick
	config.SleepAfter = 300 * time.Millisecond
	c.add(1, "tower", config, 1, 2, 3)
	ctx, call := t.Context(), caller{c}
	must[group.None](t)(typ.set.Call(ctx, call, "g1", ring{Key: "much later", After: time.Hour}))
	asleep := func() bool {
		for id := range c.nodes {
			if info, _ := c.host(id).Directory.Info(1); !info.Asleep {
				return false
			}
		}
		return true
	}
	c.eventually("the group sleeps", asleep)
	must[group.None](t)(typ.set.Call(ctx, call, "g1", ring{Key: "wake", After: 2 * time.Second}))
	c.eventually("the group sleeps until the bell rings", asleep)
	c.eventually("the bell rings", func() bool { // looked at without waking anybody
		b, err := typ.rung.Call(ctx, localCaller{c}, "g1")
		return err == nil && slices.Equal(b, []string{"wake"})
	})
	c.eventually("the group sleeps again", asleep)
	m, wakes := c.host(c.leader(1)).member(1), false
	if m.loop.callWait(func() {
		first, _ := scheduleOf(m.loop).First(duequeue.Never - 1)
		wakes = m.wakes() && first == m
	}); !wakes {
		t.Error("the group will not be woken for its last timer")
	}
}

// localCaller asks what the first node has.
type localCaller struct{ *cluster }

func (c localCaller) Command(context.Context, string, []byte, ...group.CallOption) ([]byte, error) {
	return nil, errors.ErrUnsupported
}

func (c localCaller) Query(ctx context.Context, _ string, b []byte, _ ...group.CallOption) ([]byte, error) {
	return c.host(1).Calls.QueryLocal(ctx, 1, typedef.ReadQuery(b))
}

func TestAnEffectRunsUntilItSucceeds(t *testing.T) { inBubble(t, testAnEffectRunsUntilItSucceeds) }

func testAnEffectRunsUntilItSucceeds(t *testing.T) {
	w := &world{fails: 2}
	typ := newTower(w)
	c := newCluster(t, 3, typ)
	c.add(1, "tower", quick, 1, 2, 3)
	ctx, call := t.Context(), caller{c}
	must[group.None](t)(typ.letter.Call(ctx, call, "g1", ring{Key: "ana"}))
	left := func() int {
		n := 0
		for id := range c.nodes {
			m := c.host(id).member(1)
			e := m.applier.Leadership.Effects()
			n += e.Len() + e.Runs()
		}
		return n
	}
	c.eventually("the letter is written, and no member has it pending", func() bool { return len(w.all()) == 1 && left() == 0 })
	if tries := w.tries("dear ana"); !slices.Equal(tries, slices.Repeat(w.all(), 3)) {
		t.Errorf("%q was written after the tries %q", w.all(), tries)
	}
}

// What the effects call may be down for hours, and a group can have 10 000 of them.
func TestEffectsThatFailForOneReasonAreLoggedOnce(t *testing.T) {
	inBubble(t, testEffectsThatFailForOneReasonAreLoggedOnce)
}

func testEffectsThatFailForOneReasonAreLoggedOnce(t *testing.T) {
	w := &world{fails: 5}
	typ := newTower(w)
	c := newCluster(t, 1, typ)
	c.add(1, "tower", quick, 1)
	for _, key := range []string{"ana", "bob", "eve"} {
		must[group.None](t)(typ.letter.Call(t.Context(), caller{c}, "g1", ring{Key: key}))
	}
	c.eventually("the letters are written", func() bool { return len(w.all()) == 3 })
	if n := strings.Count(c.logged.String(), "an effect failed"); n != 1 {
		t.Errorf("%d lines are logged for 5 failures", n)
	}
}

// The next leader runs what the last one has not finished, under the same id.
func TestHazard59_AnEffectSurvivesItsLeader(t *testing.T) {
	inBubble(t, testAnEffectSurvivesItsLeader)
}

func testAnEffectSurvivesItsLeader(t *testing.T) {
	w := &world{block: make(chan struct{})}
	typ := newTower(w)
	c := newCluster(t, 3, typ)
	c.add(1, "tower", quick, 1, 2, 3)
	ctx, call := t.Context(), caller{c}
	must[group.None](t)(typ.letter.Call(ctx, call, "g1", ring{Key: "ben"}))
	must[group.None](t)(typ.letter.Call(ctx, call, "g1", ring{Key: "never"}))
	must[group.None](t)(typ.cancel.Call(ctx, call, "g1", "never"))
	c.eventually("the first leader begins", func() bool { return len(w.tries("dear ben")) > 0 })
	first := c.leader(1)
	c.stop(first)
	close(w.block)
	c.eventually("the next leader writes it", func() bool { return len(w.all()) > 0 })
	c.start(first)
	for _, got := range w.all() {
		if want := w.tries("dear ben")[0]; got != want {
			t.Errorf("%q was written, want %q", got, want)
		}
	}
}

// A member may be elected before it has applied what is committed. It does not repeat the effects that succeeded meanwhile.
func TestHazard59_ANewLeaderRepeatsNoEffect(t *testing.T) {
	inBubble(t, testANewLeaderRepeatsNoEffect)
}

func testANewLeaderRepeatsNoEffect(t *testing.T) {
	w := &world{block: make(chan struct{})}
	typ := newTower(w)
	c := newCluster(t, 3, typ)
	c.add(1, "tower", quick, 1, 2, 3)
	from := c.leader(1)
	to := from%3 + 1
	m, held, slow := c.host(to).member(1), make(chan struct{}), make(chan struct{})
	m.applier.Do(func(*applier.Worker) { close(held); <-slow })
	<-held // later tasks stay in the queue
	must[group.None](t)(typ.letter.Call(t.Context(), caller{c}, "g1", ring{Key: "dora"}))
	index, _, err := c.host(from).Calls.Applied(1)
	if err != nil {
		t.Fatal(err)
	}
	c.eventually("the next leader has the letter's entry", func() bool { return m.applierHas(index) })
	running := make(chan int, 1)
	m.applier.Do(func(*applier.Worker) {
		running <- m.applier.Leadership.Effects().Runs()
	})
	close(w.block)
	c.eventually("the letter is written", func() bool { return must[applier.Pending](t)(c.host(from).Reports.Pending(1, 0)).Effects == 0 })
	c.handOver(1, to)
	c.eventually("it may answer reads", func() (leads bool) {
		m.loop.callWait(func() {
			leads = m.core.LeaseIndex() > 0
			m.leadingChanged()
		})
		return leads
	})
	close(slow)
	if n := <-running; n != 0 {
		t.Errorf("%d effects run again", n)
	}
}

// The command that ends a group is its last one; repeated commands are answered still.
func TestHazard60_AGroupEndsItself(t *testing.T) { inBubble(t, testAGroupEndsItself) }

func testAGroupEndsItself(t *testing.T) {
	typ := newTower(&world{})
	c := newCluster(t, 3, typ)
	c.add(1, "tower", quick, 1, 2, 3)
	must[group.None](t)(typ.set.Call(t.Context(), caller{c}, "g1", ring{Key: "too late", After: time.Hour}))
	id := c.register(1)
	var body []byte
	capture := capturing{take: func(b []byte) { body = b }}
	_, _ = typ.end.Call(t.Context(), capture, "g1", "last")
	p := Proposal{ID: group.CommandID{Session: id, Sequence: session.SessionSlots}, Body: body}
	first := c.command(1, p)
	if again := c.command(1, p); string(again) != string(first) {
		t.Errorf("repeated, it answers %q", again)
	}
	if _, err := c.try(c.leader(1), 1, Proposal{Body: body}); !errors.Is(err, protocol.ErrRemoved) {
		t.Errorf("a later command: %v", err)
	}
	if left := must[applier.Pending](t)(c.host(c.leader(1)).Reports.Pending(1, 0)); left.Timers != 0 {
		t.Errorf("it still has %d timers", left.Timers)
	}
	done := make(chan error, 1)
	c.host(c.leader(1)).Calls.Unseal(1, 1<<60, func(err error) { done <- err })
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	if _, err := c.try(c.leader(1), 1, Proposal{Body: body}); !errors.Is(err, protocol.ErrRemoved) {
		t.Errorf("after a removal was taken back: %v", err)
	}
}

type capturing struct {
	group.Caller // for the rest of the interface
	take         func([]byte)
}

func (c capturing) Command(_ context.Context, _ string, b []byte, _ ...group.CallOption) ([]byte, error) {
	c.take(b)
	return nil, errors.ErrUnsupported
}
func (c capturing) Query(_ context.Context, _ string, b []byte, _ ...group.CallOption) ([]byte, error) {
	c.take(b)
	return nil, errors.ErrUnsupported
}

// Timers and effects go with a state that another group begins with. They wait until that group serves.
func TestPendingTimersAndEffectsGoWithTheState(t *testing.T) {
	inBubble(t, testPendingTimersAndEffectsGoWithTheState)
}

func testPendingTimersAndEffectsGoWithTheState(t *testing.T) {
	w := &world{block: make(chan struct{})}
	typ := newTower(w)
	c := newCluster(t, 1, typ)
	c.add(1, "tower", quick, 1)
	ctx, call := t.Context(), caller{c}
	must[group.None](t)(typ.set.Call(ctx, call, "g1", ring{Key: "bell", After: time.Hour}))
	must[group.None](t)(typ.letter.Call(ctx, call, "g1", ring{Key: "cleo"}))
	_, state, err := c.host(1).Snapshots.OpenState(ctx, 1)
	if err != nil {
		t.Fatal(err)
	}
	saved := must[[]byte](t)(io.ReadAll(state))
	state.Close()
	if err := c.host(1).Lifecycle.Destroy(1); err != nil {
		t.Fatal(err)
	}
	c.setClocksForward(time.Hour)
	c.restartAll() // a clock that leaps alone is not believed at once
	spec := Spec{Group: 2, Member: 1, Name: "g2", Type: "tower", Config: rsm.EncodeConfig(quick), Loaded: true, InitialVoters: []Peer{{Member: 1, Node: 1}}}
	if err := c.host(1).Lifecycle.Start(spec); err != nil {
		t.Fatal(err)
	}
	if err := c.host(1).Snapshots.LoadState(ctx, 2, 1, bytes.NewReader(saved)); err != nil {
		t.Fatal(err)
	}
	close(w.block)
	c.eventually("the bell is due", func() bool {
		p, err := c.host(1).Reports.Pending(2, 1)
		return err == nil && len(p.FirstTimers) == 1 && p.FirstTimers[0].At.Before(c.host(1).Clock.Now()) && c.leader(2) != 0
	})
	time.Sleep(300 * time.Millisecond) // a leader begins its effects a moment after its election
	if n := len(w.all()); n != 0 {
		t.Errorf("%d letters were written before the group serves", n)
	}
	c.unseal(2)
	c.eventually("the bell rings in the new group", func() bool {
		return slices.Equal(must[[]string](t)(typ.rung.Call(ctx, call, "g2")), []string{"bell"})
	})
	c.eventually("the letter is written once", func() bool { return len(w.all()) == 1 })
	if got, want := w.all()[0], ident.GroupID(1).String()+"-"; !strings.HasPrefix(got, want) || !strings.HasSuffix(got, " dear cleo") {
		t.Errorf("%q was written, want an id that begins with %q", got, want)
	}
}

// Effects that hang, as calls of a server that does not answer, hold up only effects of their type.
func TestEffectsThatHangHoldUpOnlyTheirType(t *testing.T) {
	inBubble(t, testEffectsThatHangHoldUpOnlyTheirType)
}

func testEffectsThatHangHoldUpOnlyTheirType(t *testing.T) {
	w := &world{}
	typ := newTower(w)
	stuck := group.Define("stuck", func() *bell { return &bell{} })
	hang := group.Effect(stuck, "hang", func(ctx context.Context, _ group.Caller, _ string, _ int) error {
		<-ctx.Done()
		return ctx.Err()
	})
	start := group.Command0WithMeta(stuck, "start", func(m group.Meta, _ *bell) (group.None, error) {
		for i := range 256 {
			if err := hang.Do(m, fmt.Sprint(i), i); err != nil {
				return group.None{}, err
			}
		}
		return group.None{}, nil
	})
	c := newCluster(t, 1, typ, stuck)
	c.add(1, "tower", quick, 1)
	c.add(2, "stuck", quick, 1)
	must[group.None](t)(start.Call(t.Context(), caller{c}, "g2"))
	c.eventually("all of them hang", func() bool { return c.host(1).member(2).applier.Leadership.Effects().Acting() == 256 })
	must[group.None](t)(typ.letter.Call(t.Context(), caller{c}, "g1", ring{Key: "ana"}))
	c.eventually("the letter is written", func() bool { return len(w.all()) == 1 })
}

// Operators hear of an effect that never succeeds, also if its group has ended and nobody can look at it.
func TestEffectsThatKeepFailingAreReported(t *testing.T) {
	inBubble(t, testEffectsThatKeepFailingAreReported)
}

func testEffectsThatKeepFailingAreReported(t *testing.T) {
	typ := newTower(&world{fails: 1 << 30})
	c := newCluster(t, 1, typ)
	c.add(1, "tower", quick, 1)
	must[group.None](t)(typ.letter.Call(t.Context(), caller{c}, "g1", ring{Key: "ana"}))
	must[group.None](t)(typ.end.Call(t.Context(), caller{c}, "g1", "last"))
	var got effects.Causes
	c.eventually("it is reported after many failures", func() bool {
		_, _ = c.host(1).Calls.ChangeEffects(t.Context(), 1, effects.Change{}) // the backoffs would take a minute
		got = c.host(1).Effects.Failing()
		return len(got) > 0
	})
	if e := got[0].Example; len(got) != 1 || e.Of.Group != "g1" || e.Action != "mail" || e.Key != "ana" || e.Error == "" {
		t.Errorf("%+v", got)
	}
}
