package platform

import (
	"slices"
	"time"
)

// An Action is a change of the machines.
type Action string

// The actions. BlueGreen and Surge replace every machine, and so does ScaleIn after ScaleOut if Max is at least twice
// Min.
const (
	BlueGreen Action = "blue/green" // start as many new machines, and stop all old ones at once when those are ready
	Surge     Action = "surge"      // the same for one machine after another
	ScaleOut  Action = "scale out"  // grow to Max machines
	ScaleIn   Action = "scale in"   // shrink to Min machines, by stopping the oldest ones at once
	// Stop some or all machines, and start their successors some seconds later, as with spot instances.
	Reclaim Action = "reclaim"
	Abort   Action = "abort" // start some machines, and stop them again whether they are ready or not
)

// A Step is an action and its circumstances.
type Step struct {
	Action Action
	// The join names point at new machines before those start; otherwise only when the old ones are gone.
	EarlyDNS   bool
	Crash      bool          // a random machine crashes
	CrashAfter time.Duration // this long after the first SIGTERM, or after the starts of ScaleOut
	LoseDisks  bool          // a machine that crashes or fails to leave loses its disk, if that is expendable
	ShortGrace time.Duration // replaces Config.Grace in the first attempt to stop each machine, unless it is 0
}

// Run carries out a step. It returns when all new machines are ready and all old ones are gone.
func (p *Platform) Run(s Step) error {
	p.step = s
	p.Counts[string(s.Action)]++
	old := p.Machines()
	switch s.Action {
	case BlueGreen:
		p.replace(old...)
	case Surge:
		for _, m := range old {
			if slices.Contains(p.machines, m) { // otherwise it has crashed, and has a successor
				p.replace(m)
			}
		}
	case ScaleOut:
		p.launch(p.Max-len(old), nil)
		p.scheduleCrash()
	case ScaleIn:
		p.scheduleCrash()
		p.retire(old[:len(old)-p.Min]...)
	case Reclaim:
		p.random.Shuffle(len(old), func(i, j int) { old[i], old[j] = old[j], old[i] })
		taken := old[:1+p.random.IntN(len(old))]
		p.scheduleCrash()
		p.retire(taken...)
		p.wait(p.between(0, 15*time.Second))
		p.launch(len(taken), nil)
	case Abort:
		added := p.launch(1+p.random.IntN(p.Min), nil)
		p.wait(p.between(0, 3*time.Second))
		p.scheduleCrash()
		p.retire(added...)
	}
	p.await(func() bool { return p.crashAt == 0 })
	p.settle()
	return p.err
}

func (p *Platform) replace(old ...*Machine) {
	p.launch(len(old), old)
	p.settle()
	p.scheduleCrash()
	p.retire(old...)
	p.await(func() bool { return p.crashAt == 0 })
	p.settle()
}

// scheduleCrash makes the crash of the current step due, if it has one.
func (p *Platform) scheduleCrash() {
	if p.step.Crash {
		p.step.Crash = false
		p.crashAt = p.cloud.Now() + p.step.CrashAfter
	}
}
