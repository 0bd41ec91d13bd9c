package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/internal/testing/platform"
)

// In a run on a platform, package platform replaces the machines of a fleet while the usual clients call it.
// platform_cloud.go provides the machines, and platform_check.go has the invariants that other runs lack.

// platformRun is such a run.
type platformRun struct {
	*fleetRun
	driver    *platform.Platform
	instances []*instance // by the number of their machines, from 1
	dns       joinNames
	ttl       time.Duration // of their records

	runbook    bool  // nodes have FleetName, and all but the first ones have JoinOnly
	reuseNames bool  // a node is named after its address
	image      build // of new machines

	hinderedAt int64 // the last time at which a drain had an excuse, see hindered
	faultAt    int64 // the last time at which a call had one
}

// PlatformPlan returns the plan of a run on a platform. Its seed decides all of it.
func PlatformPlan(seed uint64) Plan {
	r := rand.New(rand.NewPCG(seed, 0x706c6174666f726d))
	p := NewPlan(Fleets, seed, Reorder|Duplicate|Compact|Sleep|Lease|Deploy, Sound)
	p.Platform, p.recovers, p.follows, p.founders = true, false, false, 0
	p.Size, p.zones = Size{Groups: pick(r, 4, 8, 24), Clients: 2}, pick(r, 1, 2, 3, 3)
	p.think, p.round = 200*time.Millisecond, pick(r, 200*time.Millisecond, 500*time.Millisecond)
	p.purgeAfter, p.callTimeout, p.settle = time.Minute, 10*time.Second, pick(r, time.Second, 5*time.Second)
	p.rooms, p.bank = r.IntN(3) > 0, r.IntN(3) > 0
	p.functions, p.rowsOnDisk, p.copyRate = p.bank && r.IntN(2) == 0, p.bank && r.IntN(3) > 0, 0
	p.rarely, p.leisure, p.members = 5*time.Second, 1500*time.Millisecond, pick(r, 3, 3, 3, 3, mostReplicas)
	return p
}

// runPlatform carries out such a plan.
func (w *world) runPlatform() {
	r := w.newPlatformRun(platform.Config{
		Min: w.plan.members, Max: pick(w.random, w.plan.members+1, 6, 9), Zones: w.plan.zones,
		Grace: pick(w.random, time.Minute, 2*time.Minute), Leaves: w.chance(80), ReuseAddresses: w.chance(60),
	}, w.chance(70))
	if r.ttl = pick(r.random, 0, shortTTL); r.runbook && r.ttl > 0 {
		r.ttl = longTTL
	}
	for i := 0; i < 4 && r.failure == nil; i++ {
		r.wait(pick(r.random, 0, time.Second, 8*time.Second))
		r.complicate()
		r.take(r.drawStep())
		r.resume()
	}
	r.finish()
}

// newPlatformRun founds a fleet, and starts its clients.
func (w *world) newPlatformRun(c platform.Config, runbook bool) *platformRun {
	r := &platformRun{fleetRun: w.newFleet(), runbook: runbook, reuseNames: w.chance(50), image: w.plan.firstBuild()}
	r.platform, r.driver = r, platform.New(c, r, w.random)
	r.logf("platform: %+v, settings of the runbook: %v", c, runbook)
	r.watchPace(0)
	if err := r.driver.Found(); err != nil {
		r.violate(Replaced, "%v%s", err, r.describeMachines())
	}
	r.startClients()
	r.wait(3 * time.Second)
	r.probe()
	return r
}

func (r *platformRun) drawStep() platform.Step {
	s := platform.Step{EarlyDNS: r.chance(50), Crash: r.chance(30), LoseDisks: r.chance(60)}
	s.CrashAfter = time.Duration(r.about(pick(r.random, 0, 200*time.Millisecond, time.Second)))
	s.Action = pick(r.random, platform.BlueGreen, platform.BlueGreen, platform.Surge, platform.ScaleOut, platform.Reclaim,
		platform.Abort)
	if len(r.machines) > 6 || len(r.machines) > r.driver.Min && r.chance(60) { // large fleets are slow to simulate
		s.Action = platform.ScaleIn
	}
	if r.chance(15) {
		s.ShortGrace = 1 + time.Duration(r.about(time.Second))
	}
	if !r.runbook && s.Action == platform.Reclaim {
		// All members may be down, and then only JoinOnly keeps a list of new machines from founding a fleet.
		s.EarlyDNS = false
	}
	return s
}

// take lets the platform carry out a step.
func (r *platformRun) take(s platform.Step) {
	r.logf("platform: %+v", s)
	if err := r.driver.Run(s); err != nil {
		r.violate(Replaced, "%s: %v%s", s.Action, err, r.describeMachines())
	}
}

// complicate sometimes makes the next step harder.
func (r *platformRun) complicate() {
	if r.plan.objects() && r.image == r.plan.firstBuild() && r.chance(50) {
		r.image++
		r.result.Counts["deploys"]++
	}
	switch r.random.IntN(8) {
	case 0, 1:
		if r.driver.Leaves { // other nodes do not drain during a pause
			r.pauseBalancing()
		}
	case 2:
		r.after(time.Duration(r.about(2*time.Second)), r.fillAnyDisk)
	case 3:
		r.idleUntil = r.now + int64(15*time.Second) // so that most groups are unloaded
		r.wait(5 * time.Second)
	}
}

func (r *platformRun) fillAnyDisk() {
	if n := r.anyNode(); !r.healing && r.machineOf(n).serves() {
		r.logf("platform: the disk of node %d is full", n.id)
		r.result.Counts["full disks"]++
		n.disk.fill(r.random.Int64N(4 << 10))
		r.after(time.Duration(r.random.Int64N(int64(20*time.Second))), n.disk.hasRoom)
	}
}

func (r *platformRun) pauseBalancing() {
	r.result.Counts["pauses"]++
	r.wishes(wish{key: pauseKey, by: "operator", value: "pause"})
	r.must("pause", func(ctx context.Context, api *fleet.Node) error { return api.Pause(ctx, "operator", "") })
}

func (r *platformRun) resume() {
	if r.catalog.held.paused.holds {
		r.must("resume", func(ctx context.Context, api *fleet.Node) error { return api.Resume(ctx, "operator") })
	}
}

func (r *platformRun) must(what string, do func(context.Context, *fleet.Node) error) {
	if r.failure != nil {
		return
	}
	if err := r.insist(r.machines[0], time.Minute, do); err != nil {
		r.unhealed("%s: %v", what, err)
	}
}

// wait lets time pass, and checks the invariants meanwhile.
func (r *platformRun) wait(d time.Duration) {
	for end := r.now + int64(d); r.now < end && r.failure == nil; {
		r.runUntil(min(end, r.now+int64(tick)), never)
		r.checkMachines()
	}
}

// finish checks that the fleet recovers, and ends all processes.
func (r *platformRun) finish() {
	r.awaitRepairs()
	if r.failure == nil {
		r.heal()
	}
	for _, n := range r.nodes {
		n.process.end()
	}
	for kind, count := range r.driver.Counts {
		r.result.Counts[kind] += int64(count)
	}
	r.result.Simulated += time.Duration(r.now)
}

func (r *platformRun) describeMachines() (s string) {
	for _, in := range r.instances {
		n, listed := r.catalog.machine.Node(in.node.id)
		if !listed && in.node.gone {
			continue
		}
		s += fmt.Sprintf("\n  %v is node %d in %s: up=%v, discarded=%v, listed=%v, %v (%s), %d replicas",
			in.spec, in.node.id, in.zone, in.node.up, in.node.gone, listed, n.State, n.Reason,
			r.catalog.machine.NumHosted(in.node.id))
		if in.stop != nil {
			s += fmt.Sprintf("; SIGTERM at %.3f s, %+v, error: %v", float64(in.stop.began)/1e9, in.stop.progress, in.stop.err)
		} else if in.serves() {
			s += fmt.Sprintf("; readiness: %v", in.unready)
		}
	}
	return s
}
