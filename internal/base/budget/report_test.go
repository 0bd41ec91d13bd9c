package budget

import (
	"slices"
	"testing"
	"time"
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
		{idle, 3 * time.Second, Overload{}},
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
