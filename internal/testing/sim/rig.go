package sim

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	fleetview "github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/testing/model/rig"
)

// Rig returns the target on which the models run their cases. Faults happen where a case says so. The checks of logs,
// elections and the catalog apply too. log, if not nil, gets a line for every event.
func Rig(log io.Writer) rig.Target { return CountingRig(log, func(map[string]int64) {}) }

// CountingRig is Rig, and passes the Result.Counts of each case to count.
func CountingRig(log io.Writer, count func(map[string]int64)) rig.Target {
	return func(seed uint64, c rig.Config, use func(rig.Fleet)) error {
		s, p := &rigged{config: c}, rigPlan(seed, c)
		p.Log = log
		defer s.end()
		s.begin(newWorld(p))
		if err := s.Err(); err != nil {
			return err
		}
		s.result.Counts[fmt.Sprintf("fleets of %d nodes", p.Size.Nodes)]++
		use(s)
		count(s.result.Counts)
		return nil
	}
}

func rigPlan(seed uint64, c rig.Config) Plan {
	p := modelPlan(seed)
	p.Size.Nodes, p.zones = c.Zones, c.Zones
	p.bursts, p.trueClocks, p.caseErases, p.rowsOnDisk = c.Bursts, c.TrueClocks, c.Erases, seed%7 < 5
	if rig.Wide(seed) {
		p.Size.Nodes += rand.New(rand.NewPCG(seed, 0x6e6f646573)).IntN(rig.MaxNodes - c.Zones + 1)
	}
	if p.fewHolders() {
		p.Size.Nodes = max(p.Size.Nodes, 5)
	}
	if c.RowsOnDisk != nil {
		p.rowsOnDisk = c.RowsOnDisk(seed)
	}
	if c.LargeTables && hasRecords(seed) {
		p.rowsOnDisk = true
	}
	if c.FillsDisks || rig.Wide(seed) {
		p.Faults |= Full
	}
	if c.Release5 { // the first node has it, so the cluster version cannot rise before the others have joined
		p.release5 = 1 + int(seed/8%3)
	}
	if c.SmallPasses {
		r := rand.New(rand.NewPCG(seed, 0x6c696d697473))
		p.indexStep, p.indexQueue = pick(r, 1, 2), pick(r, 1, 60, 200)
	}
	if c.Steady { // a tenth of each delay is random
		p.countsTrips = true
		p.Faults, p.trueClocks, p.config = 0, true, group.Config{}
		p.latency, p.sync = c.RoundTrip/20, 50*time.Microsecond
	} else if c.RoundTrip > 0 {
		p.latency, p.sync = c.RoundTrip/2, min(p.sync, c.RoundTrip)
	}
	return p
}

// rigged implements rig.Fleet.
type rigged struct {
	modeled
	config     rig.Config
	skew       time.Duration
	background []func(context.Context, rig.Node) bool // nil for a job that is over
}

// begin starts the nodes of a world, and waits until all are active.
func (s *rigged) begin(w *world) {
	f, c := w.newFleet(), s.config
	s.fleetRun, f.twoBuilds = f, c.OneBuild == nil || !c.OneBuild()
	f.program = func(n *node) []group.Type { return c.Types(f.zoneOf(n)) }
	f.backupsOf = c.Backups
	for _, text := range c.Names {
		f.names = append(f.names, &name{text: text})
	}
	s.startNodes()
	if c.OneBuild == nil {
		f.restoring = &restoring{begun: true, complete: true, runs: true} // the case checks its own restores
	}
	if c.RoundTrip > 0 {
		for _, from := range s.nodes {
			for _, to := range s.nodes {
				s.net.slow[[2]ident.NodeID{from.id, to.id}] = c.RoundTrip/2 - s.plan.latency
			}
		}
	}
}

func (s *rigged) end() {
	s.background = nil
	s.destroy()
}

func (s *rigged) Err() error {
	// Each attempt of a message that is refused may create its receiver, and there is one every few seconds.
	if seconds := s.now / int64(time.Second); !s.config.ManyGroups && int64(len(s.groups)) > 100+2*seconds {
		s.violate(Bounded, "%d groups were created in %d s", len(s.groups), seconds)
	}
	if s.failure == nil {
		return nil
	}
	return s.failure
}

func (s *rigged) nodesIn(zone int) []*node {
	return slices.DeleteFunc(slices.Clone(s.nodes), func(n *node) bool { return s.zoneOf(n) != zone })
}

func (s *rigged) Elections() int64 { return s.result.Counts["changes of leader"] }

func (s *rigged) AwaitApplying() {
	s.runUntil(s.now+int64(time.Minute), func() bool { return s.catalog.machine.Rewind().Stage != catalog.Freezing })
}

func (s *rigged) Restoring() bool {
	return s.restoring != nil && s.restoring.repeated && !s.restoring.everComplete
}

func (s *rigged) Background(job func(context.Context, rig.Node) bool) {
	s.background = append(s.background, job)
	s.keepRunning(len(s.background) - 1)
}

func (s *rigged) keepRunning(i int) {
	f := s.fleetRun
	if i >= len(s.background) || s.background[i] == nil {
		return
	}
	s.anywhere(func(ctx context.Context, p *process, api *fleet.Node) {
		if s.background[i](ctx, s.nodeOf(p, api)) {
			s.background[i] = nil
		}
	}, func() { f.after(100*time.Millisecond, func() { s.keepRunning(i) }) })
}

func (s *rigged) Restart(zones ...int) {
	for _, zone := range zones {
		s.twoBuilds = true
		for _, n := range s.nodesIn(zone) {
			if m := s.machines[n.place]; m.serves() && s.chance(50) {
				m.close()
			} else if n.up {
				n.crash()
			}
		}
	}
	s.awaitNodes()
}

func (s *rigged) Lead(name string, zone int) { s.Start(s.transferTo(name, zone))() }

func (s *rigged) transferTo(name string, zone int) rig.Job {
	to := s.nodes[zone]
	if g, exists := s.catalog.machine.Group(name); exists {
		for _, replica := range g.Target {
			if n := s.byID[replica.Node]; s.zoneOf(n) == zone {
				to = n
			}
		}
	}
	return func(ctx context.Context, n rig.Node) {
		_ = n.TransferLeader(ctx, name, to.id.String()) // there may be no such group or replica
	}
}

func (s *rigged) Confine(name string) (zone int, release func()) {
	s.setReplicas(name, 1)
	release = func() { s.setReplicas(name, 3) }
	g, exists := s.catalog.machine.Group(name)
	if !exists || len(g.Target) != 1 || g.Settled != g.Epoch {
		return -1, release
	}
	return s.zoneOf(s.byID[g.Target[0].Node]), release
}

// Recover gives the group two members and takes one of their nodes away, which the catalog survives.
func (s *rigged) Recover(name string) error {
	s.awaitNodes()
	s.setReplicas(name, 2)
	defer s.setReplicas(name, 3)
	err := errors.New("the group does not have two members")
	g, exists := s.catalog.machine.Group(name)
	if !exists || len(g.Target) != 2 || g.Settled != g.Epoch {
		return err
	}
	lost := s.byID[pick(s.random, g.Target...).Node]
	if lost.away = true; lost.up {
		lost.crash()
	}
	for tries := 0; err != nil && tries < 4; tries++ { // until gossip has given up the node
		s.Wait(8 * time.Second)
		s.operate(func(ctx context.Context, api *fleet.Node) { err = api.Recover(ctx, name, name) })
	}
	lost.away = false
	lost.start()
	s.awaitNodes()
	return err
}

func (s *rigged) Replace() {
	if s.failure == nil {
		// No clock of the new fleet shows a time that the old one has answered for.
		s.replaceAfter(2*s.Skew()+5*time.Second, func() {})
	}
}

func (s *rigged) replaceAfter(gap time.Duration, lost func()) {
	w := newWorld(s.plan)
	s.end()
	lost()
	w.random, w.lastID, w.set, w.result.Counts = s.random, s.lastID, s.set+s.now+int64(gap), s.result.Counts
	s.begin(w)
}

func (s *rigged) Restore(jobs []rig.Job, lost func()) {
	var file bytes.Buffer
	whole := false
	s.net.delay = pick(s.random, 0, 20*time.Millisecond, 20*time.Millisecond)
	s.readDelay = pick(s.random, 0, time.Second, time.Second, time.Second)
	defer func() { s.net.delay, s.readDelay = 0, 0 }()
	backUp := func(ctx context.Context, api rig.Node) {
		s.beside.backsUp = true
		made, err := api.Backup(ctx, &file, fleetview.BackupOptions{})
		s.beside.backsUp = false
		whole = err == nil && len(made.Missing) == 0
	}
	if s.chance(40) {
		s.Start(append(jobs, backUp)...)()
	} else { // the calls come between the reads, which begin when the head of the file is written
		wait := s.Start(backUp)
		s.runUntil(s.now+int64(5*time.Second), func() bool { return file.Len() > 0 })
		s.Start(jobs...)()
		wait()
	}
	if !whole || s.failure != nil {
		return
	}
	background := s.background
	s.replaceAfter(time.Second, lost)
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
