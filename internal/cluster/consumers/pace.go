package consumers

import "time"

// An object stays in memory until the consumer has taken its batch. So a visit must not outrun the consumer's
// destination, and it does not know in advance how large the objects are. It starts with small steps, and doubles them
// while all goes well.

const (
	// fewObjects is the size of the first step, and of each step while some node is short of memory. The visit goes on
	// even then, because the shortage may have another cause and never end.
	fewObjects = 16
	// mostBatches is how many pending batches of the consumer on one node stop the visit. While memory is short,
	// fewObjects of them are enough.
	mostBatches = 1000
	// crowdedStep is the least time that a step takes while memory is short, so that its objects can be unloaded.
	crowdedStep = 500 * time.Millisecond
)

// A pace decides how many objects each step of a walk visits. The zero value is that of a new walk.
type pace struct {
	objects int // of the last step
	crowded bool
}

// next returns the size of the next step, which is 0 if the visit must wait. The arguments are from Visitor.Backlog.
func (p *pace) next(batches int, crowded bool) int {
	switch p.crowded = crowded; {
	case batches >= mostBatches, crowded && batches >= fewObjects:
		p.objects = 0
	case crowded:
		p.objects = fewObjects
	default:
		p.objects = min(max(2*p.objects, fewObjects), stepObjects)
	}
	return p.objects
}

// leastTime returns how long the last step must take.
func (p *pace) leastTime() time.Duration {
	if p.crowded {
		return crowdedStep
	}
	return 0
}
