package past

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/view"
)

// vacate frees the name of an object, and returns a time at which the name was free and all objects could be read.
func (r *runner) vacate(o *object) int64 {
	r.rest(r.objects...)
	if !o.last().blank() {
		r.remove(o)
	}
	r.Wait(time.Second + 4*r.skew())
	at := r.now() - int64(r.skew())
	r.times = append(r.times, at)
	r.Wait(time.Second)
	return at
}

// addEmpty adds an object that gets no command until it has been unloaded. It must not keep its type from being rewound to before that.
func (r *runner) addEmpty(o *object) {
	before := r.vacate(o)
	r.insist("add "+o.name, func(ctx context.Context, n Node) error {
		if err := n.AddConsensusGroup(ctx, o.name, Nodes, r.programs[0].Type); !errors.Is(err, fleet.ErrGroupExists) {
			return err
		}
		return nil
	})
	r.Wait(pick(r.Rand, 0, 25*time.Second))
	r.Counts["objects that are added empty"]++
	if r.chance(70) {
		r.call(r.newCall(r.newOp(o, change{})))
		r.catchUp()
	}
	r.Operate(r.reads(before)...)
	r.perform(r.prepare(o, before))
}

// payNewborn rewinds all objects while a transaction of one of them creates another.
func (r *runner) payNewborn(o *object) {
	payers := slices.DeleteFunc(slices.Clone(r.objects), func(other *object) bool { return other == o || other.last().blank() })
	if len(payers) == 0 {
		return
	}
	w := r.prepareFor(view.RewindOptions{Type: typeName}, r.vacate(o))
	cents := 1 + r.IntN(100)
	w.beside = []*op{r.newOp(pick(r.Rand, payers...), change{Cents: -cents}), r.newOp(o, change{Cents: cents})}
	r.Counts["objects that are created beside a rewind"]++
	r.perform(w)
}

// shorten runs one node for a while with a build that asks for less history. The other nodes ask for as much as before, so nothing may be lost.
func (r *runner) shorten() {
	node := r.IntN(Nodes)
	was := r.programs[node].build
	less := was
	less.Forgets, less.Asks = false, pick(r.Rand, aSecond, noHistory, aByte)
	r.roll(less, node)
	for _, o := range r.objects {
		r.Lead(o.name, pick(r.Rand, node, r.IntN(Nodes)))
	}
	r.write()
	r.Wait(2 * time.Second)
	r.write()
	r.Operate(r.reads(r.oldTime())...)
	r.roll(was, node)
	r.Counts["canaries that ask for less history"]++
}
