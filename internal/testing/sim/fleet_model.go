package sim

import (
	"bytes"
	"context"
	"io"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	fleetview "github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/testing/model"
	"github.com/raftfleet/raftfleet/placement"
)

// Model returns the target that runs the cases of package model on simulated fleets. Faults happen where the case says so. The checks of logs, elections and the catalog apply too.
// log, if not nil, gets a line for every event.
func Model(log io.Writer) model.Target { return CountingModel(log, func(map[string]int64) {}) }

// CountingModel is Model, and passes the Result.Counts of each case to count.
func CountingModel(log io.Writer, count func(map[string]int64)) model.Target {
	return model.Target{Name: "sim", Features: model.All | model.Bursts | model.Upgrades | model.Functions, Slack: 2 * time.Second, Start: func(app *model.App, seed uint64, use func(model.System)) error {
		s, p := &modeled{app: app}, modelPlan(seed)
		defer s.destroy()
		p.Log, p.rowsOnDisk = log, app.RowsOnDisk(seed)
		p.setTraffic(app.Bursts, app.Release5)
		if app.FillsDisks {
			p.Faults |= Full
		}
		if s.found(newWorld(p), model.Nodes); s.Err() != nil {
			return s.Err()
		}
		use(s)
		count(s.result.Counts)
		return nil
	}}
}

func modelPlan(seed uint64) Plan {
	r := rand.New(rand.NewPCG(seed, 0x6d6f64656c))
	return Plan{
		Level: Fleets, Seed: seed, Faults: pick(r, 0, Reorder|Duplicate), Size: Size{Nodes: model.Nodes}, zones: model.Nodes, loops: 1,
		latency: pick(r, 200*time.Microsecond, 5*time.Millisecond), sync: pick(r, 100*time.Microsecond, 5*time.Millisecond), pace: 2 * time.Second,
		round: time.Second, purgeAfter: time.Hour, settle: time.Second,
		config: group.Config{SleepAfter: time.Second, UnloadAfter: pick(r, time.Millisecond, time.Second), SnapshotLeast: pick[int64](r, 300, 64<<10), SnapshotFactor: 1},
	}
}

// setTraffic puts release 5 on the node that founds the fleet, and perhaps on others. So the cluster version cannot rise before they have joined.
func (p *Plan) setTraffic(bursts, release5 bool) {
	if p.bursts = bursts; release5 {
		p.release5 = 1 + int(p.Seed/8%model.Nodes)
	}
}

// modeled is a fleet as a model.System.
type modeled struct {
	*fleetRun
	app        *model.App
	upgraded   int
	background []func(context.Context, model.Port) bool // that are not over
}

// found starts the nodes of a world, and waits until all are active.
func (s *modeled) found(w *world, upgraded int) {
	f := w.newFleet()
	s.fleetRun, s.upgraded, f.twoBuilds = f, upgraded, upgraded < model.Nodes
	f.program = func(n *node) []group.Type { return s.app.Types(n.place < s.upgraded) }
	for _, text := range model.Names() {
		f.names = append(f.names, &name{text: text})
	}
	s.startNodes()
}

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
	s.background = nil
	for _, n := range s.nodes {
		if n.process != nil {
			n.process.end()
		}
	}
}

func (s *modeled) Now() time.Time       { return time.Unix(0, epoch+s.set+s.now) }
func (s *modeled) Wait(d time.Duration) { s.runUntil(s.now+int64(d), never) }

func (s *modeled) Err() error {
	// Each attempt of a message that is refused may create its receiver, and there is one every few seconds.
	if seconds := s.now / int64(time.Second); int64(len(s.groups)) > 100+2*seconds {
		s.violate(Bounded, "%d groups were created in %d s", len(s.groups), seconds)
	}
	if s.failure == nil {
		return nil
	}
	return s.failure
}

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
func (s *modeled) operate(all ...func(context.Context, *fleet.Node)) { s.launch(all...)() }

// launch begins what operate does.
func (s *modeled) launch(all ...func(context.Context, *fleet.Node)) (wait func()) {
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
				do(ctx, api)
			}, func() { left-- })
		})
	}
	return func() {
		if left > 0 && !s.runUntil(s.now+int64(2*time.Minute), func() bool { return left == 0 }) {
			s.unhealed("%d calls do not return", left)
		}
	}
}

func (s *modeled) throughPorts(jobs []model.Job) (all []func(context.Context, *fleet.Node)) {
	for _, job := range jobs {
		all = append(all, func(ctx context.Context, api *fleet.Node) {
			port := model.NodePort(api)
			if i := slices.IndexFunc(s.machines, func(m *machine) bool { return m.api == api }); i >= 0 {
				port.Scan = s.machines[i].scanner.Scan
				p := s.machines[i].node.process
				port.Sleep = func(ctx context.Context, d time.Duration) { _ = scheduler.Sleep(ctx, p, d) } // if ctx ends, the next call says so
			}
			if s.app.Slots {
				port.Caller = slotCaller{api, s}
			}
			job(ctx, port)
		})
	}
	return all
}

func (s *modeled) Do(jobs ...model.Job) { s.operate(s.throughPorts(jobs)...) }

func (s *modeled) Go(job func(context.Context, model.Port) bool) {
	s.background = append(s.background, job)
	s.keepRunning(len(s.background) - 1)
}

func (s *modeled) keepRunning(i int) {
	f := s.fleetRun
	if i >= len(s.background) || s.background[i] == nil {
		return
	}
	s.anywhere(func(ctx context.Context, _ *process, api *fleet.Node) {
		if s.background[i](ctx, model.NodePort(api)) {
			s.background[i] = nil
		}
	}, func() { f.after(100*time.Millisecond, func() { s.keepRunning(i) }) })
}

func (s *modeled) Disturb(what model.Deed, name string, seed uint64) {
	r := rand.New(rand.NewPCG(seed, 0))
	to := s.machines[r.IntN(len(s.machines))]
	switch what {
	case model.Upgrade:
		s.UpgradeRelease()
	case model.Fault:
		s.beside.faultUntil = s.now + int64(3*time.Second)
		if r.IntN(5) < 2 {
			s.upsetCouriers()
			return
		}
		fault := pick(r, Drop, Delay, Partition, Partition, OneWay, Pause, Crash, Crash, Power, Stall, Stop)
		s.after(time.Duration(r.Int64N(int64(10*(s.plan.latency+s.plan.sync)))), func() {
			if s.world.act(fault)(s.world); fault == Power { // it must not wait for a write that comes after the next rest
				s.after(10*time.Second, s.endPowerCuts)
			}
		})
	case model.FillDisks: // one or two, for some seconds
		s.fillDisk()
		s.fillDisk()
	case model.Unload:
		s.Wait(5 * time.Second)
	case model.Transfer:
		s.operate(func(ctx context.Context, api *fleet.Node) { _ = api.TransferLeader(ctx, name, to.node.id.String()) }) // there may be no such member
	case model.Move: // all members but one are deleted, and come back from a snapshot
		s.setReplicas(name, 1)
		s.setReplicas(name, 3)
	}
}

func (s *modeled) setReplicas(name string, replicas int) {
	s.balancing.groups = append(s.balancing.groups, membersSetting(name, replicas))
	s.operate(func(ctx context.Context, api *fleet.Node) { _ = api.SetReplicas(ctx, name, replicas) }) // there may be no such group
	s.Wait(4 * time.Second)
}

func (s *modeled) endPowerCuts() {
	for _, n := range s.nodes {
		if n.up && n.disk.ops >= 0 {
			n.crash()
		}
	}
}

func (s *modeled) Deploy(upgraded int) {
	for s.upgraded != upgraded && s.failure == nil {
		s.awaitNodes()
		place := s.upgraded
		s.twoBuilds = true
		if upgraded > s.upgraded {
			s.upgraded++
		} else {
			s.upgraded--
			place--
		}
		if m := s.machines[place]; m.serves() && s.chance(50) {
			m.close()
		} else if m.node.up {
			m.node.crash()
		}
	}
	s.awaitNodes()
}

func (s *modeled) Restore(jobs []model.Job, lost func()) {
	var file bytes.Buffer
	whole := false
	s.net.delay = pick(s.random, 0, 20*time.Millisecond, 20*time.Millisecond)
	s.readDelay = pick(s.random, 0, time.Second, time.Second, time.Second)
	defer func() { s.net.delay, s.readDelay = 0, 0 }()
	backUp := func(ctx context.Context, api *fleet.Node) {
		s.beside.backsUp = true
		made, err := api.Backup(ctx, &file, fleetview.BackupOptions{})
		s.beside.backsUp = false
		whole = err == nil && len(made.Missing) == 0
	}
	if s.chance(40) {
		s.operate(append(s.throughPorts(jobs), backUp)...)
	} else { // the calls come between the reads, which begin when the head of the file is written
		wait := s.launch(backUp)
		s.runUntil(s.now+int64(5*time.Second), func() bool { return file.Len() > 0 })
		s.Do(jobs...)
		wait()
	}
	if !whole || s.failure != nil {
		return
	}
	background, w := s.background, newWorld(s.plan)
	s.destroy()
	lost()
	w.random, w.lastID, w.set = s.random, s.lastID, s.set+s.now+int64(time.Second)
	w.result.Counts = s.result.Counts
	s.found(w, s.upgraded)
	s.restoring = &restoring{begun: true} // so that the run starts no clients of its own
	s.operate(func(ctx context.Context, api *fleet.Node) {
		if _, err := api.Restore(ctx, &file, fleetview.RestoreOptions{}); err != nil {
			s.violate(Restored, "the restore fails: %v", err)
		}
	})
	s.background = background
	for i := range background {
		s.keepRunning(i)
	}
}

// delayRead lets a backup read half of the groups late, as if they had to wait for many others.
func (f *fleetRun) delayRead(ctx context.Context, p *process, request []byte) {
	if f.readDelay > 0 && request[0] == byte(rpc.OpReadState) && f.chance(50) {
		_ = scheduler.Sleep(ctx, p, f.readDelay) // if ctx ends, the read says so
	}
}
