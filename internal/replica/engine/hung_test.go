package engine

import (
	"errors"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/testing/crashfs"
)

// A leader whose disk hangs loses its leadership, and answers the waiting callers. This also works when its log is full
// of waiting writes.
func TestHazard23_HungDiskGivesWayAndAnswersCallers(t *testing.T) {
	inBubble(t, testHungDiskGivesWayAndAnswersCallers)
}

func testHungDiskGivesWayAndAnswersCallers(t *testing.T) {
	c := newCluster(t, 3, blobType)
	c.maxQueued = 64 << 10
	for id := range c.nodes {
		c.stop(id)
		c.start(id)
	}
	c.add(g1, "blob", quick, 1, 2, 3)
	big := Proposal{Body: make([]byte, 32<<10)}
	c.command(g1, big)
	hung := c.leader(g1)
	open := make(chan struct{})
	defer close(open)
	c.nodes[hung].fs.SetFault(func(op crashfs.Op) error {
		if op.Kind == "sync" {
			<-open
		}
		return nil
	})
	// The others commit what they are sent; nobody hears of it after the hang is noticed.
	c.cutOff(hung, true)
	const calls = 100
	done := make(chan error, calls)
	loop := c.host(hung).member(g1).loop
	for range calls {
		c.host(hung).Calls.Propose(g1, big, func(_ []byte, err error) { done <- err })
		loop.callWait(func() {}) // each in its own iteration
	}
	timeout := time.After(20 * time.Second)
	for i := range calls {
		select {
		case err := <-done:
			if err == nil || !errors.Is(err, applier.ErrLeadershipLost) && !errors.Is(err, group.ErrOverloaded) && !errors.Is(err, ErrNotLeader) {
				t.Fatalf("a call on the hung leader: %v", err)
			}
		case <-timeout:
			t.Fatalf("%d of %d calls were never answered", calls-i, calls)
		}
	}
	c.eventually("the hung node not to claim to lead", func() bool {
		info, _ := c.host(hung).Directory.Info(g1)
		return info.Leader != hung
	})
}

// While the log is busy, a few callers may wait for it. They are not refused.
func TestHazard46_AFewMayWaitForABusyLog(t *testing.T) { inBubble(t, testAFewMayWaitForABusyLog) }

func testAFewMayWaitForABusyLog(t *testing.T) {
	c := newCluster(t, 1, blobType)
	c.maxQueued = 16 << 10
	c.stop(1)
	c.start(1)
	c.add(g1, "blob", quick, 1)
	c.leader(g1)
	hangs, open := make(chan struct{}, 100), make(chan struct{})
	c.nodes[1].fs.SetFault(func(op crashfs.Op) error {
		if op.Kind == "sync" {
			hangs <- struct{}{}
			<-open
		}
		return nil
	})
	loop := c.host(1).member(g1).loop
	propose := func(size int, done chan<- error) {
		c.host(1).Calls.Propose(g1, Proposal{Body: make([]byte, size)}, func(_ []byte, err error) { done <- err })
		loop.callWait(func() {}) // each in its own iteration
	}
	few, flood := make(chan error, 10), make(chan error, 100)
	propose(10<<10, few)
	<-hangs
	for range cap(few) - 1 {
		propose(10<<10, few)
	}
	for range cap(flood) {
		propose(submitBytes/10, flood)
	}
	if err := <-flood; !errors.Is(err, group.ErrOverloaded) {
		t.Errorf("a flood on a busy log: %v", err)
	}
	close(open)
	for range cap(few) {
		if err := <-few; err != nil {
			t.Errorf("one of a few who waited for the log: %v", err)
		}
	}
}
