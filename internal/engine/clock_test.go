package engine

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/ident"
)

const year = int64(365 * 24 * time.Hour)

func TestFleetClockFollowsTheMedian(t *testing.T) {
	const boot = int64(1000 * time.Second) // monotonic time at the beginning
	const truth = 50 * year
	s := int64(time.Second)
	for _, c := range []struct {
		name   string
		known  int
		own    int64   // the error of this node's clock
		others []int64 // the errors of the other clocks
		before int64   // the error of the groups' time before, unless first is set
		first  bool    // the groups' time is not known yet
		after  int64   // how long the clocks have been like this
		want   int64
		unsure bool // the time must stay unknown, and want is not used
	}{
		{name: "alone at the start", first: true, own: 5 * s, want: 5 * s},
		{name: "alone, a leap forward is waited for", own: year, want: 0},
		{name: "alone, and it lasts", own: year, after: 31 * s, want: year},
		{name: "alone, a leap back", own: -year, want: -year},
		{name: "of three, nobody is heard yet", first: true, known: 2, own: year, unsure: true},
		{name: "of three, nobody is heard for long", first: true, known: 2, own: s, after: 31 * s, want: s},
		{name: "of three, the own one is ahead", first: true, known: 2, own: year, others: []int64{0, 0}, want: 0},
		{name: "of three, the own one is behind", first: true, known: 2, own: -year, others: []int64{0, 0}, want: 0},
		{name: "of three, another is ahead", known: 2, own: s, others: []int64{0, year}, want: s},
		{name: "of three, another is behind", known: 2, own: s, others: []int64{0, -year}, want: s},
		{name: "of three, one is gone and one ahead", known: 2, own: year, others: []int64{0}, want: 0},
		{name: "of two, the own one is ahead", known: 1, own: year, others: []int64{0}, want: 0},
		{name: "of two, the other is ahead", known: 1, others: []int64{year}, want: 0},
		{name: "of three, the others are gone and the own one is ahead", known: 2, own: year, after: 31 * s, want: 0},
		{name: "of three, the others are gone and the own one is behind", known: 2, own: -year, after: 31 * s, want: 0},
		{name: "of five, two agree at the start", first: true, known: 4, own: s, others: []int64{0}, want: s},
		{name: "of five, two differ at the start", first: true, known: 4, own: year, others: []int64{0}, unsure: true},
		{name: "all were set", known: 2, own: year, others: []int64{year, year + s}, want: year},
		{name: "what was wrong is given up at once", known: 2, own: 0, others: []int64{0, 0}, before: year, want: 0},
		{name: "what is nearly right counts", known: 2, own: s, others: []int64{0, 0}, want: s},
	} {
		t.Run(c.name, func(t *testing.T) {
			var f fleetClock
			if !c.first {
				f.ahead.Store(truth + c.before)
			}
			for _, now := range []int64{boot, boot + c.after} {
				others := make([]int64, 0, len(c.others)+1)
				for _, o := range c.others {
					others = append(others, truth+o)
				}
				f.follow(now, now+truth+c.own, others, c.known)
			}
			if got := f.ahead.Load(); c.unsure && got != 0 || !c.unsure && got-truth != c.want {
				t.Fatalf("time is wrong by %v, want %v", time.Duration(got-truth), time.Duration(c.want))
			}
		})
	}
}

// logTime returns how far a group's time is ahead of the true time.
func (c *cluster) logTime(g ident.GroupID) time.Duration {
	c.t.Helper()
	c.command(g, Proposal{Body: number(1)})
	_, at, err := c.host(c.leader(g)).Applied(g)
	if err != nil {
		c.t.Fatal(err)
	}
	return time.Duration(at - time.Now().UnixNano())
}

func (h *Host) hearsWrongClock(node ident.NodeID) bool {
	h.liveness.mu.Lock()
	defer h.liveness.mu.Unlock()
	return time.Until(time.Unix(0, h.liveness.peers[node].clock+h.exec.Monotonic())).Abs() > time.Hour
}

// A clock is reported as wrong only after a while, since what is known of other clocks may be old.
func TestWrongClockIsNamed(t *testing.T) {
	var f fleetClock
	at := func(second, own int64) time.Duration {
		now := int64(1000*time.Second) + second*int64(time.Second)
		f.follow(now, now+50*year+own, []int64{50 * year, 50 * year}, 2)
		return time.Duration(f.wrong.Load())
	}
	for _, c := range []struct{ second, own, want int64 }{
		{0, 0, 0}, {1, year, 0}, {2, 0, 0}, {3, -year, 0}, {7, -year, 0}, {8, -year, -year}, {9, year, year}, {10, 0, 0},
	} {
		if got := at(c.second, c.own); got != time.Duration(c.want) {
			t.Fatalf("after %d s: %v, want %v", c.second, got, time.Duration(c.want))
		}
	}
}

// One clock that is a year ahead or behind changes the time of no group. It does not matter whether its node leads or
// follows, or whether the group sleeps.
func TestOneWrongClockMovesNoTime(t *testing.T) {
	const minute = time.Minute
	for _, nodes := range []int{2, 3} {
		for _, by := range []int64{year, -year} {
			for _, leads := range []bool{true, false} {
				t.Run(fmt.Sprintf("%d nodes, %v, leads %t", nodes, time.Duration(by), leads), func(t *testing.T) {
					t.Parallel()
					c := newCluster(t, nodes, sumType)
					on := []ident.NodeID{1, 2, 3}[:nodes]
					config := quick
					config.SleepAfter = 50 * time.Millisecond
					c.add(g1, "sum", config, on...)
					if d := c.logTime(g1); d.Abs() > minute {
						t.Fatalf("at first, time is wrong by %v", d)
					}
					wrong := c.leader(g1)
					c.eventually("the group sleeps", func() bool { info, _ := c.host(wrong).Info(g1); return info.Asleep })
					if !leads {
						wrong = wrong%ident.NodeID(nodes) + 1
					}
					c.nodes[wrong].wall.Store(by)
					c.eventually("the others hear of its clock", func() bool {
						return !slices.ContainsFunc(on, func(id ident.NodeID) bool { return id != wrong && !c.host(id).hearsWrongClock(wrong) })
					})
					_, before, _ := c.host(c.leader(g1)).Applied(g1)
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
					if _, after, _ := c.host(c.leader(g1)).Applied(g1); after <= before {
						t.Fatal("time stands still")
					}
				})
			}
		}
	}
}

// A node that is alone and has a wrong clock sets its group's time a year ahead. When the clock is right again, the
// time continues, but more slowly. A time that is behind catches up.
func TestTimeThatWasWrongGoesOn(t *testing.T) {
	t.Parallel()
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
		_, at, _ := c.host(1).Applied(g1)
		times = append(times, at)
		return time.Duration(at-times[0]) > 100*time.Millisecond
	})
	if !slices.IsSorted(times) {
		t.Fatalf("time went back: %v", times)
	}
}

// After all nodes were down for a week, the time of their groups is a week later. Otherwise what the first command sets, such as
// the lease of a lock, would be over as soon as the leader hears other clocks.
func TestTimeCatchesUpAfterAnOutage(t *testing.T) {
	t.Parallel()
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
	t.Parallel()
	c := newCluster(t, 3, sumType)
	c.add(g1, "sum", quick, 1, 2, 3)
	h := c.host(1)
	c.eventually("node 1 knows the time", h.clock.certain)
	c.nodes[2].wall.Store(year)
	c.eventually("node 1 hears the clock of node 2", func() bool { return h.hearsWrongClock(2) })
	c.stop(2)
	c.eventually("node 1 misses node 2", func() bool { return h.isGone(2) })

	boot := h.bootOf(2) + 1
	h.Connected(2, boot)
	c.nodes[1].wall.Store(year)
	c.eventually("node 3 hears the clock of node 1", func() bool { // node 1 compares the clocks before each heartbeat
		h.Connected(2, boot)
		return c.host(3).hearsWrongClock(1)
	})
	if d := time.Until(h.Now()); d.Abs() > time.Minute {
		t.Fatalf("time is wrong by %v", d)
	}
}

// A leader that has heard no other clock since its start does not serve a group that was idle for long.
func TestHazard58_ALeaderThatKnowsNoTimeWaits(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, sumType)
	c.add(g1, "sum", quick, 1, 2, 3)
	c.logTime(g1)
	h := c.host(c.leader(g1))
	for range 100 { // a heartbeat may come between the steps
		h.member(g1).applyState.time.Store(time.Now().Add(-time.Hour).UnixNano())
		h.clock.alone.Store(true)
		if _, err := h.leading(g1); errors.Is(err, ErrNotLeader) {
			c.logTime(g1) // it serves after the next heartbeat
			return
		}
	}
	t.Fatal("the leader serves without a certain time")
}
