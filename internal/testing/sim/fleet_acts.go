package sim

import (
	"context"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
)

// fleetActs has the faults that only fleets have, or that differ for fleets.
var fleetActs = map[Faults]func(*world){
	Flip:    func(w *world) { w.fleet.flipBit() },
	SetBack: func(w *world) { w.fleet.setBack() },
	Rot:     func(w *world) { w.fleet.rot() },
	Stop: func(w *world) {
		if m := w.fleet.anyServing(); m != nil {
			m.close()
		}
	},
	Leave:  func(w *world) { w.fleet.leave() },
	Move:   func(w *world) { w.fleet.move() },
	Drain:  func(w *world) { w.fleet.drain() },
	Forget: func(w *world) { w.fleet.forget() },
	Transfer: func(w *world) {
		f := w.fleet
		n, to := f.names[f.random.IntN(len(f.names))], f.machines[f.random.IntN(len(f.machines))]
		f.actAnywhere(func(ctx context.Context, api *fleet.Node) {
			_ = api.TransferLeader(ctx, n.text, to.node.id.String())
		})
	},
	Configure: func(w *world) { w.fleet.configure() },
	Backup:    func(w *world) { w.fleet.backUp() },
	Look:      func(w *world) { w.fleet.look() },
	Copy:      func(w *world) { w.fleet.copyFolder() },
	Balance:   func(w *world) { w.fleet.balance() },
	Erase:     func(w *world) { w.fleet.erase() },
}

// actAnywhere does something through a node that serves, if there is one.
func (f *fleetRun) actAnywhere(do func(context.Context, *fleet.Node)) {
	if m := f.anyServing(); m != nil {
		f.act(m, do, func() {})
	}
}

// leave takes a node down, perhaps for so long that the fleet replaces its members.
func (f *fleetRun) leave() {
	m := f.machines[f.random.IntN(len(f.machines))]
	n := m.node
	if !n.up || n.away {
		return
	}
	n.away = true
	n.crash()
	f.after(time.Duration(f.about(f.plan.purgeAfter)), func() { n.away = false; n.start() })
}

// move restarts a node with other addresses, once it is in the fleet. The first node never
// moves, so that the others find somebody.
func (f *fleetRun) move() {
	m := f.machines[f.random.IntN(len(f.machines))]
	if m.node.place > 0 && m.identity != 0 && m.node.up {
		m.node.crash()
		m.moves++
	}
}

// drain drains a node and activates it again.
func (f *fleetRun) drain() {
	m := f.anyServing()
	if m == nil || m.inactive {
		return
	}
	f.act(m, func(ctx context.Context, api *fleet.Node) {
		m.inactive = true
		err := api.Deactivate(ctx, nil)
		f.logf("drain node %d: %v", m.node.id, err)
		if err == nil {
			f.result.Counts["drained"]++
		}
	}, func() {
		f.after(time.Duration(f.about(f.plan.pace)), func() {
			m.inactive = false
			if m.serves() {
				m.node.process.Go(func() { m.activate(m.node.process, m.api) })
			}
		})
	})
}

// forget tells the fleet that a node will not return. Mostly this is true. It is never done
// to a living node while another one has undetected damage, because the group would lose
// two votes.
func (f *fleetRun) forget() {
	m, of := f.anyServing(), f.all[f.random.IntN(len(f.all))]
	damaged := func(o *machine) bool { return o.node.disk.unsound() && !o.node.gone }
	if m == nil || m == of || !of.node.gone && (f.chance(70) || slices.ContainsFunc(f.all, damaged)) {
		return
	}
	f.forgetMachine(m, of, f.chance(50))
}

func (f *fleetRun) forgetMachine(m, of *machine, force bool) {
	f.act(m, func(ctx context.Context, api *fleet.Node) {
		err := api.Forget(ctx, of.node.id.String(), force)
		f.logf("forget node %d, force %v: %v", of.node.id, force, err)
	}, func() {
		// A node that lives joins again.
		f.after(time.Duration(f.about(f.plan.pace)), func() {
			if of.serves() && !of.inactive {
				of.node.process.Go(func() { of.activate(of.node.process, of.api) })
			}
		})
	})
}

// look asks for what an operator looks at.
func (f *fleetRun) look() {
	m, n, of := f.anyServing(), f.names[f.random.IntN(len(f.names))], f.all[f.random.IntN(len(f.all))]
	if m == nil {
		return
	}
	kind := f.random.IntN(6)
	f.act(m, func(ctx context.Context, api *fleet.Node) {
		f.result.Checked++
		switch kind {
		case 0:
			if s, err := api.Status(ctx); err == nil && f.fleetID != 0 && s.FleetID != 0 && s.FleetID != f.fleetID {
				f.violate(OneFleet, "the status on node %d tells of fleet %x, it is %x", m.node.id, uint64(s.FleetID), uint64(f.fleetID))
			}
		case 1:
			_, _ = api.Check(ctx, of.node.id.String())
		case 2:
			_, _ = api.GroupStatus(ctx, n.text)
		case 3:
			_, _ = api.NodeDetail(ctx, of.node.id.String())
		case 4:
			_, _ = api.ListGroups(ctx, fleet.GroupFilter{}, "", 100)
		case 5:
			_, _, _ = api.Leader(ctx, n.text)
		}
	}, func() {})
}

// disturbFounding disturbs nodes while they decide who creates the fleet. They must never
// create a second one.
func (f *fleetRun) disturbFounding() {
	if f.plan.founders < 2 || f.healing || f.now > int64(8*time.Second) {
		return
	}
	f.after(time.Duration(f.about(400*time.Millisecond)), func() {
		n := f.anyNode()
		switch f.random.IntN(4) {
		case 0:
			if f.has(Crash) && n.up {
				n.crash()
			}
		case 1:
			if f.has(Power) && n.up && n.disk.ops < 0 {
				n.disk.powerLost, n.disk.ops = true, f.random.IntN(6)
			}
		case 2:
			if f.has(Partition) {
				f.partition()
			}
		case 3:
			if f.has(Pause) && n.up {
				n.pausedUntil = max(n.pausedUntil, f.now+f.about(time.Second))
			}
		}
		f.disturbFounding()
	})
}
