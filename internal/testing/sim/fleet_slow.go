package sim

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/fleet"
	fleetview "github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
)

// slowSync is how long each sync of a slow disk takes.
const slowSync = int64(150 * time.Millisecond)

// slowDisksTake is how long a plan with slowDisks must last.
const slowDisksTake = 190 * time.Second

// slowDisks makes all disks slow for a while, and then that of the catalog's leader. Other faults may move leaderships too, so with them
// it only makes one disk slow, and leaves it to the other checks.
func (f *fleetRun) slowDisks() {
	if f.plan.Faults&^(Sleep|Compact) != 0 {
		f.after(5*time.Second, func() {
			if !f.healing {
				f.anyNode().disk.slowBy = slowSync
			}
		})
		return
	}
	setAll := func(by int64) {
		for _, n := range f.nodes {
			n.disk.slowBy = by
		}
	}
	var before map[ident.GroupID]uint64
	f.after(25*time.Second, func() { before = f.terms(); setAll(slowSync) })
	f.after(40*time.Second, func() {
		for _, n := range f.nodes {
			if n.host.Health.Slow(n.id) {
				f.violate(StepsBack, "all disks are slow, and node %d counts as slower than its peers", n.id)
			}
		}
		setAll(0)
	})
	f.after(50*time.Second, func() {
		if now := f.terms(); !maps.Equal(before, now) {
			f.violate(StepsBack, "all disks were slow, and the terms of the groups went from %v to %v", before, now)
		}
		for _, m := range f.machines {
			if _, leads := f.led(m.node)[f.catalog.id]; leads {
				f.slowDisk(m)
				return
			}
		}
		f.violate(StepsBack, "the catalog has no leader")
	})
}

// slowDisk makes the disk of one node slow. Meanwhile groups are added, and for some time nobody calls.
func (f *fleetRun) slowDisk(m *machine) {
	n, began := m.node, f.now
	n.disk.slowBy = slowSync
	f.idleUntil, f.busyUntil = 0, began+int64(15*time.Second) // a disk shows that it is slow only while it is written
	f.after(15*time.Second, func() {
		f.mustNotLead(n, f.led(n), began+int64(95*time.Second))
		f.mustReportSlow(m)
		for range 2 * len(f.machines) {
			added := &name{text: groupName(len(f.names))}
			f.names = append(f.names, added)
			f.tend(added)
		}
	})
	f.after(25*time.Second, func() { f.idleUntil = f.now + int64(45*time.Second) })
	f.after(70*time.Second, func() { n.disk.slowBy = 0 })
	if len(f.machines) == 3 { // so that members stay, and only leaderships move
		f.after(72*time.Second, func() { f.drainBeside(m) })
	}
	f.after(135*time.Second, func() {
		for g := range f.catalog.machine.EachGroup() {
			if _, leads := f.led(n)[g.ID]; leads {
				f.result.Counts["leaderships back"]++
			} else if g.Preferred == n.id && len(g.Target) > 1 {
				f.violate(StepsBack, "node %d is well, and has not got group %s back", n.id, g.Name)
			}
		}
	})
}

// mustNotLead checks until some time that a node gets no leadership, and keeps none of a group that is awake. It may keep those that sleep.
func (f *fleetRun) mustNotLead(n *node, had map[ident.GroupID]engine.Info, until int64) {
	const every, patience = 20 * time.Millisecond, 2 * time.Second
	awakeFor := make(map[ident.GroupID]time.Duration)
	var look func()
	look = func() {
		f.result.Checked++
		leads := f.led(n)
		for _, g := range slices.Sorted(maps.Keys(leads)) {
			info := leads[g]
			if info.Term != had[g].Term {
				f.violate(StepsBack, "node %d is slow, and has become the leader of group %d in term %d", n.id, g, info.Term)
			}
			if info.Asleep {
				continue
			}
			if awakeFor[g] += every; awakeFor[g] > patience {
				f.violate(StepsBack, "node %d is slow, and still leads group %d", n.id, g)
			}
		}
		if f.now < until {
			f.after(every, look)
		}
	}
	look()
}

// drainBeside drains another node for a while. Its leaderships must not wait for the slow one.
func (f *fleetRun) drainBeside(slow *machine) {
	m := f.machines[(slow.node.place+1)%len(f.machines)]
	m.run(func(p *process, api *fleet.Node) {
		const lasts = 15 * time.Second
		ctx, cancel := scheduler.WithTimeout(context.Background(), p, lasts)
		defer cancel()
		f.logf("drain node %d: %v", m.node.id, api.Deactivate(ctx, nil))
		_ = scheduler.Sleep(ctx, p, lasts)
		leads := f.led(m.node)
		if delete(leads, f.catalog.id); len(leads) > 0 { // the catalog has no preferred leader
			f.violate(StepsBack, "node %d drains beside a slow node, and still leads the groups %v", m.node.id, slices.Sorted(maps.Keys(leads)))
		}
		m.activate(p, api)
	}, func() {})
}

// mustReportSlow checks that the status names a node as slow, and no other.
func (f *fleetRun) mustReportSlow(slow *machine) {
	f.actAnywhere(func(ctx context.Context, api *fleet.Node) {
		s, err := api.Status(ctx)
		told := slices.DeleteFunc(s.Problems, func(p fleetview.Problem) bool { return p.Kind != "node_slow" })
		if err != nil || len(told) != 1 || told[0].Thing != slow.name {
			f.violate(StepsBack, "node %s is slow, and the status says %v, %v", slow.name, told, err)
		}
	})
}

// led returns the groups that a node leads and that should have other voters.
func (f *fleetRun) led(n *node) map[ident.GroupID]engine.Info {
	groups := make(map[ident.GroupID]engine.Info)
	for _, info := range n.host.Directory.Infos() {
		if g, ok := f.catalog.machine.GroupByID(info.Group); info.Role == consensus.Leader && (!ok || len(g.Target) > 1) {
			groups[info.Group] = info
		}
	}
	return groups
}

// terms returns the term of each group that has a leader and several voters.
func (f *fleetRun) terms() map[ident.GroupID]uint64 {
	terms := make(map[ident.GroupID]uint64)
	for _, n := range f.nodes {
		for g, info := range f.led(n) {
			terms[g] = max(terms[g], info.Term)
		}
	}
	return terms
}
