package engine

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
)

const year = int64(365 * 24 * time.Hour)

// logTime returns how far a group's time is ahead of the true time.
func (c *cluster) logTime(g ident.GroupID) time.Duration {
	c.t.Helper()
	// The command has no session. If one expired with a jump of the clocks, an attempt whose outcome is unknown could never be repeated.
	c.eventually("a command is acknowledged", func() bool {
		_, err := c.try(c.leader(g), g, Proposal{Body: number(1)})
		return err == nil
	})
	_, at, err := c.host(c.leader(g)).Calls.Applied(g)
	if err != nil {
		c.t.Fatal(err)
	}
	return time.Duration(at - time.Now().UnixNano())
}

func (h *Host) hearsWrongClock(node ident.NodeID) bool {
	return time.Until(time.Unix(0, h.Health.peers.Of(node).Clock+h.exec.Monotonic())).Abs() > time.Hour
}

// One clock that is a year ahead or behind changes the time of no group. It does not matter whether its node leads or
// follows, or whether the group sleeps.
func TestOneWrongClockMovesNoTime(t *testing.T) {
	const minute = time.Minute
	for _, nodes := range []int{2, 3} {
		for _, by := range []int64{year, -year} {
			for _, leads := range []bool{true, false} {
				runInBubble(t, fmt.Sprintf("%d nodes, %v, leads %t", nodes, time.Duration(by), leads), func(t *testing.T) {
					c := newCluster(t, nodes, sumType)
					on := []ident.NodeID{1, 2, 3}[:nodes]
					config := quick
					config.SleepAfter = 50 * time.Millisecond
					c.add(g1, "sum", config, on...)
					if d := c.logTime(g1); d.Abs() > minute {
						t.Fatalf("at first, time is wrong by %v", d)
					}
					wrong := c.leader(g1)
					c.eventually("the group sleeps", func() bool { info, _ := c.host(wrong).Directory.Info(g1); return info.Asleep })
					if !leads {
						wrong = wrong%ident.NodeID(nodes) + 1
					}
					c.nodes[wrong].wall.Store(by)
					c.eventually("the others hear of its clock", func() bool {
						return !slices.ContainsFunc(on, func(id ident.NodeID) bool { return id != wrong && !c.host(id).hearsWrongClock(wrong) })
					})
					_, before, _ := c.host(c.leader(g1)).Calls.Applied(g1)
					// With two clocks, the earlier one counts. The group's time does not go back to it, but continues.
					if d := c.logTime(g1); d.Abs() > minute {
						t.Fatalf("time is wrong by %v", d)
					}
					if leads && nodes == 3 {
						c.cutOff(wrong, true)
						c.eventually("another leads", func() bool { return c.leader(g1) != wrong })
						if d := c.logTime(g1); d.Abs() > minute {
							t.Fatalf("with another leader time is wrong by %v", d)
						}
					}
					if _, after, _ := c.host(c.leader(g1)).Calls.Applied(g1); after <= before {
						t.Fatal("time stands still")
					}
				})
			}
		}
	}
}

// A node that is alone and has a wrong clock sets its group's time a year ahead. When the clock is right again, the
// time continues, but more slowly. A time that is behind catches up.
func TestTimeThatWasWrongGoesOn(t *testing.T) { inBubble(t, testTimeThatWasWrongGoesOn) }

func testTimeThatWasWrongGoesOn(t *testing.T) {
	c := newCluster(t, 1, sumType)
	c.stop(1)
	c.nodes[1].wall.Store(-year)
	c.start(1)
	c.add(g1, "sum", quick, 1)
	if d := c.logTime(g1); d > -300*24*time.Hour {
		t.Fatalf("with a clock a year behind, time is wrong by %v", d)
	}
	c.stop(1)
	c.nodes[1].wall.Store(year)
	c.start(1)
	c.eventually("the new clock is taken over", func() bool { return c.logTime(g1) > 300*24*time.Hour })
	c.stop(1)
	c.nodes[1].wall.Store(0)
	c.start(1)
	var times []int64
	c.eventually("time goes on", func() bool {
		c.logTime(g1)
		_, at, _ := c.host(1).Calls.Applied(g1)
		times = append(times, at)
		return time.Duration(at-times[0]) > 100*time.Millisecond
	})
	if !slices.IsSorted(times) {
		t.Fatalf("time went back: %v", times)
	}
}

// After all nodes were down for a week, the time of their groups is a week later. Otherwise what the first command sets, such as
// the lease of a lock, would be over as soon as the leader hears other clocks.
func TestTimeCatchesUpAfterAnOutage(t *testing.T) { inBubble(t, testTimeCatchesUpAfterAnOutage) }

func testTimeCatchesUpAfterAnOutage(t *testing.T) {
	c := newCluster(t, 3, sumType)
	config := quick
	config.SnapshotLeast, config.SnapshotMost = 1, 1 // so members know the group's time as soon as they start
	c.add(g1, "sum", config, 1, 2, 3)
	c.logTime(g1)
	const week = 7 * 24 * time.Hour
	for id := range c.nodes {
		c.stop(id)
		c.nodes[id].wall.Store(int64(week)) // as if a week had passed
	}
	for id := range c.nodes {
		c.start(id)
	}
	if d := c.logTime(g1) - week; d.Abs() > time.Minute { // already with the first command
		t.Fatalf("time is wrong by %v", d)
	}
}

// A node falls silent while its clock is wrong. When it is back, and has not yet shown its clock, another one is wrong.
func TestHazard42_AClockThatWasWrongMakesNoMajority(t *testing.T) {
	inBubble(t, testAClockThatWasWrongMakesNoMajority)
}

func testAClockThatWasWrongMakesNoMajority(t *testing.T) {
	c := newCluster(t, 3, sumType)
	c.add(g1, "sum", quick, 1, 2, 3)
	h := c.host(1)
	c.eventually("node 1 knows the time", h.Clock.agreed.Certain)
	c.nodes[2].wall.Store(year)
	c.eventually("node 1 hears the clock of node 2", func() bool { return h.hearsWrongClock(2) })
	c.stop(2)
	c.eventually("node 1 misses node 2", func() bool { return h.Health.peers.Gone(2) })

	boot := h.Health.peers.Of(2).Boot + 1
	h.Health.Connected(2, boot)
	c.nodes[1].wall.Store(year)
	c.eventually("node 3 hears the clock of node 1", func() bool { // node 1 compares the clocks before each heartbeat
		h.Health.Connected(2, boot)
		return c.host(3).hearsWrongClock(1)
	})
	if d := time.Until(h.Clock.Now()); d.Abs() > time.Minute {
		t.Fatalf("time is wrong by %v", d)
	}
}

// A leader that has heard no other clock since its start does not serve a group that was idle for long.
func TestHazard58_ALeaderThatKnowsNoTimeWaits(t *testing.T) {
	inBubble(t, testALeaderThatKnowsNoTimeWaits)
}

func testALeaderThatKnowsNoTimeWaits(t *testing.T) {
	c := newCluster(t, 3, sumType)
	c.add(g1, "sum", quick, 1, 2, 3)
	c.logTime(g1)
	h := c.host(c.leader(g1))
	for range 100 { // a heartbeat may come between the steps
		h.member(g1).changeState(func(s *rsm.State) { s.Time = time.Now().Add(-time.Hour).UnixNano() })
		h.Clock.agreed.Follow(h.exec.Monotonic(), time.Now().UnixNano(), nil, 0)
		if _, err := h.Calls.leading(g1); errors.Is(err, ErrNotLeader) {
			c.logTime(g1) // it serves after the next heartbeat
			return
		}
	}
	t.Fatal("the leader serves without a certain time")
}
