package sim

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/testing/model/rig"
	"github.com/raftfleet/raftfleet/placement"
)

func modelPlan(seed uint64) Plan {
	r := rand.New(rand.NewPCG(seed, 0x6d6f64656c))
	p := Plan{
		Level: Fleets, Seed: seed, Faults: pick(r, 0, Reorder|Duplicate), Size: Size{Nodes: 3}, zones: 3, loops: 1,
		latency: pick(r, 200*time.Microsecond, 5*time.Millisecond), sync: pick(r, 100*time.Microsecond, 5*time.Millisecond), pace: 2 * time.Second,
		round: time.Second, purgeAfter: time.Hour, settle: time.Second,
		config: group.Config{SleepAfter: time.Second, UnloadAfter: pick(r, time.Millisecond, time.Second), SnapshotLeast: pick[int64](r, 300, 64<<10), SnapshotFactor: 1},
	}
	if hasRecords(seed) {
		p.memory, p.config.UnloadAfter = recordMemory, time.Hour
	}
	return p
}

// modeled is a fleet that does only what a model or a test tells it to.
type modeled struct{ *fleetRun }

func (s *modeled) startNodes() {
	f := s.fleetRun
	for i := range f.nodes {
		f.newMachine(f.newNode(i)).node.drawn = make(map[uint64]uint64)
	}
	for _, n := range f.nodes {
		n.start()
	}
	s.awaitNodes()
}

// awaitNodes waits until all nodes serve and are active, and a little longer for their members.
func (s *modeled) awaitNodes() {
	missing := func(m *machine) bool {
		state, known := s.stateOf(m.node.id)
		return !m.serves() || !known || state != placement.Active
	}
	for range 120 {
		if s.Wait(time.Second); s.failure != nil || !slices.ContainsFunc(s.machines, missing) {
			s.Wait(3 * time.Second)
			return
		}
	}
	s.unhealed("%s", s.problemOf())
}

func (s *modeled) destroy() {
	for _, n := range s.nodes {
		if n.process != nil {
			n.process.end()
		}
	}
}

func (s *modeled) Now() time.Time       { return time.Unix(0, epoch+s.set+s.now) }
func (s *modeled) Wait(d time.Duration) { s.runUntil(s.now+int64(d), never) }

// anywhere does something through a node as soon as one serves. Then it calls over, also if the node has crashed.
func (s *modeled) anywhere(do func(ctx context.Context, p *process, api *fleet.Node), over func()) {
	m := s.caller()
	if m == nil {
		s.after(100*time.Millisecond, func() { s.anywhere(do, over) })
		return
	}
	m.run(func(p *process, api *fleet.Node) {
		ctx, cancel := scheduler.WithCancel(context.Background(), p)
		defer cancel()
		do(ctx, p, api)
	}, over)
}

// operate does several things at about the same time, and waits for them.
func (s *modeled) operate(all ...func(context.Context, *fleet.Node)) {
	var jobs []rig.Job
	for _, do := range all {
		jobs = append(jobs, func(ctx context.Context, n rig.Node) { do(ctx, n.Node) })
	}
	s.Start(jobs...)()
}

func (s *modeled) nodeOf(p *process, api *fleet.Node) rig.Node {
	m, zone := s.machines[p.n.place], s.zoneOf(p.n)
	return rig.Node{
		Node: api, Zone: zone, Alone: zone+s.plan.zones >= len(s.nodes),
		Exec: p, Scanner: m.scanner, Undoer: m.undoer, Slots: slotCaller{api, s},
	}
}

func (w *world) zoneOf(n *node) int { return n.place % w.plan.zones }

func (s *modeled) Start(all ...rig.Job) (wait func()) {
	left := len(all)
	spread := len(all) - 1
	if s.plan.bursts {
		spread = min(spread, 2)
	}
	for _, do := range all {
		s.after(time.Duration(s.about(time.Duration(spread)*(s.plan.latency+s.plan.sync+3*s.net.delay))), func() {
			s.anywhere(func(ctx context.Context, p *process, api *fleet.Node) {
				ctx, cancel := scheduler.WithTimeout(ctx, p, 30*time.Second)
				defer cancel()
				do(ctx, s.nodeOf(p, api))
			}, func() { left-- })
		})
	}
	return func() { s.awaitJobs(&left, 2*time.Minute) }
}

func (s *modeled) StartLong(all ...rig.Job) (wait func()) {
	left := len(all)
	for _, do := range all {
		s.anywhere(func(ctx context.Context, p *process, api *fleet.Node) { do(ctx, s.nodeOf(p, api)) }, func() { left-- })
	}
	return func() { s.awaitJobs(&left, 20*time.Minute) }
}

func (s *modeled) awaitJobs(left *int, limit time.Duration) {
	if *left > 0 && !s.runUntil(s.now+int64(limit), func() bool { return *left == 0 }) {
		s.unhealed("%d calls do not return", *left)
	}
}

func (s *modeled) setReplicas(name string, replicas int) {
	s.balancing.groups = append(s.balancing.groups, membersSetting(name, replicas))
	s.operate(func(ctx context.Context, api *fleet.Node) { _ = api.SetReplicas(ctx, name, replicas) }) // there may be no such group
	s.Wait(4 * time.Second)
}
