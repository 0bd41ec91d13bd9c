package operator

import "time"

// deploy rolls out the next version, which has a migration.
func (r *run) deploy() bool {
	if r.version == 3 {
		return false
	}
	next := r.newBuild(r.version+1, window)
	repeated := r.tally[callRepeated.Reason]
	others := r.perhapsRacing(0, nil, func() {
		r.tell("version %d is deployed", r.version+1)
		for i := range r.nodes {
			r.redeploy(i, next)
		}
	})
	r.edited(r.now.after(others).migrated(r.version, r.version+1))
	r.version, r.build = r.version+1, next
	if r.indexed() { // a migration has the indexes built again
		r.tally[callAwaitedIndex.Reason] += r.tally[callRepeated.Reason] - repeated
		r.tally[callRepeated.Reason] = repeated
		r.awaitIndexes()
	}
	return true
}

// canary tries a build with a shorter history on one node, and rolls it back. No history may be lost.
func (r *run) canary() bool {
	if len(r.nodes) == 1 {
		return false
	}
	i, keep := r.rand.IntN(len(r.nodes)), oneOf(r, 0, time.Second)
	r.tell("node %d runs a canary with KeepHistory(%v)", i, keep)
	r.redeploy(i, r.newBuild(r.version, keep))
	for range 2 {
		r.traffic()
		r.endStep()
		time.Sleep(2 * time.Second)
	}
	r.tell("the canary is rolled back")
	r.redeploy(i, r.build)
	return true
}
