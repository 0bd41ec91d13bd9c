package engine

import (
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/replica/watchdog"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// Commands of a buggy machine.
const (
	hangs  = 13
	panics = 666
)

// bugs decides what buggy machines do.
type bugs struct {
	fixed   atomic.Bool
	hanging atomic.Int32
	leave   chan struct{}
}

type buggy struct {
	sum
	*bugs
}

func (b *buggy) misbehave(call []byte) {
	switch {
	case b.fixed.Load() || len(call) != 8:
	case asNumber(call) == hangs:
		b.hanging.Add(1)
		<-b.leave
	case asNumber(call) == panics:
		panic("bad number")
	}
}

func (b *buggy) Apply(meta group.Meta, command []byte) ([]byte, error) {
	b.misbehave(command)
	return b.sum.Apply(meta, command)
}

func (b *buggy) Query(q []byte) ([]byte, error) {
	b.misbehave(q)
	return b.sum.Query(q)
}

// newBuggyHost returns one node on which calls are soon stuck. free lets them return.
func newBuggyHost(t *testing.T) (c *cluster, b *bugs, free func()) {
	b = &bugs{leave: make(chan struct{})}
	c = newCluster(t, 1, group.RawType("buggy", func() group.Machine { return &buggy{bugs: b} }))
	c.stop(1)
	c.stuckAfter = 250 * time.Millisecond
	c.start(1)
	free = func() {
		if !b.fixed.Swap(true) {
			close(b.leave)
		}
	}
	t.Cleanup(free)
	return c, b, free
}

func (c *cluster) awaitStuck(calls int) (stuck []watchdog.Report) {
	c.t.Helper()
	c.eventually("the calls are stuck", func() bool { stuck = c.host(1).Reports.StuckCalls(); return len(stuck) == calls })
	return stuck
}

func TestHazard180_ManyCommandsThatHangHoldUpTheirGroupsOnly(t *testing.T) {
	inBubble(t, testManyCommandsThatHangHoldUpTheirGroupsOnly)
}

func testManyCommandsThatHangHoldUpTheirGroupsOnly(t *testing.T) {
	integration.Only(t)
	const groups = 100
	c, _, free := newBuggyHost(t)
	h, healthy := c.host(1), g1+groups
	for g := g1; g <= healthy; g++ {
		c.add(g, "buggy", quick, 1)
		c.command(g, Proposal{Body: number(1)})
	}
	for g := g1; g < healthy; g++ {
		h.Calls.Propose(g, Proposal{Body: number(hangs)}, func([]byte, error) {})
	}
	stuck := c.awaitStuck(groups)
	c.command(healthy, Proposal{Body: number(1)})
	if r := stuck[0]; r.Group != g1 || r.At == 0 || !strings.Contains(r.Stack, "misbehave") {
		t.Errorf("stuck: %+v", r)
	}
	if len(h.Lifecycle.RunningHooks()) != groups {
		t.Errorf("Close would wait for %q", h.Lifecycle.RunningHooks())
	}
	_, proposing := c.try(1, g1, Proposal{Body: number(1)})
	_, querying := h.Calls.QueryLocal(t.Context(), g1, typedef.Query{})
	_, looking := h.Reports.Pending(g1, 1)
	_, _, saving := h.Snapshots.OpenState(t.Context(), g1)
	for i, err := range []error{proposing, querying, looking, saving} {
		if !errors.Is(err, applier.ErrBusy) || group.OutcomeOf(err) != group.NotProposed {
			t.Errorf("call %d: %v", i, err)
		}
	}
	if err := h.Lifecycle.Destroy(g1 + 1); err != nil {
		t.Error(err)
	}
	free()
	if n := asNumber(c.command(g1, Proposal{Body: number(1)})); n != 1+hangs+1 {
		t.Errorf("the sum is %d after the command has returned", n)
	}
	c.eventually("the substitutes have ended", func() bool {
		h.applyWorkers.Push(func() {}) // an idle worker notices at its next task
		return h.applyWorkers.Surplus() == 0 && len(h.Reports.StuckCalls()) == 0
	})
}

// This test runs in real time, since a command waits for the mutex that the queries hold.
func TestQueriesThatHangAreLimited(t *testing.T) {
	c, b, free := newBuggyHost(t)
	h := c.host(1)
	for g := g1; g <= g1+1; g++ {
		c.add(g, "buggy", quick, 1)
		c.command(g, Proposal{Body: number(1)})
	}
	ended := make(chan error)
	for range applier.MaxSlowQueries {
		go func() { _, err := h.Calls.QueryLocal(t.Context(), g1, typedef.ReadQuery(number(hangs))); ended <- err }()
	}
	c.awaitStuck(applier.MaxSlowQueries)
	if _, err := h.Calls.QueryLocal(t.Context(), g1, typedef.ReadQuery(number(hangs))); !errors.Is(err,
		applier.ErrBusy) || b.hanging.Load() != applier.MaxSlowQueries {
		t.Errorf("one more: %v", err)
	}
	h.Calls.Propose(g1, Proposal{Body: number(1)}, func([]byte, error) {})
	c.eventually("its commands are refused", func() bool { return h.member(g1).applier.Busy() != nil })
	c.command(g1+1, Proposal{Body: number(1)})
	free()
	for range applier.MaxSlowQueries {
		if err := <-ended; err != nil {
			t.Error(err)
		}
	}
}

func TestAQueryThatPanicsGetsThatAsItsAnswer(t *testing.T) {
	inBubble(t, testAQueryThatPanicsGetsThatAsItsAnswer)
}

func testAQueryThatPanicsGetsThatAsItsAnswer(t *testing.T) {
	c, _, _ := newBuggyHost(t)
	c.add(g1, "buggy", quick, 1)
	c.command(g1, Proposal{Body: number(1)})
	if _, err := c.host(1).Calls.QueryLocal(t.Context(), g1, typedef.ReadQuery(number(panics))); !errors.Is(err,
		group.ErrPanicked) || group.OutcomeOf(err) != group.Final {
		t.Error(err)
	}
}

// Another build hangs at commands that the last one applied. The groups are unloaded with a short log, so that each load applies them again.
func TestLoadsThatHangHoldUpTheirGroupsOnly(t *testing.T) {
	inBubble(t, testLoadsThatHangHoldUpTheirGroupsOnly)
}

func testLoadsThatHangHoldUpTheirGroupsOnly(t *testing.T) {
	integration.Only(t)
	const groups = 2 * parallelLoads
	c, b, _ := newBuggyHost(t)
	h, healthy, config := c.host(1), g1+groups, drowsy()
	config.SnapshotLeast = 1
	b.fixed.Store(true)
	for g := g1; g <= healthy; g++ {
		c.add(g, "buggy", config, 1)
		c.command(g, Proposal{Body: number(1)})
		c.snapshot(1, g) // so that the log has only the next command
	}
	for g := g1; g <= healthy; g++ {
		c.awaitUnloaded(g, 1)
	}
	for g := g1; g < healthy; g++ {
		c.command(g, Proposal{Body: number(hangs)})
	}
	for g := g1; g <= healthy; g++ {
		c.awaitUnloaded(g, 1)
	}
	b.fixed.Store(false)
	ended := make(chan error)
	for g := g1; g < healthy; g++ {
		go func() { _, err := h.Calls.QueryLocal(t.Context(), g, typedef.Query{}); ended <- err }()
	}
	for range groups {
		if err := <-ended; !errors.Is(err, applier.ErrBusy) {
			t.Errorf("a query: %v", err)
		}
	}
	c.command(healthy, Proposal{Body: number(1)})
	if halt, err := h.Snapshots.Halt(t.Context(), g1, HaltRequest{}); err != nil || len(halt.At) != 1 || halt.Passed >= halt.At[0] {
		t.Errorf("%+v, %v", halt, err)
	}
	if err := h.Lifecycle.Destroy(g1 + 1); err != nil {
		t.Error(err)
	}
}

// haltAt returns the position at which a member is stuck or has halted.
func (c *cluster) haltAt(g ident.GroupID) watchdog.Position {
	c.t.Helper()
	var halt Halt
	c.eventually("the member has halted", func() bool {
		halt, _ = c.host(1).Snapshots.Halt(c.t.Context(), g, HaltRequest{})
		return len(halt.At) > 0
	})
	return halt.At[0]
}

func TestHazard181_AnExportNamesEachCommandThatMustBeSkipped(t *testing.T) {
	inBubble(t, testAnExportNamesEachCommandThatMustBeSkipped)
}

func testAnExportNamesEachCommandThatMustBeSkipped(t *testing.T) {
	c, _, free := newBuggyHost(t)
	h := c.host(1)
	c.add(g1, "buggy", quick, 1)
	c.command(g1, Proposal{Body: number(1)})
	answered := make(chan error, 5)
	h.member(g1).loop.callWait(func() { // so that they share an entry
		for _, n := range []uint64{hangs, 20, panics, hangs, 300} {
			h.Calls.Propose(g1, Proposal{Body: number(n)}, func(_ []byte, err error) { answered <- err })
		}
	})
	skip := []watchdog.Position{c.haltAt(g1)}
	if _, err := h.Snapshots.Halt(t.Context(), g1, HaltRequest{Fence: 1}); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		_, _, err := h.Snapshots.ExportSkipping(t.Context(), g1, 1, skip)
		halted, is := errors.AsType[*applier.HaltedError](err)
		if !is || len(halted.At) != 1 {
			t.Fatalf("without %v: %v", skip, err)
		}
		skip = append(skip, halted.At...)
	}
	if _, _, err := h.Snapshots.ExportSkipping(t.Context(), g1, 1, append(slices.Clone(skip), skip[2]+100)); err == nil {
		t.Error("a command was skipped that does not exist")
	}
	_, state, err := h.Snapshots.ExportSkipping(t.Context(), g1, 1, skip)
	if err != nil {
		t.Fatal(err)
	}
	defer state.Close()
	spec := Spec{
		Group: g1 + 1, Member: 1, Name: "next", Type: "buggy",
		Config:        rsm.EncodeConfig(quick),
		InitialVoters: []Peer{{Member: 1, Node: 1}}, Loaded: true,
	}
	if err := h.Lifecycle.Start(spec); err != nil {
		t.Fatal(err)
	}
	c.eventually("the state is loaded", func() bool { return !errors.Is(h.Snapshots.LoadState(t.Context(), g1+1, 0, state), group.ErrNoMember) })
	if n := asNumber(c.command(g1+1, Proposal{Body: number(0)})); n != 321 {
		t.Errorf("the sum is %d", n)
	}
	// The command was only slow. It is skipped, so nobody may get its result.
	free()
	for range cap(answered) {
		if err := <-answered; group.OutcomeOf(err) != group.Unknown {
			t.Errorf("a command was answered with %v", err)
		}
	}
}
