package past

import (
	"slices"
	"time"
)

// withBursts gives them to a quarter of the cases, and to all that have the theme. Some of these begin with nodes of release 5, and are upgraded
// during the second burst.
func (c *Case) withBursts(seed uint64, only Theme) *Case {
	c.settings.Bursts = only == Bursts || only == "" && seed%8/2 == 1
	if c.settings.Release5 = c.settings.Bursts && seed%3 == 0; c.settings.Release5 {
		c.steps = slices.Insert(c.steps, 0, step{write, seed}, step{leaveRelease5, seed + 1})
	}
	return c
}

// burst returns transactions that meet in some of the objects: all in the same two, all in the first one, or anywhere.
func (r *runner) burst(among []*object) (calls []*call) {
	shape, first := r.IntN(4), r.Perm(len(among))
	for i := range pick(r.Rand, 4, 6, 8, 12) {
		var ops []*op
		for _, k := range burstShape(shape, i, first, r.Perm(len(among))) {
			ops = append(ops, r.anyOp(among[k]))
		}
		r.Shuffle(len(ops), func(i, k int) { ops[i], ops[k] = ops[k], ops[i] })
		for _, p := range ops[1:] {
			p.Cents = 1 + r.IntN(100)
			ops[0].Cents -= p.Cents
		}
		calls = append(calls, r.newCall(ops...))
	}
	return calls
}

// burstShape returns the objects of the nth transaction, given a permutation for the burst and one for the transaction.
func burstShape(shape, nth int, ofBurst, own []int) []int {
	switch shape {
	case 0:
		return own[:min(len(own), 3)]
	case 1:
		return []int{0, 1 + nth%(len(own)-1)}
	}
	return ofBurst[:2]
}

// someCalls returns calls that run at the same time.
func (r *runner) someCalls(among []*object) []*call {
	if r.settings.Bursts && len(among) > 1 {
		return r.burst(among)
	}
	return []*call{r.anyCall(among)}
}

// leaveRelease5 upgrades the nodes during a burst.
func (r *runner) leaveRelease5() {
	r.UpgradeRelease()
	r.shaken = r.now()
	r.write()
	r.Wait(30 * time.Second)
	r.shaken = r.now()
}
