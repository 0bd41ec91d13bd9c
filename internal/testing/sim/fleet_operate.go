package sim

import (
	"context"
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/placement"
)

// operate checks that what an operator does holds while nodes crash. It comes last in some runs, when all has healed, so it changes nothing
// in what a seed does before. A run whose backup is restored goes on, and is left out.
func (f *fleetRun) operate(limit time.Duration) {
	if f.backups != nil || !f.plan.operates && mix(f.plan.Seed, 1)%4 != 0 || !f.machines[0].node.host.Versions.Assumes(feature.Lives) {
		return
	}
	for _, step := range []func(time.Duration) error{f.configureAtOnce, f.drainAndRestart} {
		if f.failure != nil {
			return
		}
		if err := step(limit); err != nil && f.failure == nil {
			f.unhealed("an operator fails: %v", err)
		}
	}
}

// insist repeats something through a node until it succeeds, at most for limit.
func (f *fleetRun) insist(m *machine, limit time.Duration, do func(context.Context, *fleet.Node) error) error {
	for end := f.now + int64(limit); ; f.runUntil(f.now+int64(time.Second), never) {
		err := fmt.Errorf("node %d does not serve", m.node.id)
		if m.serves() {
			err = f.through([]*machine{m}, func(ctx context.Context, _ *machine, api *fleet.Node) error { return do(ctx, api) })
		}
		if err == nil || f.now > end || f.failure != nil {
			return err
		}
	}
}

// drainAndRestart drains a node, which then crashes, perhaps after a drain of its own, and perhaps for so long that it is declared dead.
func (f *fleetRun) drainAndRestart(limit time.Duration) error {
	m, by := pick(f.random, f.machines...), pick(f.random, f.machines...)
	id := m.node.id.String()
	if err := f.insist(by, limit, func(ctx context.Context, api *fleet.Node) error { return api.Drain(ctx, id) }); err != nil {
		return err
	}
	if f.chance(50) && m.serves() {
		f.act(m, func(ctx context.Context, api *fleet.Node) { _ = api.Deactivate(ctx, nil) }, func() {})
	}
	f.runUntil(f.now+f.about(2*time.Second), never)
	f.crashFor(m.node, pick(f.random, time.Second, time.Second, f.plan.purgeAfter+5*time.Second))
	if err := f.insist(m, limit, func(ctx context.Context, api *fleet.Node) error {
		if err := api.Activate(ctx, m.zone); err != nil {
			return err
		}
		return api.Ready()
	}); err != nil {
		return err
	}
	f.result.Checked++
	f.result.Counts["drained nodes restarted"]++
	if state, _ := f.stateOf(m.node.id); state != placement.Draining && state != placement.Inactive {
		f.violate(Operated, "node %d was drained by an operator, and is %s after a restart", m.node.id, state)
	}
	if err := f.insist(by, limit, func(ctx context.Context, api *fleet.Node) error { return api.Undrain(ctx, id) }); err != nil {
		return err
	}
	if n, _ := f.catalog.machine.Node(m.node.id); n.Drained() || n.State == placement.Draining || n.State == placement.Inactive {
		f.violate(Operated, "node %d was undrained, and is %s", m.node.id, n.State)
	}
	return nil
}

func (f *fleetRun) crashFor(n *node, away time.Duration) {
	if n.up {
		n.away = true
		n.crash()
		f.after(away, func() { n.away = false; n.start() })
	}
}

// configureAtOnce raises settings of one group through several nodes at the same time, while one may crash. Two of them raise the same.
func (f *fleetRun) configureAtOnce(limit time.Duration) error {
	n := pick(f.random, f.names...)
	g, ok := f.catalog.machine.Group(n.text)
	if !ok || g.Lingers() {
		return nil
	}
	const sessions, bytes = 5000, 2 << 20 // above what any plan has
	changes := []struct {
		set func(*group.Config)
		has func(group.Config) bool
	}{
		{func(c *group.Config) { c.MaxSessions = sessions + 1 }, func(c group.Config) bool { return c.MaxSessions > sessions }},
		{func(c *group.Config) { c.MaxSessions = sessions + 2 }, func(c group.Config) bool { return c.MaxSessions > sessions }},
		{func(c *group.Config) { c.MaxCommandBytes = bytes }, func(c group.Config) bool { return c.MaxCommandBytes == bytes }},
		{func(c *group.Config) { c.SnapshotFactor = 17 }, func(c group.Config) bool { return c.SnapshotFactor == 17 }},
	}
	done, left, all := make([]bool, len(changes)), 0, true
	for i, change := range changes {
		m := f.anyServing()
		if m == nil {
			return nil
		}
		left++
		p, late := m.node.process, time.Duration(f.about(2*time.Millisecond))
		f.act(m, func(ctx context.Context, api *fleet.Node) {
			_ = scheduler.Sleep(ctx, p, late)
			done[i] = api.ChangeGroupConfig(ctx, n.text, func(c *group.Config) error { change.set(c); return nil }) == nil && !p.ended
		}, func() { left-- })
		m.node.busy()
	}
	if f.chance(40) {
		f.runUntil(f.now+f.about(10*time.Millisecond), never)
		if leader := f.groupOf(g.ID).leader(); leader != nil {
			f.crashFor(leader, time.Second)
		}
	}
	if !f.runUntil(f.now+int64(limit), func() bool { return left == 0 && f.allWell() }) {
		return fmt.Errorf("after changes of the configuration of %s: %s", n.text, f.problemOf())
	}
	recorded, used, err := f.configsOf(n.text, g.ID, limit)
	if err != nil {
		return err
	}
	for i, change := range changes {
		if all = all && done[i]; !done[i] {
			continue
		}
		f.result.Checked++
		f.result.Counts["configurations changed at once"]++
		if !change.has(recorded) || !change.has(used) {
			f.violate(Operated, "change %d of %s was acknowledged; the catalog has %+v, and the leader %+v", i, n.text, recorded, used)
		}
	}
	if all && recorded.WithDefaults() != used {
		f.violate(Operated, "the catalog has %+v for %s, and its leader %+v", recorded.WithDefaults(), n.text, used)
	}
	return nil
}

// configsOf returns the configuration of a group as the catalog has it, and as its leader uses it.
func (f *fleetRun) configsOf(name string, id ident.GroupID, limit time.Duration) (recorded, used group.Config, err error) {
	for range 10 {
		if err = f.insist(f.machines[0], limit, func(ctx context.Context, api *fleet.Node) (err error) {
			if recorded, err = api.GroupConfig(ctx, name); err == nil {
				_, err = api.Query(ctx, name, f.lookQuery()) // so that the group has a leader, which has applied all
			}
			return err
		}); err != nil {
			break
		}
		leader := f.groupOf(id).leader()
		if err = fmt.Errorf("%s keeps no leader", name); leader == nil || !f.machineOf(leader).serves() {
			continue
		}
		if err = f.through([]*machine{f.machineOf(leader)}, func(ctx context.Context, m *machine, _ *fleet.Node) error {
			if _, err := m.node.host.Calls.ReadIndex(ctx, id); err != nil {
				return err
			}
			s, err := m.node.host.Directory.Status(ctx, id)
			used = s.Config
			return err
		}); err == nil {
			break
		}
	}
	return recorded, used, err
}
