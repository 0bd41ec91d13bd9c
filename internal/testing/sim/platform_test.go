package sim

import (
	"errors"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/platform"
	"github.com/raftfleet/raftfleet/internal/testing/tuning"
)

func TestFleetsHoldOnAPlatform(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	for seed := range tuning.Runs[uint64](1, 20) {
		hold(t, PlatformPlan(10+seed))
	}
}

func smallPlatform(leaves, runbook bool) *platformRun {
	p := PlatformPlan(3)
	p.Size, p.members, p.rooms, p.bank, p.think = Size{Groups: 4}, 3, false, false, time.Second
	config := platform.Config{Min: 3, Max: 6, Zones: 3, Grace: time.Minute, Leaves: leaves, ReuseAddresses: true}
	return newWorld(p).newPlatformRun(config, runbook)
}

func TestHazard390_NoCommandIsSentToANodeThatHasLeft(t *testing.T) {
	t.Parallel()
	const misrouted = "commands sent to discarded machines"
	r := smallPlatform(true, true)
	r.take(platform.Step{Action: platform.ScaleOut})
	err := r.callEverything() // so that the new nodes cache routes to the old ones
	r.take(platform.Step{Action: platform.ScaleIn})
	r.result.Counts[misrouted] = 0
	err = errors.Join(err, r.callEverything())
	sent := r.result.Counts[misrouted]
	r.finish()
	if err != nil || r.failure != nil || sent > 0 {
		t.Errorf("%d %s; error: %v; violation: %v", sent, misrouted, err, r.failure)
	}
}

// Each scenario is a small fleet that repeats one step until the wanted event has happened.
func TestHazard390_APlatformReplacesMachines(t *testing.T) {
	blueGreen := platform.Step{Action: platform.BlueGreen, EarlyDNS: true}
	for _, c := range []struct {
		name, wanted            string
		step                    platform.Step
		ttl                     time.Duration
		paused, stays, defaults bool
	}{
		{name: "pause", wanted: "leaves", step: blueGreen, paused: true},
		{name: "stale DNS", wanted: "leaves", step: blueGreen, ttl: longTTL},
		{name: "defaults", wanted: "leaves", step: blueGreen, ttl: shortTTL, defaults: true},
		{name: "ordinary stop", wanted: "disks discarded without a leave", step: blueGreen, stays: true},
		{name: "reclaim", wanted: "leaves that took over 12 s", step: platform.Step{Action: platform.Reclaim}},
		{
			name: "short grace", wanted: "leaves that timed out",
			step: platform.Step{Action: platform.BlueGreen, ShortGrace: 100 * time.Millisecond},
		},
		{
			name: "crash", wanted: "receivers of a move that crashed",
			step: platform.Step{Action: platform.BlueGreen, Crash: true, LoseDisks: true},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			if !c.paused {
				integration.Only(t)
			}
			t.Parallel()
			r := smallPlatform(!c.stays, !c.defaults)
			r.ttl = c.ttl
			if c.paused {
				r.pauseBalancing()
			}
			happened := func() bool { return r.result.Counts[c.wanted] > 0 || r.driver.Counts[c.wanted] > 0 }
			for i := 0; i < 40 && r.failure == nil && !happened(); i++ {
				r.awaitRepairs()
				r.take(c.step)
			}
			r.resume()
			r.finish()
			if r.failure != nil {
				t.Fatal(r.failure)
			}
			if !happened() {
				t.Errorf("there were no %s: %v", c.wanted, r.result.Counts)
			}
		})
	}
}

func TestANodeThatStopsWhileItRegistersIsNotListed(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	hold(t, PlatformPlan(882200113))
}
