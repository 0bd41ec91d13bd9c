package past

import (
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
)

// rollBack deploys a conversion on all nodes, lets it write, and takes it back. No node can serve the objects then, until a rewind repairs them.
func (r *runner) rollBack() {
	r.endCanaries()
	old, added := r.base, pick(r.Rand, forms...)
	if old.has(added) {
		return
	}
	r.adopt()
	o := r.anyObject()
	alarm := r.newOp(o, change{})
	alarm.Timer, alarm.At = r.newOp(o, change{Rings: true}).ID, r.now()+int64(pick(r.Rand, 10*time.Second, 40*time.Second))
	r.call(r.newCall(alarm))
	r.catchUp()
	r.Wait(2 * r.skew())
	to := r.now()
	r.Wait(2 * r.skew())

	r.base.Forms |= added
	r.roll(r.base, r.Perm(Nodes)...)
	r.call(r.newCall(r.newOp(o, change{})))
	if r.write(); r.chance(30) {
		r.end(r.anyObject())
	}
	r.catchUp()
	r.check()
	converted := r.now()

	r.base, r.stranded, r.unadopted = old, added, true
	r.roll(old, r.Perm(Nodes)...)
	r.Wait(pick(r.Rand, 0, 0, 15*time.Second))
	w := r.prepare(o, to)
	for _, at := range []int64{converted, r.anyTime()} {
		r.Operate(r.reads(at)...)
	}
	r.perform(w)
	r.times = append(r.times, converted)
	if r.chance(80) { // no command may be needed to set them going
		r.awaitTimers(o)
	}
	switch {
	case !r.GoesOn() || r.base.has(added):
	case r.chance(60):
		r.tryAgain(added, converted)
	case r.chance(50):
		r.leaveOneBehind(added, converted)
	}
}

// leaveOneBehind deploys the conversion again, and the last node late. That node can read the present, but not the converted data of the past.
func (r *runner) leaveOneBehind(added form, converted int64) {
	r.adopt()
	nodes := r.Perm(Nodes)
	r.base.Forms |= added
	r.canaries = nodes[:1]
	r.roll(r.base, nodes[1:]...)
	r.leadByCanaries(90)
	if r.Operate(r.reads(converted)...); r.chance(50) {
		r.perform(r.prepare(r.anyObject(), converted))
	}
	r.endCanaries()
	r.unadopted = true
	r.Counts["nodes that are deployed late"]++
}

// tryAgain gives a canary the conversion that was rolled back. Neither its commands nor its rewind to the converted data may strand an object again.
func (r *runner) tryAgain(added form, converted int64) {
	b := r.base
	b.Forms |= added
	r.startCanary(b, 90)
	if r.chance(50) {
		r.write()
	} else {
		r.perform(r.prepare(r.anyObject(), converted))
	}
	r.endCanaries()
	r.Counts["canaries after a rollback"]++
}

// rescue ends what rollBack has begun. If the rewind has failed, only the newer build can serve the objects.
func (r *runner) rescue(done view.Rewind) {
	added := r.stranded
	if added == 0 {
		return
	}
	if done.Failure == "" {
		r.Counts["rewinds that repair a rollback"]++
	} else {
		r.base.Forms |= added
		r.roll(r.base, r.Perm(Nodes)...)
	}
	r.stranded = 0
}
