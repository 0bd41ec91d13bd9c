package engine

import (
	"encoding/binary"
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// blob is a machine that counts commands of any size.
type blob struct{ sum }

func (b *blob) Apply(m group.Meta, _ []byte) ([]byte, error) { return b.sum.Apply(m, number(1)) }

func (b *blob) Snapshot() (func(io.Writer) error, error) { return b.sum.Snapshot() }

var blobType = group.RawType("blob", func() group.Machine { return new(blob) })

// Commands beyond the limit of the log wait or are refused. They do not end the node.
func TestTooMuchForTheLogWaits(t *testing.T) { inBubble(t, testTooMuchForTheLogWaits) }

func testTooMuchForTheLogWaits(t *testing.T) {
	c := newCluster(t, 1, blobType)
	c.stop(1)
	c.maxQueued = 32 << 10
	c.start(1)
	for g := range eightGroups {
		c.add(g, "blob", quick, 1)
	}
	const each = 40
	done := make(chan error, each*len(eightGroups))
	for g := range eightGroups {
		c.leader(g)
		for range each {
			c.host(1).Calls.Propose(g, Proposal{Body: make([]byte, 16<<10)}, func(_ []byte, err error) { done <- err })
		}
	}
	acknowledged := uint64(0)
	for range each * len(eightGroups) {
		switch err := <-done; {
		case err == nil:
			acknowledged++
		case !errors.Is(err, group.ErrOverloaded):
			t.Errorf("refused: %v", err)
		}
	}
	var sum uint64
	for g := range eightGroups {
		sum += c.query(g)
	}
	if sum != acknowledged || acknowledged == 0 {
		t.Fatalf("%d commands were acknowledged and %d applied", acknowledged, sum)
	}
}

// A follower with a full disk falls behind, and catches up once there is space. The others continue meanwhile.
func TestFollowersFullDisk(t *testing.T) { inBubble(t, testFollowersFullDisk) }

func testFollowersFullDisk(t *testing.T) {
	c := newCluster(t, 3, attic{}) // with snapshots, the log would reuse its segments and be full only for moments
	c.add(g1, "attic", quick, 1, 2, 3)
	big := Proposal{Body: make([]byte, 64<<10)}
	c.command(g1, big)
	full := c.leader(g1)%3 + 1
	c.fillDisks(full)
	c.command(g1, big)
	if info, ok := c.host(full).Directory.Info(g1); !ok || info.Failed != nil {
		t.Fatalf("the member on the full disk: %+v", info)
	}
	began, sent := time.Now(), c.nodes[full].sent.Load()
	time.Sleep(4 * quick.HeartbeatInterval)
	if answers, beats := c.nodes[full].sent.Load()-sent, int64(time.Since(began)/quick.HeartbeatInterval); answers > 10*beats {
		t.Errorf("it has answered the leader %d times during %d heartbeats", answers, beats)
	}
	m := c.host(full).member(g1)
	m.loop.callWait(func() { // if its acknowledgement was lost, the leader sends the last entry again
		last := m.core.LastIndex()
		term, _ := m.core.TermOf(last)
		again := &consensus.Message{Entries: []consensus.Entry{{Index: last, Term: term, Data: big.Body}, {Index: last + 1, Term: term, Data: big.Body}}}
		if m.loop.trimToRoom(m, again); len(again.Entries) == 0 && !m.loop.blocked {
			t.Error("it does not acknowledge an entry that it has")
		}
	})
	c.nodes[full].fs.SetCapacity(0)
	c.eventually("the member catches up", func() bool { return c.local(full, g1) == c.query(g1) })
}

// A leader with a full disk refuses commands, and accepts them again when there is space.
func TestLeadersFullDisk(t *testing.T) { inBubble(t, testLeadersFullDisk) }

func testLeadersFullDisk(t *testing.T) {
	c := newCluster(t, 1, blobType)
	c.add(g1, "blob", quick, 1)
	big := Proposal{Body: make([]byte, 64<<10)}
	c.command(g1, big)
	c.nodes[1].fs.SetCapacity(1)
	applied := uint64(1)
	var err error
	for range 100 {
		if _, err = c.try(1, g1, big); err != nil {
			break
		}
		applied++
	}
	unknown := uint64(0)
	switch {
	case errors.Is(err, errNoAnswer):
		unknown = 1 // it was accepted just before the disk became full, and waits for space
	case !errors.Is(err, group.ErrOverloaded) || group.OutcomeOf(err) != group.NotProposed:
		t.Fatalf("a command on a full disk: %v (%s)", err, group.OutcomeOf(err))
	}
	c.nodes[1].fs.SetCapacity(0)
	result := c.command(g1, big)
	if n := binary.LittleEndian.Uint64(result); n < applied+1 || n > applied+1+unknown {
		t.Fatalf("%d commands were applied, %d acknowledged and %d unknown", n, applied+1, unknown)
	}
}

// hoarder is a machine without snapshots: its log can only grow.
type hoarder struct{ blob }

func (*hoarder) Snapshot() (func(io.Writer) error, error) { return nil, errors.New("no snapshot") }

// A leader with a full disk transfers its leadership to a node with space, even if its groups sleep.
func TestLeadershipLeavesAFullDisk(t *testing.T) { inBubble(t, testLeadershipLeavesAFullDisk) }

func testLeadershipLeavesAFullDisk(t *testing.T) {
	integration.Only(t)
	c := newCluster(t, 3, group.RawType("hoarder", func() group.Machine { return new(hoarder) }), sumType)
	c.add(g1, "hoarder", quick, 1, 2, 3)
	full := c.leader(g1)
	sleepy := quick
	sleepy.SleepAfter = 50 * time.Millisecond
	c.add(2, "sum", sleepy, 1, 2, 3)
	c.eventually("the other group is led by the same node, and sleeps", func() bool {
		if leader := c.leader(2); leader != full {
			done := make(chan error, 1)
			c.host(leader).Lifecycle.Transfer(2, full, func(err error) { done <- err })
			<-done
			return false
		}
		info, _ := c.host(full).Directory.Info(2)
		return info.Asleep
	})
	c.nodes[full].fs.SetCapacity(1)
	big := Proposal{Body: make([]byte, 64<<10)}
	for range 100 {
		c.command(g1, big)
	}
	for _, g := range []ident.GroupID{g1, 2} {
		c.eventually("another leads", func() bool { return c.leader(g) != full })
	}
	for id := range c.nodes {
		c.eventually("every node knows of the full disk", func() bool { return c.host(id).Health.DiskFull(full) })
	}
	c.nodes[full].fs.SetCapacity(0)
	c.eventually("the disk has room again", func() bool { return !c.host(full%3 + 1).Health.DiskFull(full) })
}

var eightGroups = map[ident.GroupID]bool{10: true, 11: true, 12: true, 13: true, 14: true, 15: true, 16: true, 17: true}

// counted is a machine that counts its snapshots, each of 1 MiB.
type counted struct {
	blob
	snapshots *atomic.Int64
}

func (s *counted) Snapshot() (func(io.Writer) error, error) {
	s.snapshots.Add(1)
	return func(w io.Writer) error { _, err := w.Write(make([]byte, 1<<20)); return err }, nil
}

// Other programs may leave little space on a volume, and this may never change. A group must not write its whole state
// again after every few commands then.
func TestASmallDiskCostsFewSnapshots(t *testing.T) { inBubble(t, testASmallDiskCostsFewSnapshots) }

func testASmallDiskCostsFewSnapshots(t *testing.T) {
	var snapshots atomic.Int64
	c := newCluster(t, 1, group.RawType("counted", func() group.Machine { return &counted{snapshots: &snapshots} }))
	c.add(g1, "counted", quick, 1)
	c.nodes[1].fs.SetCapacity(13 << 19) // of the six segments that a log may need, and what is kept for snapshots
	c.eventually("the log is tight", func() bool {
		c.command(g1, Proposal{Body: make([]byte, 64<<10)})
		return c.nodes[1].log.Tight()
	})
	before, began := snapshots.Load(), time.Now()
	for range 50 {
		c.command(g1, Proposal{Body: number(1)})
		c.host(1).Maintenance.relieveDisk()
		if err := c.host(1).Calls.AwaitApplied(t.Context(), g1, 1); err != nil { // wait for what relieveDisk has started
			t.Fatal(err)
		}
	}
	if n, most := snapshots.Load()-before, 2+int64(time.Since(began)/applier.SnapshotRetry); n > most {
		t.Errorf("%d snapshots for 50 small commands, want %d at most", n, most)
	}
}

// Timers need entries of the log, which a full disk refuses. They fire once there is space again.
func TestTimersLeaveAFullDiskAlone(t *testing.T) { inBubble(t, testTimersLeaveAFullDiskAlone) }

func testTimersLeaveAFullDiskAlone(t *testing.T) {
	typ := newTower(&world{})
	c := newCluster(t, 1, typ, attic{})
	sleepy := quick
	sleepy.SleepAfter = 50 * time.Millisecond
	c.add(g1, "attic", quick, 1) // its log cannot shrink, so the disk stays full
	c.add(2, "tower", quick, 1)
	c.add(3, "tower", sleepy, 1)
	for _, name := range []string{"g2", "g3"} {
		must[group.None](t)(typ.set.Call(t.Context(), caller{c}, name, ring{Key: "bell", After: time.Hour}))
	}
	c.eventually("a group sleeps", func() bool { info, _ := c.host(1).Directory.Info(3); return info.Asleep })
	c.nodes[1].fs.SetCapacity(1)
	c.eventually("the disk is full", func() bool {
		_, _ = c.try(1, g1, Proposal{Body: make([]byte, 64<<10)})
		return c.nodes[1].log.Full()
	})
	due := func(g ident.GroupID) (acts bool) {
		m := c.host(1).member(g)
		m.loop.callWait(func() {
			m.changeState(func(s *rsm.State) {
				if acts = s.Timers.Len() == 0; !acts { // with space, the event loop may have fired it already
					overdue(s)
				}
			})
			scheduleOf(m.loop).VisitAt(&m.place, 0)
			m.loop.visitDue()
			if !m.core.Asleep() {
				m.upkeep.proposeDue(m)
				acts = acts || g == 3 || m.upkeep.firing.Load()
			}
		})
		return acts
	}
	if due(2) {
		t.Error("a timer writes to a full disk")
	}
	if due(3) {
		t.Error("a group wakes up for a timer that cannot fire")
	}
	c.nodes[1].fs.SetCapacity(0)
	c.eventually("the timers get entries", func() bool { return due(2) })
	c.eventually("the group wakes up", func() bool { return due(3) })
}

// great is a machine whose state is larger than the log behind it.
type great struct{ blob }

func (g *great) Snapshot() (func(io.Writer) error, error) {
	b := append(number(g.n), make([]byte, 4<<20)...)
	return func(w io.Writer) error { _, err := w.Write(b); return err }, nil
}

// Hazard 97: members with a large state are unloaded with a part of the log. When the disk is short of space, they must give it up, although
// nobody calls them.
func TestHazard97_UnloadedMembersShrinkTheLog(t *testing.T) {
	inBubble(t, testUnloadedMembersShrinkTheLog)
}

func testUnloadedMembersShrinkTheLog(t *testing.T) {
	c := newCluster(t, 1, group.RawType("great", func() group.Machine { return new(great) }))
	groups := []ident.GroupID{2, 3, 4, 5}
	big := Proposal{Body: make([]byte, 64<<10)}
	for _, g := range groups {
		c.add(g, "great", drowsy(), 1)
		c.awaitUnloaded(g, 1)
		for range 40 {
			c.command(g, big)
		}
		c.awaitUnloaded(g, 1)
	}
	log := c.nodes[1].log
	c.nodes[1].fs.SetCapacity(20 << 20)
	c.add(g1, "great", quick, 1)
	c.eventually("the log is short of space", func() bool {
		c.command(g1, big)
		return log.Tight()
	})
	c.eventually("it is short again", func() bool { return !log.Tight() })
	for _, g := range groups {
		if n := c.query(g); n != 40 {
			t.Errorf("group %d has %d", g, n)
		}
	}
}
