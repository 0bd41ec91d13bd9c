package engine

import (
	"io"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

// drowsy groups are unloaded as soon as possible.
func drowsy() group.Config {
	config := quick
	config.SleepAfter, config.UnloadAfter = 50*time.Millisecond, time.Millisecond
	return config
}

// unloadedLeader waits until the members on all nodes are unloaded, and returns their leader. A process that a busy
// machine stalls for a second counts as lost, and an idle group then elects no leader until it is called.
func (c *cluster) unloadedLeader(g ident.GroupID) (leader ident.NodeID) {
	c.t.Helper()
	c.eventually("the group is unloaded with a leader", func() bool {
		c.awaitUnloaded(g, 1, 2, 3)
		for leader = 1; leader <= 3; leader++ {
			if info, _ := c.host(leader).Directory.Info(g); info.Role == consensus.Leader {
				return true
			}
		}
		c.host(1).loader.load(g, true, 0, func(error) {})
		return false
	})
	return leader
}

func (c *cluster) awaitUnloaded(g ident.GroupID, on ...ident.NodeID) {
	c.t.Helper()
	c.eventually("all members are unloaded", func() bool {
		for _, id := range on {
			if info, ok := c.host(id).Directory.Info(g); !ok || !info.Unloaded {
				return false
			}
		}
		return true
	})
}

// Hazard 70: a group whose members were all unloaded continues with the same leader in the same term, and with the sessions that it had.
func TestHazard70_AnUnloadedGroupGoesOn(t *testing.T) { inBubble(t, testAnUnloadedGroupGoesOn) }

func testAnUnloadedGroupGoesOn(t *testing.T) {
	c := newCluster(t, 3, sumType)
	c.add(g1, "sum", drowsy(), 1, 2, 3)
	first := Proposal{ID: group.CommandID{Session: c.register(g1), Sequence: command(1, 0)}, Body: number(5)}
	c.command(g1, first)
	leader := c.unloadedLeader(g1)
	before, _ := c.host(leader).Directory.Info(g1)

	if b := c.command(g1, first); string(b) != string(number(5)) {
		t.Errorf("a repeated command is answered with %v", b)
	}
	if n := c.query(g1); n != 5 {
		t.Errorf("the state is %d after a repeated command", n)
	}
	if after, _ := c.host(leader).Directory.Info(g1); after.Role != consensus.Leader || after.Term != before.Term {
		t.Errorf("it cost an election: %+v, then %+v", before, after)
	}
	c.awaitUnloaded(g1, 1, 2, 3)
	for id := range c.nodes {
		if n := c.local(id, g1); n != 5 {
			t.Errorf("node %d has %d", id, n)
		}
	}
	c.awaitUnloaded(g1, 1, 2, 3)
	if err := c.host(leader).Lifecycle.Destroy(g1); err != nil {
		t.Error(err)
	}
	if _, ok := c.host(leader).Directory.Info(g1); ok {
		t.Error("a destroyed member is still there")
	}
}

// large is a sum whose snapshots are longer than some entries.
type large struct{ sum }

func (s *large) Snapshot() (func(io.Writer) error, error) {
	b := append(number(s.n), make([]byte, 4000)...)
	return func(w io.Writer) error { _, err := w.Write(b); return err }, nil
}

// Hazard 70: a member with a large state is unloaded with a short log behind its snapshot. That log is applied again before anybody sees
// the state, and a restart still leaves the member on disk.
func TestHazard70_AShortLogNeedsNoSnapshot(t *testing.T) {
	inBubble(t, testAShortLogNeedsNoSnapshot)
}

func testAShortLogNeedsNoSnapshot(t *testing.T) {
	c := newCluster(t, 3, group.RawType("large", func() group.Machine { return new(large) }))
	config := drowsy()
	config.SnapshotLeast = 4000
	c.add(g1, "large", config, 1, 2, 3)
	first := Proposal{ID: group.CommandID{Session: c.register(g1), Sequence: command(1, 0)}, Body: number(5)}
	c.command(g1, first)
	c.awaitUnloaded(g1, 1, 2, 3)
	snapshots := func() (at [3]uint64) {
		for id, n := range c.nodes {
			s, _, err := n.store.SnapshotInfo(store.Key{Group: g1, Member: ident.MemberID(id)})
			if err != nil {
				t.Fatal(err)
			}
			at[id-1] = s.Index
		}
		return at
	}
	before := snapshots()
	second := Proposal{ID: group.CommandID{Session: first.ID.Session, Sequence: command(2, 0)}, Body: number(1)}
	c.command(g1, second)
	c.awaitUnloaded(g1, 1, 2, 3)
	if after := snapshots(); after != before {
		t.Errorf("snapshots were taken: at %v before, at %v now", before, after)
	}
	for id := range c.nodes {
		if n := c.local(id, g1); n != 6 {
			t.Errorf("node %d has %d", id, n)
		}
	}
	c.awaitUnloaded(g1, 1, 2, 3)
	for id := range c.nodes {
		c.stop(id)
	}
	for id := range c.nodes {
		c.start(id)
		if info, _ := c.host(id).Directory.Info(g1); !info.Unloaded {
			t.Errorf("node %d has loaded a group that has nothing to do", id)
		}
	}
	if b := c.commandAt(2, g1, second); string(b) != string(number(6)) {
		t.Errorf("a repeated command is answered with %v", b)
	}
	if n := c.query(g1); n != 6 {
		t.Errorf("the state is %d after a restart", n)
	}
}

// counting is a store that counts the records that are written.
type counting struct {
	store.Store
	records atomic.Int64
}

func (c *counting) PutMember(k store.Key, record []byte) error {
	c.records.Add(1)
	return c.Store.PutMember(k, record)
}

// A member whose record says that it has nothing to do is unloaded again after a query without a write.
func TestAQueryOfAnUnloadedMemberWritesNothing(t *testing.T) {
	inBubble(t, testAQueryOfAnUnloadedMemberWritesNothing)
}

func testAQueryOfAnUnloadedMemberWritesNothing(t *testing.T) {
	c := newCluster(t, 1, group.RawType("large", func() group.Machine { return new(large) }))
	c.stop(1)
	disk := &counting{Store: c.nodes[1].store}
	c.nodes[1].store = disk
	c.start(1)
	config := drowsy()
	config.SnapshotLeast = 4000
	c.add(g1, "large", config, 1)
	for n := range uint64(2) {
		c.command(g1, Proposal{Body: number(1)})
		c.awaitUnloaded(g1, 1)
		before := disk.records.Load()
		if have := c.local(1, g1); have != n+1 {
			t.Errorf("it has %d, want %d", have, n+1)
		}
		c.awaitUnloaded(g1, 1)
		if written := disk.records.Load() - before; written != 0 {
			t.Errorf("after %d commands, %d records were written for a query", n+1, written)
		}
	}
}

// Hazard 71: if the leader's node is gone, nobody notices as long as the group is unloaded. The next call elects another leader.
func TestHazard71_ACallElectsALeaderForAnUnloadedGroup(t *testing.T) {
	inBubble(t, testACallElectsALeaderForAnUnloadedGroup)
}

func testACallElectsALeaderForAnUnloadedGroup(t *testing.T) {
	c := newCluster(t, 3, sumType)
	c.add(g1, "sum", drowsy(), 1, 2, 3)
	c.command(g1, Proposal{Body: number(5)})
	dead := c.unloadedLeader(g1)
	c.stop(dead)
	asked := dead%3 + 1
	c.eventually("the others know that the leader is gone", func() bool {
		info, _ := c.host(asked).Directory.Info(g1)
		other, _ := c.host(6 - dead - asked).Directory.Info(g1)
		return info.Leader == 0 && other.Leader == 0
	})
	if info, _ := c.host(asked).Directory.Info(g1); !info.Unloaded {
		t.Error("the death of a node loads its groups")
	}
	c.commandAt(asked, g1, Proposal{Body: number(1)})
	if n := c.query(g1); n != 6 {
		t.Errorf("%d", n)
	}
}

// Hazard 71: if most nodes are lost, an unloaded leader must not seem to lead. Nobody would learn that its group has to be recovered.
func TestHazard71_AnUnloadedLeaderNeedsAQuorum(t *testing.T) {
	inBubble(t, testAnUnloadedLeaderNeedsAQuorum)
}

func testAnUnloadedLeaderNeedsAQuorum(t *testing.T) {
	c := newCluster(t, 3, sumType)
	c.add(g1, "sum", drowsy(), 1, 2, 3)
	c.command(g1, Proposal{Body: number(5)})
	leader := c.unloadedLeader(g1)
	h, others := c.host(leader), []ident.NodeID{leader%3 + 1, (leader+1)%3 + 1}
	leads := func() bool {
		info, _ := h.Directory.Info(g1)
		return info.Role == consensus.Leader && info.Leader == leader
	}
	for _, id := range others {
		c.stop(id)
	}
	c.eventually("it does not lead", func() bool { return !leads() })
	c.start(others[0])
	c.eventually("it leads on with a majority", leads)
	if info, _ := h.Directory.Info(g1); !info.Unloaded {
		t.Error("it was loaded")
	}
}

// Hazard 71: after a restart of all nodes, members with nothing to do stay on disk, and know no leader. The first call elects one.
func TestHazard71_ARestartLoadsOnlyWhatHasWork(t *testing.T) {
	inBubble(t, testARestartLoadsOnlyWhatHasWork)
}

func testARestartLoadsOnlyWhatHasWork(t *testing.T) {
	c := newCluster(t, 3, sumType)
	c.add(g1, "sum", drowsy(), 1, 2, 3)
	awake := drowsy()
	awake.UnloadAfter = -1
	c.add(g1+1, "sum", awake, 1, 2, 3)
	c.command(g1, Proposal{Body: number(5)})
	c.command(g1+1, Proposal{Body: number(6)})
	c.awaitUnloaded(g1, 1, 2, 3)
	for id := range c.nodes {
		c.stop(id)
	}
	for id := range c.nodes {
		c.start(id)
	}
	for id := range c.nodes {
		if info, _ := c.host(id).Directory.Info(g1); !info.Unloaded || info.Leader != 0 {
			t.Errorf("node %d: %+v", id, info)
		}
		if info, _ := c.host(id).Directory.Info(g1 + 1); info.Unloaded {
			t.Errorf("node %d has not loaded a group that stays in memory", id)
		}
	}
	c.commandAt(2, g1, Proposal{Body: number(1)})
	if n := c.query(g1); n != 6 {
		t.Errorf("the state is %d", n)
	}
	if n := c.query(g1 + 1); n != 6 {
		t.Errorf("the state of the other group is %d", n)
	}
}

// A group that never sleeps has a leader also after a restart of all nodes, without a call.
func TestARestartLoadsWhatNeverSleeps(t *testing.T) {
	inBubble(t, testARestartLoadsWhatNeverSleeps)
}

func testARestartLoadsWhatNeverSleeps(t *testing.T) {
	c := newCluster(t, 3, sumType)
	config := quick
	config.SnapshotLeast, config.SnapshotMost = 1, 1
	c.add(g1, "sum", config, 1, 2, 3)
	c.command(g1, Proposal{Body: number(5)})
	c.eventually("snapshots have everything", func() bool {
		for id, n := range c.nodes {
			s, _, err := n.store.SnapshotInfo(store.Key{Group: g1, Member: ident.MemberID(id)})
			logged, _ := n.log.Load(wal.Member{Group: uint64(g1), ID: uint64(id)})
			if err != nil || s.Index == 0 || s.Index != logged.Last {
				return false
			}
		}
		return true
	})
	for id := range c.nodes {
		c.stop(id)
	}
	for id := range c.nodes {
		c.start(id)
	}
	c.leader(g1)
}

// Hazard 77: if the members need more memory than they may use, those that sleep are unloaded before UnloadAfter, until it is enough. Those
// in use stay.
func TestHazard77_ShortMemoryUnloadsSleepingMembers(t *testing.T) {
	inBubble(t, testShortMemoryUnloadsSleepingMembers)
}

func testShortMemoryUnloadsSleepingMembers(t *testing.T) {
	c := newCluster(t, 1, sumType)
	c.stop(1)
	const enough = 4
	c.memory = enough * (residency.MemberOverhead + 500)
	c.start(1)
	sleepy := quick
	sleepy.SleepAfter, sleepy.UnloadAfter = 50*time.Millisecond, time.Hour
	const all = 20
	for g := range ident.GroupID(all) {
		c.add(g1+g, "sum", quick, 1)
		c.command(g1+g, Proposal{Body: number(5)})
	}
	// They may sleep only now, and the first one never. One that starts while memory churns would leave as soon as it sleeps.
	h, configured := c.host(1), make(chan error, 1)
	for g := g1 + 1; g < g1+all; g++ {
		h.Calls.Configure(g, sleepy, func(err error) { configured <- err })
		if err := <-configured; err != nil {
			t.Fatal(err)
		}
	}
	c.eventually("the others need less memory", func() bool { return h.Reports.MemberCounts().Unloaded > 0 && h.memory.Excess() <= 0 })
	if counts := h.Reports.MemberCounts(); counts.Awake+counts.Asleep <= enough-h.Loops() { // each event loop may unload one too many
		t.Errorf("more were unloaded than necessary: %+v", counts)
	}
	if info, _ := h.Directory.Info(g1); info.Unloaded {
		t.Error("a member was unloaded that is in use")
	}
	for g := range ident.GroupID(all) {
		if n := c.query(g1 + g); n != 5 {
			t.Errorf("group %d has %d", g, n)
		}
	}
	c.eventually("the others need less memory again", func() bool { return h.memory.Excess() <= 0 })
	for g := range ident.GroupID(all) {
		if err := h.Lifecycle.Destroy(g1 + g); err != nil {
			t.Error(err)
		}
	}
	if counts := h.Reports.MemberCounts(); counts.Bytes != 0 {
		t.Errorf("no members need memory: %+v", counts)
	}
}

// A burst of calls loads a member once.
func TestCallsShareALoad(t *testing.T) { inBubble(t, testCallsShareALoad) }

func testCallsShareALoad(t *testing.T) {
	c := newCluster(t, 1, sumType)
	c.add(g1, "sum", drowsy(), 1)
	c.command(g1, Proposal{Body: number(1)})
	c.awaitUnloaded(g1, 1)
	h := c.host(1)
	before := h.Reports.MemberCounts().Loads
	var calls sync.WaitGroup
	for range 100 {
		calls.Add(1)
		h.Calls.Propose(g1, Proposal{Body: number(1)}, func(_ []byte, err error) {
			if err != nil {
				t.Error(err)
			}
			calls.Done()
		})
	}
	calls.Wait()
	if n := c.query(g1); n != 101 {
		t.Errorf("%d commands were applied", n)
	}
	if loads := h.Reports.MemberCounts().Loads - before; loads > 10 { // it may be unloaded between two calls
		t.Errorf("loaded %d times", loads)
	}
}

// Hazard 135: while the disk is full, the rest of the log is for votes and for what frees space. Queries of groups that were unloaded must not
// use it up, so they write nothing.
func TestHazard135_AQueryOfAnUnloadedGroupWritesNothingToTheLog(t *testing.T) {
	inBubble(t, testAQueryOfAnUnloadedGroupWritesNothingToTheLog)
}

func testAQueryOfAnUnloadedGroupWritesNothingToTheLog(t *testing.T) {
	c := newCluster(t, 3, sumType)
	c.add(g1, "sum", drowsy(), 1, 2, 3)
	c.command(g1, Proposal{Body: number(5)})
	c.awaitUnloaded(g1, 1, 2, 3)
	for id := range c.nodes {
		c.stop(id)
	}
	for id, n := range c.nodes {
		c.start(id) // alone, so that it votes for nobody
		if have := c.local(id, g1); have != 5 {
			t.Errorf("node %d has %d", id, have)
		}
		c.stop(id) // which writes what waits
		if s := n.log.Stats(); s.Bytes != 0 {
			t.Errorf("node %d has written %d bytes to its log", id, s.Bytes)
		}
	}
}

// Hazard 127: a member that is unloaded while the ends of all logs are read is among them. Otherwise a backup would wake its group.
// It runs alone and in real time, since it reads without a pause.
func TestHazard127_AMemberThatIsUnloadedHasALog(t *testing.T) {
	const groups, rounds = 30, 5
	c := newCluster(t, 1, sumType)
	for g := range ident.GroupID(groups) {
		c.add(g1+g, "sum", drowsy(), 1)
	}
	for range rounds {
		for g := range ident.GroupID(groups) {
			c.query(g1 + g) // loads it
		}
		for unloaded := 0; unloaded < groups; {
			ends, err := c.host(1).Directory.LogEnds(t.Context())
			if err != nil || len(ends) != groups {
				t.Fatalf("%d of %d members have a log: %v", len(ends), groups, err)
			}
			unloaded = 0
			for g := range ident.GroupID(groups) {
				if info, _ := c.host(1).Directory.Info(g1 + g); info.Unloaded {
					unloaded++
				}
			}
		}
	}
}
