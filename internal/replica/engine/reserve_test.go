package engine

import (
	"errors"
	"io"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/reserve"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// attic is a type whose commands of one byte free space. Only they let its machines write snapshots, so its log fills any disk.
type attic struct{}

func (attic) TypeName() string               { return "attic" }
func (attic) NewMachine() group.Machine      { return new(atticMachine) }
func (attic) FreesSpace(command []byte) bool { return len(command) == 1 }

type atticMachine struct {
	blob
	cleared bool
}

func (a *atticMachine) Apply(m group.Meta, command []byte) ([]byte, error) {
	a.cleared = a.cleared || len(command) == 1
	return a.blob.Apply(m, command)
}

func (a *atticMachine) Snapshot() (func(io.Writer) error, error) {
	if !a.cleared {
		return nil, errors.New("too large")
	}
	return a.blob.Snapshot()
}

// fillDisks sends commands to g1 until the disks of the nodes are full. That group refuses them when most of its disks are full, so the
// last disk is filled by a group of the same type that is only there.
func (c *cluster) fillDisks(nodes ...ident.NodeID) {
	c.t.Helper()
	for _, id := range nodes {
		c.nodes[id].fs.SetCapacity(1)
	}
	ballast := Proposal{Body: make([]byte, 32<<10)}
	defer func() {
		for id := ident.NodeID(1); c.t.Failed() && c.nodes[id] != nil; id++ {
			s, _ := c.host(id).Directory.Status(c.t.Context(), g1)
			c.t.Logf("node %d: %+v, log: %+v, %v", id, s.Core, c.nodes[id].log.Stats(), c.nodes[id].log.Err())
		}
	}()
	for _, id := range nodes {
		c.eventually("the disks are full", func() bool {
			if _, err := c.try(c.leader(g1), g1, ballast); errors.Is(err, group.ErrOverloaded) && !c.nodes[id].log.Full() {
				info, _ := c.host(id).Directory.Info(g1)
				alone := 900 + ident.GroupID(id)
				c.add(alone, info.Type, quick, id)
				_, _ = c.try(id, alone, ballast)
			}
			return c.nodes[id].log.Full()
		})
	}
}

func TestACommandThatFreesSpacePassesFullDisks(t *testing.T) {
	t.Parallel()
	for name, full := range map[string][]ident.NodeID{"all": {1, 2, 3}, "a majority": {2, 3}} {
		runInBubble(t, name, func(t *testing.T) {
			c := newCluster(t, 3, attic{})
			c.add(g1, "attic", quick, 1, 2, 3)
			c.fillDisks(full...)
			c.eventually("other commands are refused, and not left in the log", func() bool {
				_, err := c.try(c.leader(g1), g1, Proposal{Body: number(1)})
				return errors.Is(err, group.ErrOverloaded)
			})
			before := c.query(g1)
			c.command(g1, Proposal{Body: []byte{1}})
			if after := c.query(g1); after <= before {
				t.Errorf("%d commands before the one that frees space, %d after it", before, after)
			}
		})
	}
}

// A lock that stayed until the disks have room would hold up the commands that free it.
func TestARequestThatEndsALockPassesFullDisks(t *testing.T) {
	inBubble(t, testARequestThatEndsALockPassesFullDisks)
}

func testARequestThatEndsALockPassesFullDisks(t *testing.T) {
	c := newCluster(t, 3, attic{})
	c.add(g1, "attic", quick, 1, 2, 3)
	resolve := Proposal{Request: true, Body: new(protocol.Resolve{Transaction: protocol.ID{1}}.Request()).Encode()}
	passes := func() bool {
		_, err := c.try(c.leader(g1), g1, resolve)
		return err == nil
	}
	c.eventually("the group knows requests", passes)
	c.fillDisks(1, 2, 3)
	c.eventually("a request that locks is refused", func() bool {
		_, err := c.try(c.leader(g1), g1,
			Proposal{Request: true, Body: new(protocol.Prepare{Transaction: protocol.ID{1}}.Request()).Encode()})
		return errors.Is(err, group.ErrOverloaded)
	})
	c.eventually("one that ends a lock is committed", passes)
}

func TestHazard135_CommandsThatFreeSpaceLeaveTheRestOfTheReserve(t *testing.T) {
	inBubble(t, testCommandsThatFreeSpaceLeaveTheRestOfTheReserve)
}

func testCommandsThatFreeSpaceLeaveTheRestOfTheReserve(t *testing.T) {
	c := newCluster(t, 1, greedy{})
	c.add(g1, "greedy", quick, 1)
	c.fillDisks(1)
	// As few as three commands of a burst may pass, so this can take over a hundred bursts. Each must make progress.
	const burst = 1000 // more than the whole reserve holds
	body, applied := make([]byte, reserve.MaxFreeingBytes), 0
	for c.host(1).Health.reserve.ForGroups() > 0 {
		done := make(chan error, burst)
		for range burst {
			c.host(1).Calls.Propose(g1, Proposal{Body: body}, func(_ []byte, err error) { done <- err })
		}
		c.eventually("no command waits for space", func() bool { return len(done) == burst })
		before := applied
		var refusal error
		for range burst {
			if err := <-done; err == nil {
				applied++
			} else if refusal = err; !errors.Is(err, group.ErrOverloaded) {
				t.Fatal(err)
			}
		}
		if left := c.host(1).Health.reserve.ForGroups(); left > 0 && (applied == before || applied > burst) {
			t.Fatalf("%d bytes are left for groups after %d commands, %d of them in the last burst: %v",
				left, applied, applied-before, refusal)
		}
	}
	if _, err := c.try(1, g1, Proposal{Body: body}); !errors.Is(err, group.ErrOverloaded) {
		t.Errorf("a command beyond the reserve of groups: %v", err)
	}
	if !c.host(1).Health.reserve.TakesEntries(ident.Catalog) {
		t.Errorf("the catalog cannot remove a group: %d bytes are left", c.nodes[1].log.Reserve())
	}
}

// greedy is a type that claims that all its commands free space. They never do.
type greedy struct{}

func (greedy) TypeName() string          { return "greedy" }
func (greedy) NewMachine() group.Machine { return new(hoarder) }
func (greedy) FreesSpace([]byte) bool    { return true }

// After a restart the query needs an election, whose entry no snapshot has.
func TestMembersAreUnloadedOnFullDisks(t *testing.T) {
	inBubble(t, testMembersAreUnloadedOnFullDisks)
}

func testMembersAreUnloadedOnFullDisks(t *testing.T) {
	const g = 2
	c := newCluster(t, 3, attic{}, sumType)
	c.add(g1, "attic", quick, 1, 2, 3)
	c.add(g, "sum", drowsy(), 1, 2, 3)
	c.command(g, Proposal{Body: number(5)})
	c.awaitUnloaded(g, 1, 2, 3)
	for id := range c.nodes {
		c.stop(id)
	}
	for id := range c.nodes {
		c.start(id)
	}
	c.fillDisks(1, 2, 3)
	for range 3 {
		c.eventually("the group answers", func() bool {
			for id := range c.nodes {
				if b, err := c.host(id).Calls.Query(t.Context(), g, nil); err == nil {
					if string(b) != string(number(5)) {
						t.Fatalf("the group has %v", b)
					}
					return true
				}
			}
			return false
		})
		c.awaitUnloaded(g, 1, 2, 3)
	}
	for id, n := range c.nodes {
		if !n.log.Full() {
			t.Errorf("the disk of node %d is not full any more", id)
		}
	}
}

func TestAFullDiskLoadsNoMemberForAnElectionWithoutMemory(t *testing.T) {
	inBubble(t, testAFullDiskLoadsNoMemberForAnElectionWithoutMemory)
}

func testAFullDiskLoadsNoMemberForAnElectionWithoutMemory(t *testing.T) {
	const g = 2
	c := newCluster(t, 1, attic{}, sumType)
	c.add(g1, "attic", quick, 1)
	patient := drowsy()
	patient.ElectionTimeout = time.Minute // the last query waits at most this long for its election
	c.add(g, "sum", patient, 1)
	c.command(g, Proposal{Body: number(5)})
	c.awaitUnloaded(g, 1)
	c.stop(1)
	c.memory = 1 << 20
	c.start(1)
	c.fillDisks(1)
	used := &c.host(1).loops[0].bytes
	used.Add(2 * residency.LeastExcess) // as by members whose elections cannot end
	if _, err := c.host(1).Calls.Query(t.Context(), g, nil); !errors.Is(err, group.ErrOverloaded) {
		t.Errorf("without memory: %v", err)
	}
	used.Add(-2 * residency.LeastExcess)
	if _, err := c.host(1).Calls.Query(t.Context(), g, nil); err != nil {
		t.Errorf("with memory: %v", err)
	}
}
