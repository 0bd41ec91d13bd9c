package budget

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/scheduler"
)

func TestOnlyALastingDelayIsAnOverload(t *testing.T) {
	noCPU := Sample{HadCalls: true, Wait: time.Second, Sync: time.Millisecond}
	noDisk := Sample{HadCalls: true, Wait: time.Millisecond, Sync: time.Second}
	n := newNode(time.Millisecond)
	for i, step := range []struct {
		sample Sample
		lasts  time.Duration
		want   Overload
	}{
		{busyCPU, time.Minute, Overload{}},
		{Sample{Sync: time.Second}, time.Minute, Overload{}}, // no call waits for that disk
		{noCPU, 20 * time.Second, Overload{}},
		{calm, 10 * time.Second, Overload{}},
		{noCPU, 20 * time.Second, Overload{}},
		{noCPU, 20 * time.Second, Overload{Wait: time.Second}},
		{calm, time.Second, Overload{Wait: time.Second}},
		{calm, 2 * time.Second, Overload{}},
		{noDisk, 40 * time.Second, Overload{Sync: time.Second}},
		{idle, 5 * time.Second, Overload{}},
	} {
		n.run(step.lasts, step.sample)
		if got := n.Report(n.now).Overload; got != step.want {
			t.Errorf("after step %d, the overload is %+v, want %+v", i, got, step.want)
		}
	}
}

func TestAReportListsWorkThatLasts(t *testing.T) {
	n := newNode(50*time.Millisecond, CatchUp, Scrubs)
	check := func(when string, givesWay bool, want ...Work) {
		t.Helper()
		if r := n.Report(n.now); !slices.Equal(r.Running, want) || r.GivesWay() != givesWay {
			t.Errorf("%s, the report is %+v", when, r)
		}
	}
	n.run(time.Second, calm)
	check("at first", false)
	n.run(2*time.Second, calm)
	check("after a while", false, CatchUp, Scrubs)
	for range 20 {
		n.run(time.Second, busyCPU)
		check("while it waits for the budget", true, CatchUp, Scrubs)
	}
	clear(n.ends)
	n.run(10*time.Second, calm)
	check("after its end", false)
	n.Charge(CatchUp, n.now, time.Millisecond)
	check("after one more piece", false)
}

// A sync or a wait that takes longer than a sample leaves the samples in between empty.
func TestAnOverloadShowsThroughEmptySamples(t *testing.T) {
	for _, delay := range []time.Duration{400 * time.Millisecond, time.Second, 4 * time.Second} {
		for _, want := range []Overload{{Wait: delay}, {Sync: delay}} {
			n := newNode(time.Millisecond)
			for range time.Minute / delay {
				n.run(delay-sampleEvery, idle)
				n.run(sampleEvery, Sample{HadCalls: true, Wait: want.Wait, Sync: want.Sync})
			}
			if got := n.Report(n.now).Overload; got != want {
				t.Errorf("the overload is %+v, want %+v", got, want)
			}
		}
	}
	n := newNode(time.Millisecond)
	n.run(sampleEvery, Sample{HadCalls: true, Wait: time.Hour})
	n.run(40*time.Second, idle)
	if n.Report(n.now).Overload != (Overload{}) {
		t.Error("one pause of the process counts as an overload")
	}
}

func TestAReportListsLongPieces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clock := &bubbleClock{scheduler.System, time.Now().Add(-time.Hour)}
		b := Budget{Exec: clock}
		go func() {
			for range 3 {
				_ = b.Do(t.Context(), Erases, func() error { time.Sleep(5 * time.Second); return nil })
			}
		}()
		time.Sleep(time.Second / 2)
		for second := range 20 {
			listed := len(b.Policy.Report(clock.Monotonic()).Running) > 0
			if listed != (second >= 2 && second <= 15) {
				t.Errorf("in second %d, the work is listed: %t", second, listed)
			}
			time.Sleep(time.Second)
		}
	})
}

type bubbleClock struct {
	scheduler.Exec
	began time.Time
}

func (c *bubbleClock) Monotonic() int64 { return int64(time.Since(c.began)) }
