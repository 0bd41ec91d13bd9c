package deploys

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/model/rig"
)

// faultTime is how long a fault may make calls fail.
const faultTime = 40 * time.Second

// addFaults inserts up to six faults into a wide case.
func (c *Case) addFaults(seed uint64) {
	if !rig.Wide(seed) {
		return
	}
	r := rand.New(rand.NewPCG(seed, 0x6661756c7473))
	for range r.IntN(7) {
		c.steps = slices.Insert(c.steps, r.IntN(len(c.steps)), step{Do: fault, Seed: r.Uint64()})
	}
}

func (r *runner) awaitCalm() {
	if left := r.calmFrom.Sub(r.Now()); left > 0 {
		r.Wait(left)
	}
}

// send makes a call. The specification must know the outcome of each command. So a command that may meet a fault has an
// idempotency key, and is repeated after the fault if its outcome is unknown.
func (r *runner) send(o *object, c call, query bool) (a answer, err error) {
	operation, shaken := r.programs[0].command, r.Now().Before(r.calmFrom)
	var options []group.CallOption
	if query {
		operation = r.programs[0].query
	} else if shaken {
		options = append(options, group.WithKey(fmt.Sprint("call", r.Calls)))
	}
	job := func(ctx context.Context, n rig.Node) (err error) {
		a, err = operation.Call(ctx, n.Node, o.name, c, options...)
		return err
	}
	err = r.Try(job)
	if err != nil && shaken && (group.OutcomeOf(err) == group.Unknown || r.mustServe(o, err)) {
		r.note("  %s, after a fault: %v", o.name, err)
		r.Allow(afterFault)
		r.awaitCalm()
		// A retry that is refused says nothing about the first attempt.
		again := r.Try(job)
		if again == nil || query || group.OutcomeOf(err) != group.Unknown || group.OutcomeOf(again) == group.Final {
			err = again
		}
	}
	return a, err
}
