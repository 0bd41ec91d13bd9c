//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/daemon/localfleet"
	"github.com/raftfleet/raftfleet/internal/testing/probe"
	"github.com/raftfleet/raftfleet/internal/testing/vnet"
)

// One dead link leaves each node a way to every other one, so it must not slow calls down for long. While it is dead, a prober beside each node makes
// calls of all kinds through that node alone.

const (
	// maxRoundTrip is the longest one with which a relayed transaction can end within probe.Limit.
	maxRoundTrip = 100 * time.Millisecond
	// probedObjects is how many objects each prober has. It calls half of them so rarely that they are unloaded in between.
	probedObjects = 6
	probePause    = 100 * time.Millisecond
	// On a busy machine, one call in slowOneIn may be slow, and so may one in a short run. None may fail.
	slowOneIn = 100
)

// zoneDelay gives all packets between zones a steady round trip.
func zoneDelay(nodes []*localfleet.Node, roundTrip time.Duration) rule {
	return func(from, to int, _ vnet.Packet) (bool, time.Duration) {
		if nodes[from].Zone == nodes[to].Zone {
			return false, 0
		}
		return false, roundTrip / 2
	}
}

// planLink drops all packets between two nodes or two zones, sometimes in one direction only, and sometimes with breaks in which the link works.
func planLink(s *step) (string, func(context.Context) error) {
	r, a, b := s.run, s.node(), s.node()
	clear(s.faulty) // both should keep serving
	d := probe.Grace + s.between(8*time.Second, 15*time.Second)
	zones, oneWay, flaps := s.random.IntN(2) == 0 && a.Zone != b.Zone, s.random.IntN(4) == 0, s.random.IntN(3) == 0
	at := func(i int, end *localfleet.Node) bool {
		return r.nodes[i] == end || zones && r.nodes[i].Zone == end.Zone
	}
	dead := cut(func(from, to int) bool { return !(at(from, a) && at(to, b) || !oneWay && at(from, b) && at(to, a)) })
	from, to := a.Name, b.Name
	if zones {
		from, to = "zone "+a.Zone, "zone "+b.Zone
	}
	what := fmt.Sprintf("the link between %s and %s is dead for %s", from, to, d)
	if oneWay {
		what = fmt.Sprintf("the link from %s to %s is dead for %s", from, to, d)
	}
	down, up := d, time.Duration(0)
	if flaps {
		down, up = s.between(3*time.Second, 6*time.Second), s.between(2*time.Second, 5*time.Second)
		what += fmt.Sprintf(", but works for %s after each %s", up, down)
	}
	return what, func(ctx context.Context) error {
		return r.probeDuring(ctx, what, func() {
			ctx, cancel := context.WithTimeout(ctx, d)
			defer cancel()
			for ; ctx.Err() == nil; pause(ctx, up) {
				repair := r.network.apply(dead)
				pause(ctx, down)
				repair()
			}
		})
	}
}

// probeDuring runs the probers while a fault lasts.
func (r *chaos) probeDuring(ctx context.Context, what string, fault func()) error {
	var probers []group.Caller
	for _, n := range r.nodes {
		through, err := remoteClient(n)
		if err != nil {
			return err
		}
		defer through.Close()
		probers = append(probers, through)
	}
	var all sync.WaitGroup
	errs := make([]error, len(probers))
	for i, through := range probers {
		all.Go(func() { errs[i] = addProbed(ctx, through, r.nodes[i]) })
	}
	if all.Wait(); errors.Join(errs...) != nil {
		return errors.Join(errs...)
	}
	probing, stop := context.WithCancel(ctx)
	judgedFrom := time.Now().Add(probe.Grace)
	for i, through := range probers {
		all.Go(func() { r.keepProbing(probing, through, r.nodes[i], judgedFrom, what) })
	}
	fault()
	stop()
	all.Wait()
	return nil
}

func probedName(n *localfleet.Node, i int) string { return fmt.Sprint("probe-", n.Name, "-", i) }

func addProbed(ctx context.Context, through group.Caller, n *localfleet.Node) error {
	return insist(ctx, func() (failed error) {
		for i := 0; i < probedObjects && failed == nil; i++ {
			probe.Call{Through: through, Object: probedName(n, i), Done: func(_ string, err error) { failed = err }}.Command(ctx)
		}
		return failed
	})
}

// keepProbing makes calls until ctx ends. It lets the last one finish.
func (r *chaos) keepProbing(ctx context.Context, through group.Caller, n *localfleet.Node, judgedFrom time.Time, what string) {
	const busy = probedObjects / 2
	for turn := 0; ctx.Err() == nil; turn++ {
		c, began := probe.Call{Through: through, Object: probedName(n, turn%busy), Other: probedName(n, (turn+1)%busy)}, time.Now()
		if turn%5 == 0 && began.After(judgedFrom) {
			c.Object = probedName(n, busy+turn/5%busy)
		}
		c.Done = func(step string, err error) {
			if took := min(time.Since(began), time.Since(judgedFrom)); took > 0 { // a step that began earlier counts from then
				r.probed(took, err, fmt.Sprintf("a %s of %s through %s while %s", step, c.Object, n.Name, what))
			}
			began = time.Now()
		}
		calling, cancel := context.WithTimeout(context.Background(), probe.Grace+2*callTimeout)
		probe.Kinds[turn%len(probe.Kinds)](c, calling)
		cancel()
		pause(ctx, probePause)
	}
}

func (r *chaos) probed(took time.Duration, err error, what string) {
	if err != nil {
		r.violation(fmt.Sprintf("%s fails: %v", what, err), "")
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.report.Probes.add(took, what)
}

// probes are the calls that were made while a link had been dead for some time.
type probes struct {
	Count   int     `json:"count"`
	Slow    int     `json:"slow"` // that took a second or more
	Slowest float64 `json:"slowest_seconds"`

	examples []string
}

func (p *probes) add(took time.Duration, what string) {
	p.Count, p.Slowest = p.Count+1, max(p.Slowest, took.Seconds())
	if took < probe.Limit {
		return
	}
	if p.Slow++; len(p.examples) < violationsKept {
		p.examples = append(p.examples, fmt.Sprintf("%.1f s: %s", took.Seconds(), what))
	}
}

// allowed returns how many may be slow.
func (p *probes) allowed() int { return max(1, p.Count/slowOneIn) }

func (r *chaos) checkProbes() {
	if p := &r.report.Probes; p.Slow > p.allowed() {
		r.violation(fmt.Sprintf("%d of %d calls took %s or more although a link had been dead for %s, and at most %d may",
			p.Slow, p.Count, probe.Limit, probe.Grace, p.allowed()), strings.Join(p.examples, "\n"))
	}
}
