package liveness

import (
	"slices"
	"testing"
	"time"
)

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
			var f Clock
			if !c.first {
				f.ahead.Store(truth + c.before)
			}
			for _, now := range []int64{boot, boot + c.after} {
				others := make([]int64, 0, len(c.others)+1)
				for _, o := range c.others {
					others = append(others, truth+o)
				}
				f.Follow(now, now+truth+c.own, others, c.known)
			}
			if got := f.ahead.Load(); c.unsure && got != 0 || !c.unsure && got-truth != c.want {
				t.Fatalf("time is wrong by %v, want %v", time.Duration(got-truth), time.Duration(c.want))
			}
		})
	}
}

const year = int64(365 * 24 * time.Hour)

// A clock is reported as wrong only after a while, since what is known of other clocks may be old.
func TestWrongClockIsNamed(t *testing.T) {
	var f Clock
	at := func(second, own int64) time.Duration {
		now := int64(1000*time.Second) + second*int64(time.Second)
		f.Follow(now, now+50*year+own, []int64{50 * year, 50 * year}, 2)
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

// A heartbeat does not say how long it was on its way, so a late one looks like a clock that is behind.
func TestLateHeartbeatsDoNotSetTheTimeBack(t *testing.T) {
	const late = -17 * int64(time.Second)
	type round struct {
		after  time.Duration // since the round before
		errors []int64       // of the clocks, beginning with this node's
		want   int64         // the error of the groups' time
	}
	const beat = HeartbeatInterval
	right := round{beat, []int64{0, 0, 0}, 0}
	for _, c := range []struct {
		name   string
		known  int
		rounds []round
	}{
		{"one node is silent, and the other is late twice", 2, []round{
			{beat, []int64{0, 0}, 0}, {beat, []int64{0, late}, 0}, {NodeTimeout, []int64{0, late}, 0},
			{beat, []int64{0, 0}, 0}, {setBackDelay, []int64{0, late}, 0},
		}},
		{"all are late after a pause", 2, []round{right, {time.Minute, []int64{0, late, late}, 0}, right}},
		{"clocks that stay behind count", 2, []round{right, {beat, []int64{0, late, late}, 0}, {setBackDelay, []int64{0, late, late}, late}}},
		{"all clocks are set back", 2, []round{right, {beat, []int64{late, late, late}, late}}},
		{"the own clock is set back further", 2, []round{right, {beat, []int64{-year, late, late}, late}}},
		{"the own clock has set the time alone", 0, []round{{beat, []int64{year}, year}, {beat, []int64{year, 0}, 0}}},
		{"a minority has set the time", 4, []round{{beat, []int64{year, year, 0}, year}, {beat, []int64{year, year, 0, 0, 0}, 0}}},
	} {
		t.Run(c.name, func(t *testing.T) {
			const truth = 50 * year
			var f Clock
			now := int64(time.Hour)
			for i, r := range c.rounds {
				now += int64(r.after)
				var others []int64
				for _, e := range r.errors[1:] {
					others = append(others, truth+e)
				}
				f.Follow(now, now+truth+r.errors[0], others, c.known)
				if got := f.Ahead() - truth; got != r.want {
					t.Fatalf("round %d: time is wrong by %v, want %v", i, time.Duration(got), time.Duration(r.want))
				}
			}
		})
	}
}

func TestSilenceDoesNotCountAsTimeForWhichClocksAreBehind(t *testing.T) {
	const truth, late = 50 * 365 * 24 * int64(time.Hour), -17 * int64(time.Second)
	var c Clock
	now := int64(time.Hour)
	hear := func(d time.Duration, others ...int64) {
		for range d / HeartbeatInterval {
			now += int64(HeartbeatInterval)
			c.Follow(now, now+truth, slices.Clone(others), 2)
		}
	}
	hear(time.Second, truth)
	hear(NodeTimeout, truth+late)
	hear(setBackDelay)
	hear(HeartbeatInterval, truth+late)
	if d := c.Ahead() - truth; d != 0 {
		t.Errorf("the time is wrong by %v", time.Duration(d))
	}
}
