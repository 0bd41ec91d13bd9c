package model

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// A burst is several transactions of the same few objects at the same time. Only then do transactions share a lock, meet each other's locks, or
// choose a coordinator that needs a reservation.

// Upgrade restarts the nodes of release 5 with the present release. It is a fault, so calls run beside it.
const Upgrade Deed = "upgrade from release 5"

// A crowd makes the bursts of a case.
type crowd struct {
	*generator
	hot    Name // takes part in nearly all transactions
	others []Name
	turn   int // in others
}

// addBursts inserts runs of bursts into a quarter of the cases. Half of those begin with nodes of release 5.
func (g *generator) addBursts(seed uint64, allowed Features) {
	if g.Rand = rand.New(rand.NewPCG(seed, 0x627572737473)); !g.focused && seed%8 < 2 {
		g.on |= allowed & pick(g.Rand, Bursts, Bursts|Upgrades)
	}
	if g.on&Bursts == 0 {
		return
	}
	c, steps := g.newCrowd(), g.Steps
	g.Steps, g.Bursts, g.Release5 = nil, true, g.on&Upgrades != 0
	runs := g.Perm(len(steps))[:4]
	for i, s := range steps {
		g.Steps = append(g.Steps, s)
		if !slices.Contains(runs, i) {
			continue
		}
		if g.Release5 && i == slices.Min(runs) {
			c.run()
			g.add(&Step{Do: Upgrade})
			g.add(&Step{Do: call, Calls: c.burst()})
			g.add(&Step{Do: wait, For: restTime})
		}
		c.run()
	}
}

func (g *generator) newCrowd() *crowd {
	objects := []Name{0, 1, 2}
	if t := g.Types[1]; !t.Machine && !t.Added {
		objects = append(objects, 3, 4)
	}
	hot := g.IntN(2) // the last name would be the coordinator anyway
	return &crowd{generator: g, hot: objects[hot], others: slices.Delete(objects, hot, hot+1)}
}

// run adds enough bursts for a node to notice the hot object. Faults and backups meet the last ones.
func (c *crowd) run() {
	for range 2 + c.IntN(3) {
		c.add(&Step{Do: call, Calls: c.burst()})
	}
	switch {
	case c.has(Restores, 30):
		c.add(&Step{Do: restore, Calls: c.burst()})
	case c.has(Faults, 60):
		c.add(&Step{Do: Fault})
		c.add(&Step{Do: call, Calls: c.burst()})
	}
}

// burst returns few calls, since the check tries all their orders. Only a focused case has so few other choices that it can have five.
func (c *crowd) burst() (all []*Call) {
	names := pick(c.Rand, c.samePair(), c.samePair(), c.nextPair, c.nextPair, c.several)
	count := 4
	if c.focused {
		count += c.IntN(2)
	}
	for i := range count {
		if i > 0 && all[i-1].Key != "" && c.chance(20) {
			all = append(all, all[i-1])
		} else {
			all = append(all, c.transaction(names(), i == 1))
		}
	}
	return all
}

func (c *crowd) samePair() func() []Name {
	other := pick(c.Rand, c.others...)
	return func() []Name { return []Name{c.hot, other} }
}

func (c *crowd) nextPair() []Name {
	c.turn++
	return []Name{c.hot, c.others[c.turn%len(c.others)]}
}

func (c *crowd) several() []Name {
	all := append(slices.Clone(c.others), c.hot)
	c.Shuffle(len(all), func(i, k int) { all[i], all[k] = all[k], all[i] })
	return all[:min(len(all), pick(c.Rand, 2, 3, 3, 4))]
}

// transaction returns one with a step for each name. Only with follows may it start timers and messages, each of which multiplies the worlds.
func (c *crowd) transaction(names []Name, follows bool) *Call {
	t := &Call{Transaction: true}
	for _, i := range c.Perm(len(names)) {
		depth := 2
		if follows && len(t.Parts) == 0 {
			depth = 1
		}
		s := c.script(names[i], depth)
		if c.chance(60) { // most must commit, or no other one could follow them
			s.Fails, s.Always = "", false
		}
		t.Parts = append(t.Parts, Part{Name: names[i], Script: s})
	}
	if c.on&Keys != 0 && c.chance(50) {
		t.Key = fmt.Sprint(burstKey, c.scripts)
	}
	return t
}

const burstKey = "burst"

// sortsBefore gives the keys of bursts one order in all worlds. No later step repeats them, so it does not matter which of them expires first.
func (k key) sortsBefore(other key) bool {
	both := strings.HasPrefix(k.key, burstKey) && strings.HasPrefix(other.key, burstKey)
	return both && cmp.Or(cmp.Compare(k.until, other.until), cmp.Compare(k.key, other.key)) < 0
}

// thenRead returns a job that queries a call's objects as soon as the call has returned, while other transactions of its burst may still hold them.
func (r *runner) thenRead(c *Call, seed uint64) Job {
	write, read := r.job(c, 0), r.job(&Call{Parts: []Part{{Name: c.Parts[seed%uint64(len(c.Parts))].Name}}}, 0)
	return func(ctx context.Context, p Port) {
		write(ctx, p)
		read(ctx, p)
	}
}
