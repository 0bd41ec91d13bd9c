package engine

import (
	"errors"
	"math"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
)

// Hazard 213: a follower that lacks memory unloads a quiet member, although its leader has enough and stays awake. The next command loads it.
func TestHazard213_AQuietFollowerIsUnloaded(t *testing.T) {
	inBubble(t, testAQuietFollowerIsUnloaded)
}

func testAQuietFollowerIsUnloaded(t *testing.T) {
	c := newCluster(t, 3, sumType)
	c.stop(2)
	c.stop(3)
	c.memory = 1
	c.start(2)
	c.start(3)
	c.add(g1, "sum", neverDue, 1, 2, 3)
	c.raiseRules(g1)
	c.command(g1, Proposal{Body: number(5)})
	c.awaitUnloaded(g1, 2, 3)
	c.command(g1, Proposal{Body: number(1)})
	c.eventually("the followers have the command", func() bool { return c.local(2, g1) == 6 && c.local(3, g1) == 6 })
}

// Hazard 213: what counts is the decoded state, which may be much larger than its snapshot and its log.
func TestHazard213_TheDecodedStateCounts(t *testing.T) { inBubble(t, testTheDecodedStateCounts) }

func testTheDecodedStateCounts(t *testing.T) {
	type seen struct{ IDs map[int64]bool }
	typ := group.Define("seen", func() *seen { return &seen{map[int64]bool{}} })
	fill := group.Command(typ, "fill", func(s *seen, n int64) (group.None, error) {
		for i := range n {
			s.IDs[i] = true
		}
		return group.None{}, nil
	})
	c := newCluster(t, 1, typ)
	c.add(g1, "seen", quick, 1)
	must[group.None](t)(fill.Call(t.Context(), caller{c}, "g7", 20_000))
	c.eventually("the map is counted", func() bool { return c.host(1).Reports.MemberCounts().Bytes > 20_000*16 })
}

// Hazard 214: the catalog of very many groups may need more memory than all members may use. They still stay in memory between their calls.
func TestHazard214_TheCatalogLeavesRoomForMembers(t *testing.T) {
	inBubble(t, testTheCatalogLeavesRoomForMembers)
}

func testTheCatalogLeavesRoomForMembers(t *testing.T) {
	c := newCluster(t, 1, blobType)
	c.add(ident.Catalog, "blob", quick, 1)
	c.add(g1, "blob", quick, 1)
	c.command(ident.Catalog, Proposal{Body: make([]byte, 10*residency.MemberOverhead)})
	c.command(g1, Proposal{Body: []byte("x")})
	if bytes := c.host(1).Reports.MemberCounts().Bytes; bytes < residency.MemberOverhead || bytes >= 2*residency.MemberOverhead {
		t.Errorf("one small member counts as %d bytes", bytes)
	}
}

// Hazard 213: if the heap is near its limit, members get less memory, and at last none is loaded. That ends when the heap has shrunk.
func TestHazard213_AFullHeapRefusesLoads(t *testing.T) { inBubble(t, testAFullHeapRefusesLoads) }

func testAFullHeapRefusesLoads(t *testing.T) {
	c := newCluster(t, 1, sumType)
	c.stop(1)
	c.memory = 8 * residency.MemberOverhead
	c.start(1)
	c.add(g1, "sum", drowsy(), 1)
	c.command(g1, Proposal{Body: number(5)})
	c.add(g1+1, "sum", quick, 1)
	c.command(g1+1, Proposal{Body: number(5)})
	c.awaitUnloaded(g1, 1)
	h := c.host(1)
	c.eventually("a call is refused", func() bool { // a garbage collection may come between
		h.memory.FollowHeap(950<<20, 1000<<20)
		_, err := c.try(1, g1, Proposal{Body: number(0)})
		if err == nil {
			c.awaitUnloaded(g1, 1)
		}
		return errors.Is(err, group.ErrOverloaded)
	})
	c.command(g1+1, Proposal{Body: number(1)})
	h.memory.FollowHeap(100<<20, 1000<<20)
	if n := c.query(g1); n != 5 {
		t.Errorf("the state is %d", n)
	}
}

// A backup can wait, so it loads no member while calls are refused for lack of memory.
func TestABackupLoadsNothingWhileCallsAreRefused(t *testing.T) {
	inBubble(t, testABackupLoadsNothingWhileCallsAreRefused)
}

func testABackupLoadsNothingWhileCallsAreRefused(t *testing.T) {
	o := newCrampedObject(t)
	o.add(g1+1, "tally", quick, 1) // it stays in memory
	o.commandAt(1, g1+1, behavingCommand("step"))
	h := o.host(1)
	patch := func() error {
		_, state, err := h.Snapshots.OpenPatch(t.Context(), g1, math.MaxUint64, "")
		if err == nil {
			err = state.Close()
		}
		return err
	}
	// This may take a few attempts: a garbage collection may correct the size of the heap, and the first tail has an
	// entry that only the program can apply.
	withoutMemory := func(what string, read func() bool) {
		o.eventually(what, func() bool {
			o.growLeadersTail()
			loads := o.counts(1).Loads
			h.memory.FollowHeap(950<<20, 1000<<20)
			defer h.memory.FollowHeap(100<<20, 1000<<20)
			return read() && o.counts(1).Loads == loads
		})
	}
	withoutMemory("a patch is refused", func() bool { return errors.Is(patch(), errortable.ErrMemoryShort) })
	withoutMemory("the record gives its whole state", func() bool {
		s, err := h.Snapshots.ReadSmall(t.Context(), g1, applier.SmallRead{Cut: math.MaxUint64, Limit: 64 << 10})
		return err == nil && len(s.Body) > 0
	})
	if err := patch(); errors.Is(err, errortable.ErrMemoryShort) {
		t.Errorf("with enough memory: %v", err)
	}
}

// While a leader reads a large state, its followers read theirs.
func TestMembersLoadSideBySide(t *testing.T) { inBubble(t, testMembersLoadSideBySide) }

func testMembersLoadSideBySide(t *testing.T) {
	type text struct{ Bytes []byte }
	typ := group.Define("text", func() *text { return new(text) })
	fill := group.Command(typ, "fill", func(s *text, n int) (group.None, error) { s.Bytes = make([]byte, n); return group.None{}, nil })
	c := newCluster(t, 3, typ)
	stores := withFaults(c)
	for _, s := range stores {
		close(s.goOn)
	}
	config := drowsy()
	config.UnloadAfter = 100 * time.Millisecond
	c.add(g1, "text", config, 1, 2, 3)
	must[group.None](t)(fill.Call(t.Context(), caller{c}, "g7", 2*durable.LongSnapshot))
	leader := c.unloadedLeader(g1)
	before := map[ident.NodeID]int64{}
	for id := range c.nodes {
		before[id] = c.host(id).Reports.MemberCounts().Loads
	}
	resume := stores[leader].pauseReads()
	defer resume()
	c.host(leader).Calls.Grant(g1, func(ReadGrant, error) {})
	for id := range c.nodes {
		c.eventually("the followers are loaded", func() bool { return id == leader || c.host(id).Reports.MemberCounts().Loads > before[id] })
	}
}
