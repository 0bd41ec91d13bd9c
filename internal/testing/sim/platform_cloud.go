package sim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	fleetview "github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/testing/platform"
)

// An instance is a machine of the platform. The place of its node is its address, and no index: the run lists only the
// machines that exist.
type instance struct {
	*machine
	spec *platform.Machine
	stop *plannedStop // of the last process; nil before its SIGTERM

	unready error // the result of the last readiness probe
}

// A plannedStop is a call of Shutdown.
type plannedStop struct {
	began    int64
	progress fleetview.DrainProgress
	returned bool
	err      error
}

func (in *instance) succeeded() bool { return in.stop != nil && in.stop.returned && in.stop.err == nil }

func (r *platformRun) instanceOf(m *platform.Machine) *instance { return r.instances[m.Number-1] }

// adapt gives the configuration of a node the settings for the platform.
func (r *platformRun) adapt(m *machine, c *fleet.Config) {
	c.Join, c.LeaveOnShutdown = joinList[:], r.driver.Leaves
	if r.runbook {
		c.FleetName, c.JoinOnly = "simulated", slices.Index(r.all, m) >= r.driver.Min
	}
}

// Now and the following methods implement platform.Cloud.
func (r *platformRun) Now() time.Duration { return time.Duration(r.now) }

func (r *platformRun) Sleep(d time.Duration) error {
	r.wait(d)
	if r.failure != nil {
		return r.failure
	}
	return nil
}

func (r *platformRun) Start(spec *platform.Machine) {
	if spec.Number > len(r.instances) {
		r.nodes, r.machines = append(r.nodes, nil), append(r.machines, nil)
		m := r.newMachine(r.newNode(len(r.nodes) - 1))
		m.node.place, m.node.installed, m.node.drawn = spec.Address, r.image, make(map[uint64]uint64)
		m.name, m.zone = spec.String(), fmt.Sprint("z", spec.Zone)
		if r.reuseNames {
			m.name = fmt.Sprint("host", spec.Address)
		}
		r.instances = append(r.instances, &instance{machine: m, spec: spec})
	}
	in := r.instanceOf(spec)
	r.logf("platform: start %v, node %d, at %s", spec, in.node.id, in.gossipAddr())
	in.stop, in.inactive, in.node.away = nil, false, false
	in.node.disk.hasRoom()
	in.node.start()
	in.node.away = true // only the platform restarts it
	in.probeReadiness()
}

// probeReadiness keeps in.unready up to date until the process gets its SIGTERM.
func (in *instance) probeReadiness() {
	in.unready = errors.New("it is opening")
	p := in.node.process
	p.Go(func() {
		for in.stop == nil {
			if in.api != nil {
				in.unready = in.api.Ready()
			}
			_ = scheduler.Sleep(context.Background(), p, probe) // the context never ends
		}
	})
}

func (r *platformRun) Ready(m *platform.Machine) bool {
	in := r.instanceOf(m)
	return in.serves() && in.unready == nil
}

// Terminate does what fleetd does at a signal. Clients go on calling the node while it drains.
func (r *platformRun) Terminate(m *platform.Machine, grace time.Duration) {
	in, stop := r.instanceOf(m), &plannedStop{began: r.now}
	r.logf("platform: SIGTERM to node %d, with a grace period of %s", in.node.id, grace)
	timeout := r.driver.Grace - platform.StopMargin
	if grace < r.driver.Grace && r.chance(50) { // otherwise the node does not know how little time it has
		timeout = grace / 2
	}
	in.stop, in.inactive = stop, true
	p := in.node.process
	p.Go(func() {
		p.Park(func() bool { return in.api != nil })
		if in.cancelActivation != nil {
			in.cancelActivation()
		}
		ctx, cancel := scheduler.WithTimeout(context.Background(), p, timeout)
		defer cancel()
		stop.err = in.api.Shutdown(ctx, func(now fleetview.DrainProgress) { stop.progress = now })
		if p.ended {
			return
		}
		r.logf("platform: node %d exits: %v", in.node.id, stop.err)
		stop.returned, in.node.disk.dying = true, true
		r.checkExit(in, ctx.Err() != nil)
	})
}

func (r *platformRun) Kill(m *platform.Machine) {
	n := r.instanceOf(m).node
	r.logf("platform: SIGKILL to node %d", n.id)
	r.faultAt, r.hinderedAt = r.now, r.now
	n.crash()
	r.after(time.Second, func() {
		if slices.ContainsFunc(r.catalog.machine.AllGroups(), n.receives) {
			r.result.Counts["receivers of a move that crashed"]++
		}
	})
}

// receives reports whether a group is moving to the node, which has nothing of it yet.
func (n *node) receives(g *catalog.Group) bool {
	m, wanted := catalog.MemberOn(g.Target, n.id)
	return wanted && n.w.groupOf(g.ID).logOf(m.ID) == nil && !slices.Contains(g.Configured(), m)
}

func (r *platformRun) Exited(m *platform.Machine) (exited, success bool) {
	in := r.instanceOf(m)
	return !in.node.up, !in.node.up && in.succeeded()
}

func (r *platformRun) Expendable(m *platform.Machine) bool {
	n := r.instanceOf(m).node
	if r.catalog.machine.NumHosted(n.id) > 0 && r.unrepaired() != nil {
		return false // a second loss would begin a safety hold, which is meant to need an operator
	}
	return r.dependent(n, func(other *node) bool { return !other.gone }) == nil
}

func (r *platformRun) Discard(m *platform.Machine) {
	in := r.instanceOf(m)
	r.logf("platform: discard node %d", in.node.id)
	in.node.gone, in.node.lostAt = true, r.now
	in.node.disk.forget()
	i := slices.Index(r.machines, in.machine)
	r.nodes, r.machines = slices.Delete(r.nodes, i, i+1), slices.Delete(r.machines, i, i+1)
}

func (r *platformRun) Publish(addresses [platform.JoinNames]int) {
	r.logf("platform: the join names point at the addresses %v", addresses)
	r.dns = joinNames{current: addresses, cached: r.dns.current, changed: r.now, expires: r.now + int64(r.ttl)}
}

// With shortTTL, a fleet finds new machines before they found another one. With longTTL, only JoinOnly prevents that.
const shortTTL, longTTL = 7 * time.Second, 15 * time.Second

var joinList = [platform.JoinNames]string{"a.fleet.test:7946", "b.fleet.test:7946", "c.fleet.test:7946"}

// joinNames has the DNS records of joinList. Processes that started before the last change see the cached records until
// those expire.
type joinNames struct {
	current, cached  [platform.JoinNames]int
	changed, expires int64
}

// joinAddrs returns the addresses to which the entries of the join list resolve now.
func (g *fleetGossip) joinAddrs() (addrs []string) {
	r := g.m.f.platform
	if r == nil {
		return g.config.Join
	}
	records := r.dns.current
	if g.began < r.dns.changed && r.now < r.dns.expires {
		records = r.dns.cached
	}
	for _, address := range records {
		addrs = append(addrs, gossipAddr(address, 0))
	}
	return addrs
}
