// Package platform runs a fleet as an autoscaler or an orchestrator does. It knows only readiness, SIGTERM, exit codes
// and a grace period, and never calls the admin API. The simulator and the chaos test each provide a [Cloud] with the
// machines, and check the invariants.
//
// A Platform polls its cloud from one goroutine, so it is as deterministic as that cloud.
package platform

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

const (
	// JoinNames is the number of DNS names on the join list.
	JoinNames = 3
	// StopMargin is the part of the grace period that the runbook leaves for the exit, after the drain has timed out.
	StopMargin = 15 * time.Second

	pollEvery = 50 * time.Millisecond
	// readyLimit is how long a process may take to become ready.
	readyLimit = 2 * time.Minute
	// maxStops is how many attempts to stop one machine may fail.
	maxStops = 4
)

// A Machine has a disk, an address, and most of the time a process.
type Machine struct {
	Number  int  // from 1, never reused
	Address int  // from 0; a later machine may get it again
	Zone    int  // from 0
	Founder bool // it is one of the first machines

	state    state
	deadline time.Duration // when the state ends at the latest
	unwanted bool          // it has had a SIGTERM
	loseDisk bool          // it is down, and its disk is discarded if the fleet can do without it
	stops    int
}

func (m *Machine) String() string { return fmt.Sprint("m", m.Number) }

// Stays reports whether the machine has become ready, and has not been told to stop.
func (m *Machine) Stays() bool { return m.state == running && !m.unwanted }

type state uint8

const (
	starting state = iota
	running
	stopping
	down
)

// A Cloud provides machines, DNS and time.
type Cloud interface {
	// Now returns the time since some fixed moment.
	Now() time.Duration
	// Sleep lets time pass. An error ends the run.
	Sleep(time.Duration) error
	// Start starts a process. The first one of a machine gets an empty disk.
	Start(*Machine)
	// Ready is the readiness probe.
	Ready(*Machine) bool
	// Terminate sends SIGTERM. Kill follows after grace, unless the process has exited.
	Terminate(m *Machine, grace time.Duration)
	// Kill sends SIGKILL, and waits for the end of the process.
	Kill(*Machine)
	// Exited reports whether the process has ended, and whether its exit code was 0.
	Exited(*Machine) (exited, success bool)
	// Expendable reports whether only a minority of each group would be lost with the disk of a machine that is down.
	// No real platform knows that. It keeps the test within the faults that a fleet tolerates.
	Expendable(*Machine) bool
	// Discard destroys a machine that is down, with its disk.
	Discard(*Machine)
	// Publish points the names of the join list at these addresses.
	Publish(addresses [JoinNames]int)
}

// Config describes a platform.
type Config struct {
	Min, Max       int // number of machines, without those that a replacement adds for a while; Min is at least JoinNames
	Zones          int
	Grace          time.Duration
	Leaves         bool // nodes have LeaveOnShutdown, so the exit code 0 releases a disk
	ReuseAddresses bool // a new machine gets the lowest free address
}

// Platform manages the machines of one fleet.
type Platform struct {
	Config
	// Counts says how often each kind of event has happened.
	Counts map[string]int

	cloud     Cloud
	random    *rand.Rand
	machines  []*Machine // oldest first
	launched  int
	published [JoinNames]int
	step      Step          // the current one
	crashAt   time.Duration // 0 if no crash is due
	err       error         // the first failure, after which nothing waits
}

// New returns a platform without machines.
func New(c Config, cloud Cloud, random *rand.Rand) *Platform {
	return &Platform{Config: c, Counts: make(map[string]int), cloud: cloud, random: random}
}

// Found starts the first machines, and waits until they are ready.
func (p *Platform) Found() error {
	p.launch(p.Min, nil)
	p.settle()
	return p.err
}

// Machines returns the machines that exist, oldest first.
func (p *Platform) Machines() []*Machine { return slices.Clone(p.machines) }

func (p *Platform) wanted() []*Machine {
	return slices.DeleteFunc(p.Machines(), func(m *Machine) bool { return m.unwanted })
}

// launch starts new machines, each in the zone that has the fewest without those that will be replaced.
func (p *Platform) launch(count int, replaced []*Machine) (added []*Machine) {
	for range count {
		inZone := make([]int, p.Zones)
		for _, m := range p.wanted() {
			if !slices.Contains(replaced, m) {
				inZone[m.Zone]++
			}
		}
		m := &Machine{
			Number: p.launched + 1, Address: p.freeAddress(), Zone: slices.Index(inZone, slices.Min(inZone)),
			Founder: p.launched < p.Min,
		}
		p.launched++
		p.machines, added = append(p.machines, m), append(added, m)
	}
	p.publish()
	for _, m := range added {
		p.start(m)
	}
	return added
}

func (p *Platform) freeAddress() int {
	for address := 0; p.ReuseAddresses && address < p.launched; address++ {
		if !slices.ContainsFunc(p.machines, func(m *Machine) bool { return m.Address == address }) {
			return address
		}
	}
	return p.launched
}

// publish points the join names at the oldest or the newest machines.
func (p *Platform) publish() {
	if len(p.machines) < JoinNames {
		return
	}
	named := p.machines
	if p.step.EarlyDNS {
		named = named[len(named)-JoinNames:]
	}
	var addresses [JoinNames]int
	for i := range addresses {
		addresses[i] = named[i].Address
	}
	if addresses != p.published {
		p.published = addresses
		p.cloud.Publish(addresses)
	}
}

func (p *Platform) enter(m *Machine, s state, limit time.Duration) {
	m.state, m.deadline = s, p.cloud.Now()+limit
}

func (p *Platform) start(m *Machine) {
	p.enter(m, starting, readyLimit)
	p.cloud.Start(m)
}

// retire stops machines for good. One that is down gets its SIGTERM when it is ready again.
func (p *Platform) retire(machines ...*Machine) {
	for _, m := range machines {
		m.unwanted = true
		if m.state == starting || m.state == running {
			p.terminate(m)
		}
	}
}

func (p *Platform) terminate(m *Machine) {
	grace := p.Grace
	if m.stops == 0 && p.step.ShortGrace > 0 {
		grace = p.step.ShortGrace
	}
	if m.stops++; m.stops > maxStops {
		p.fail(fmt.Errorf("the fleet still needs machine %v after %d attempts to stop it", m, maxStops))
	}
	p.enter(m, stopping, grace)
	p.cloud.Terminate(m, grace)
}

// takeDown records that the process of a machine has ended without releasing its disk.
func (p *Platform) takeDown(m *Machine, loseDisk bool) {
	m.loseDisk = loseDisk
	p.enter(m, down, p.between(3*time.Second, 8*time.Second))
}

func (p *Platform) discard(m *Machine) {
	m.state = down
	p.machines = slices.DeleteFunc(p.machines, func(o *Machine) bool { return o == m })
	p.cloud.Discard(m)
	p.publish()
}

// poll looks at a machine, and takes its next step if one is due.
func (p *Platform) poll(m *Machine) {
	late := p.cloud.Now() >= m.deadline
	exited, success := p.cloud.Exited(m)
	switch {
	case m.state == down:
		if late {
			p.recover(m)
		}
	case m.state == stopping && success && p.Leaves:
		p.Counts["leaves"]++
		p.discard(m)
	case m.state == stopping && (exited || late):
		p.Counts["stops that did not release the disk"]++
		if !exited {
			p.cloud.Kill(m)
		}
		p.takeDown(m, !p.Leaves || p.step.LoseDisks)
	case exited:
		p.fail(fmt.Errorf("the process of machine %v has ended without a signal", m))
	case m.state == starting && p.cloud.Ready(m):
		m.state = running
		p.stopAgain(m)
	case m.state == running:
		p.stopAgain(m)
	case m.state == starting && late:
		p.fail(fmt.Errorf("machine %v is not ready %s after its start", m, readyLimit))
	}
}

// stopAgain stops a machine that has been restarted although it is unwanted. Without LeaveOnShutdown, a node exits at
// once if no other one can take its replicas. New nodes may need its vote to join, so the third attempt waits for them.
func (p *Platform) stopAgain(m *Machine) {
	isStarting := func(other *Machine) bool { return other.state == starting }
	if m.unwanted && (p.Leaves || m.stops < 2 || !slices.ContainsFunc(p.wanted(), isStarting)) {
		p.terminate(m)
	}
}

// recover restarts a machine that is down, or replaces it.
func (p *Platform) recover(m *Machine) {
	if !m.loseDisk || !p.cloud.Expendable(m) {
		p.Counts["restarts with the same disk"]++
		p.start(m)
		return
	}
	p.Counts["disks discarded without a leave"]++
	p.discard(m)
	if !m.unwanted {
		p.launch(1, nil)
	}
}

// crash kills a random process. If none runs, the crash stays due.
func (p *Platform) crash() {
	m := p.machines[p.random.IntN(len(p.machines))]
	if exited, _ := p.cloud.Exited(m); exited {
		return
	}
	p.crashAt = 0
	p.Counts["crashes"]++
	p.cloud.Kill(m)
	p.takeDown(m, p.step.LoseDisks)
}

// await looks after the machines until done returns true.
func (p *Platform) await(done func() bool) {
	for p.err == nil && !done() {
		if p.crashAt != 0 && p.cloud.Now() >= p.crashAt {
			p.crash()
		}
		p.fail(p.cloud.Sleep(pollEvery))
		if p.err != nil {
			return
		}
		for _, m := range p.Machines() {
			p.poll(m)
		}
	}
}

func (p *Platform) wait(d time.Duration) {
	end := p.cloud.Now() + d
	p.await(func() bool { return p.cloud.Now() >= end })
}

// settle waits until all wanted machines are ready, and all others are gone.
func (p *Platform) settle() {
	p.await(func() bool { return !slices.ContainsFunc(p.machines, func(m *Machine) bool { return !m.Stays() }) })
}

func (p *Platform) fail(err error) {
	if p.err == nil {
		p.err = err
	}
}

func (p *Platform) between(least, most time.Duration) time.Duration {
	return least + time.Duration(p.random.Int64N(int64(most-least)))
}
