package sim

import (
	"context"
	"errors"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
)

// later schedules the next call of a client.
func (f *fleetRun) later() { f.after(f.pause(), f.call) }

func (f *fleetRun) call() {
	if f.healing {
		return
	}
	m := f.anyServing()
	if m == nil || f.now < f.idleUntil {
		f.after(100*time.Millisecond, f.later)
		return
	}
	n := pick(f.random, f.busyNames()...)
	f.callOnce(f.nearCallers(n, m), n, f.later)
}

func (f *fleetRun) callOnce(m *machine, n *name, then func()) {
	switch {
	case f.chance(35):
		f.read(m, n, then)
	case f.chance(15):
		f.commands(m, n, then)
	default:
		f.command(m, n, then)
	}
}

// busyNames returns the groups that clients call and watch all the time. Where groups are unloaded, that is only half of them.
func (f *fleetRun) busyNames() []*name {
	if f.plan.Faults&Sleep == 0 || f.plan.config.UnloadAfter < 0 {
		return f.names
	}
	return f.names[:(len(f.names)+1)/2]
}

// callRarely calls a group about when it falls asleep or is unloaded, or a little later.
func (f *fleetRun) callRarely(n *name) {
	f.after(f.plan.config.SleepAfter+time.Duration(f.about(time.Second+f.plan.rarely)), func() {
		switch m := f.anyServing(); {
		case f.healing:
		case m == nil || f.plan.slowDisks && f.now < f.idleUntil:
			f.callRarely(n)
		default:
			f.callOnce(m, n, func() { f.callRarely(n) })
		}
	})
}

// callMeanwhile has more clients call a group while it is removed, and sometimes isolates
// its leader.
func (f *fleetRun) callMeanwhile(n *name) {
	for range 4 {
		f.after(time.Duration(f.about(300*time.Millisecond)), func() {
			if m := f.anyServing(); m != nil && !f.healing {
				f.command(m, n, func() {})
			}
		})
	}
	if g := f.groupOf(n.group); g != nil && f.has(Partition) && f.chance(30) {
		f.after(time.Duration(f.about(300*time.Millisecond)), func() {
			if !f.healing {
				f.cutOff(g.leader())
			}
		})
	}
}

// command sends a command to a group, with all its retries, and then calls then.
func (f *fleetRun) command(m *machine, n *name, then func()) {
	f.open++
	f.try(m, f.newCommand(n.text, n.history, func() {
		f.open--
		then()
	}), 0)
}

// commands sends several commands to a group with one call. Those whose outcome is unknown are repeated one by one.
func (f *fleetRun) commands(m *machine, n *name, then func()) {
	all := make([]*command, 2+f.random.IntN(8))
	bodies := make([][]byte, len(all))
	open := len(all)
	f.open++
	for i := range all {
		all[i] = f.newCommand(n.text, n.history, func() {
			if open--; open == 0 {
				f.open--
				then()
			}
		})
		bodies[i] = all[i].body
	}
	answered := 0
	m.run(func(p *process, api *fleet.Node) {
		ctx, cancel := f.clientTime(p)
		defer cancel()
		for i, r := range api.Commands(ctx, n.text, bodies) {
			answered++
			f.answered(all[i], 0, r.Value, r.Err)
		}
	}, func() {
		for _, c := range all[answered:] { // the process ended, and nobody knows the outcome
			f.outcomeUnknown(c, 0)
		}
	})
}

// clientTime returns the context of a client's call, often without a deadline.
func (f *fleetRun) clientTime(x scheduler.Exec) (context.Context, context.CancelFunc) {
	if f.chance(40) {
		return context.Background(), func() {}
	}
	return scheduler.WithTimeout(context.Background(), x, 500*time.Millisecond+time.Duration(f.about(5*time.Second)))
}

// try gives a command to a node, for the first time or again.
func (f *fleetRun) try(m *machine, c *command, retries int) {
	answered := false
	m.run(func(p *process, api *fleet.Node) {
		ctx, cancel := f.clientTime(p)
		defer cancel()
		var opts []group.CallOption
		if !c.id.IsZero() {
			opts = append(opts, group.WithCommandID(c.id))
		}
		b, err := api.Command(ctx, c.name, c.body, opts...)
		answered = true
		f.answered(c, retries, b, err)
	}, func() {
		if !answered { // the process ended, and nobody knows the outcome
			f.outcomeUnknown(c, retries)
		}
	})
}

// outcomeUnknown retries a command whose outcome is unknown, if it has an id.
func (f *fleetRun) outcomeUnknown(c *command, retries int) {
	if c.id.IsZero() || retries == 20 || !f.chance(80) {
		f.endCommand(c, unknown)
		return
	}
	f.after(time.Duration(f.about(time.Second)), func() { f.retry(c, retries+1) })
}

func (f *fleetRun) retry(c *command, retries int) {
	m := f.anyServing()
	if m == nil {
		f.after(100*time.Millisecond, func() { f.retry(c, retries) })
		return
	}
	f.result.Counts["repeat"]++
	f.try(m, c, retries)
}

// answered takes the outcome of an attempt.
func (f *fleetRun) answered(c *command, retries int, b []byte, err error) {
	c.err = err
	if b, err = f.answerOf(c, b, err); err == nil {
		f.acknowledge(c, b)
		return
	}
	var failed *group.CallError
	if !errors.As(err, &failed) {
		f.violate(Agreement, "command %d fails with an error that has no outcome: %v", c.op, err)
		return
	}
	again := !c.id.IsZero()
	switch {
	case failed.Outcome == group.Unknown:
		if !again {
			c.id = failed.CommandID
		}
		f.outcomeUnknown(c, retries)
	case again:
		if errors.Is(err, group.ErrSessionExpired) {
			f.result.Counts["session expired"]++
		}
		f.endCommand(c, unknown) // the first attempt may have been applied
	default:
		f.endCommand(c, refused)
	}
}

// read reads the state of a group, in one of the ways to do that.
func (f *fleetRun) read(m *machine, n *name, then func()) {
	h, floor, began := n.history, uint64(0), f.now
	if h != nil {
		floor = h.floor
	}
	var opts []group.CallOption
	linearizable := true
	switch f.random.IntN(6) {
	case 0:
		opts = append(opts, group.AnyMember())
	case 1:
		opts, linearizable = append(opts, group.Stale(time.Second)), false
	case 2:
		opts, linearizable = append(opts, group.Local()), false
	}
	f.open++
	m.run(func(p *process, api *fleet.Node) {
		ctx, cancel := f.clientTime(p)
		defer cancel()
		if b, err := api.Query(ctx, n.text, f.lookQuery(), opts...); err == nil {
			f.checkRead(b, n.text, began, h, floor, linearizable)
		}
	}, func() {
		f.open--
		then()
	})
}

// tend ensures that a group with the name exists, and sometimes replaces it by another.
func (f *fleetRun) tend(n *name) {
	f.after(time.Duration(f.about(500*time.Millisecond)), func() {
		m := f.anyServing()
		if f.healing {
			return
		}
		switch {
		case m == nil || f.fleetID == 0:
			f.tend(n)
		case n.group == 0 && !f.isUnused(n):
			f.add(m, n)
		case f.awaitsRestore():
			f.tend(n)
		case n.group == 0 && f.has(Recreate) && f.chance(30):
			f.removeUnused(m, n)
		case n.group != 0 && f.has(Recreate|Archive) && f.chance(10):
			f.remove(m, n)
		default:
			f.after(f.plan.pace/4, func() { f.tend(n) })
		}
	})
}

// mostReplicas is the largest number of members that a group has.
const mostReplicas = 5

func (f *fleetRun) add(m *machine, n *name) {
	var h *history
	var opts []fleet.GroupOption
	a, kept := f.catalog.machine.Archive(n.text)
	restores := kept && f.chance(80)
	if restores {
		h, opts = f.historyOf(a.Type), append(opts, fleet.Restore())
	} else if h = f.newHistory(n.text); h == nil {
		return
	}
	if f.has(Configure) && f.chance(30) {
		opts = append(opts, fleet.WithPlacement(f.drawPlacement()))
	}
	t, replicas := f.types(m.node)[h.ordinal], pick(f.random, 1, 3, 3, 3, mostReplicas)
	if f.plan.Platform {
		replicas = min(replicas, f.plan.members) // otherwise the fleet could never shrink to that many nodes
	}
	if !restores && !f.plan.recovers && !f.awaitsRestore() && f.chance(40) {
		f.addUnused(m, n, replicas, t, opts)
		return
	}
	f.adding++
	f.act(m, func(ctx context.Context, api *fleet.Node) {
		err := api.AddConsensusGroup(ctx, n.text, replicas, t, opts...)
		f.logf("add %s with history %d on node %d: %v", n.text, h.ordinal, m.node.id, err)
	}, func() {
		f.adding--
		f.added = f.now
		f.tend(n)
	})
}

func (f *fleetRun) remove(m *machine, n *name) {
	var opts []fleet.RemoveOption
	if f.has(Archive) && (!f.has(Recreate) || f.chance(60)) {
		opts = append(opts, fleet.Keep())
	}
	h, began := n.history, f.now
	f.callMeanwhile(n)
	patience := f.drawCut(m, n)
	f.act(m, func(ctx context.Context, api *fleet.Node) {
		ctx, cancel := scheduler.WithTimeout(ctx, m.node.process, patience)
		defer cancel()
		err := api.RemoveConsensusGroup(ctx, n.text, opts...)
		f.logf("remove %s on node %d: %v", n.text, m.node.id, err)
		if err == nil && n.group == 0 {
			// If a group has no leader for three seconds, it is removed without being
			// closed first, and members that cannot be reached may continue to serve.
			// These seconds count for each node that works on the removal, and one may have begun before this call.
			if n.removing != 0 {
				began = min(began, n.removing)
			}
			if len(opts) > 0 || f.now-began < int64(2800*time.Millisecond) {
				h.removed = f.now
			}
			f.result.Counts["removed"]++
		}
	}, func() { f.tend(n) })
}

// act does something through a node, for actTime at most, and then calls then.
func (f *fleetRun) act(m *machine, do func(context.Context, *fleet.Node), then func()) {
	f.open++
	m.run(func(p *process, api *fleet.Node) {
		ctx, cancel := scheduler.WithTimeout(context.Background(), p, actTime)
		defer cancel()
		do(ctx, api)
	}, func() {
		f.open--
		then()
	})
}
