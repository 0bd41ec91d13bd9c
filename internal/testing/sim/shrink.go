package sim

import "context"

// Shrink makes a failing plan smaller for as long as it violates the same invariant: with
// fewer nodes, groups and clients, without one kind of fault after another, and ending
// earlier. It runs at most tries plans, none after ctx has ended, and returns the smallest that failed, with its
// result.
func Shrink(ctx context.Context, p Plan, tries int) (Plan, Result) {
	best := p
	result := Run(p)
	if result.Violation == nil {
		return p, result
	}
	failed := result.Violation.Invariant
	try := func(q Plan) bool {
		if ctx.Err() != nil {
			tries = 0
		}
		if tries == 0 {
			return false
		}
		tries--
		r := Run(q)
		if r.Violation == nil || r.Violation.Invariant != failed {
			return false
		}
		best, result = q, r
		best.Steps = min(best.Steps, r.Violation.Step)
		return true
	}
	// What happens after the violation is of no interest, and takes time.
	best.Steps = result.Violation.Step
	for again := true; again && tries > 0; {
		again = false
		for i := 0; i < len(smaller(best)); {
			if try(smaller(best)[i]) {
				again = true
			} else {
				i++
			}
		}
		// A run that fails while it recovers may need less of a beginning.
		q := best
		q.Steps = min(result.Violation.Step, result.Steps) / 2
		for q.Steps > 100 && tries > 0 {
			if try(q) {
				again = true
				q = best
				q.Steps = best.Steps / 2
				continue
			}
			more := (min(best.Steps, result.Steps) - q.Steps) * 3 / 4
			if more < 50 {
				break
			}
			q.Steps += more
		}
	}
	return best, result
}

// smaller lists the plans that lack one thing of a plan, each as it is drawn without that
// thing. What saves the most time comes first.
func smaller(p Plan) (less []Plan) {
	without := func(most Size, faults Faults) {
		q := NewPlan(p.Level, p.Seed, p.Faults&^faults, p.Broken)
		q.Limit(p.Size)
		q.Limit(most)
		q.Steps, q.Log = p.Steps, p.Log
		if q.Size != p.Size || q.Faults != p.Faults {
			less = append(less, q)
		}
	}
	size := p.Size
	without(Size{Nodes: 3, Groups: 1, Clients: 1}, 0)
	without(Size{Groups: 1}, 0)
	without(Size{Groups: size.Groups / 2}, 0)
	without(Size{Clients: 1}, 0)
	without(Size{Nodes: 3}, 0)
	without(Size{Nodes: size.Nodes - 1}, 0)
	without(Size{Groups: size.Groups - 1}, 0)
	without(Size{Clients: size.Clients - 1}, 0)
	p.Faults.each(func(f Faults) { without(Size{}, f) })
	return less
}
