package operator

import "slices"

// A cut says for each object how many of its calls came before a command took effect. Several numbers may fit what was seen.
type cut map[string][]int

// findCut fails unless each selected object is what want returns for some split of its calls.
func (r *run) findCut(what string, got world, s selection, all calls, want func(name string, earlier, later []change) object) cut {
	found := make(cut)
	for _, name := range keysOf(got, r.now) {
		if !s.has(name) {
			continue
		}
		changes := all.of(name)
		for n := range len(changes) + 1 {
			if got[name].equal(want(name, changes[:n], changes[n:])) {
				found[name] = append(found[name], n)
			}
		}
		if found[name] == nil {
			r.t.Fatalf("in %s, %s %s, or that with another split of its %d calls", what, name, got[name].difference(want(name, changes, nil)), len(changes))
		}
	}
	return found
}

// findMoment is findCut for a view of the data that was taken while the calls ran.
func (r *run) findMoment(what string, got world, s selection, all calls) cut {
	return r.findCut(what, got, s, all, func(name string, earlier, _ []change) object { return r.now[name].after(earlier...) })
}

// atomic fails if a transaction is before the cut in one of its objects, and after it in the other.
func (r *run) atomic(what string, found cut, all calls) {
	var split bool
	for i, c := range all {
		var before, after bool
		for name := range c.changes {
			if fits, position := found[name], len(all[:i].of(name)); fits != nil {
				before, after = before || position < slices.Min(fits), after || position >= slices.Max(fits)
				split = split || position > 0 && slices.Equal(fits, []int{position})
			}
		}
		if before && after {
			r.t.Fatalf("%s has only one half of the transaction %v", what, c)
		}
	}
	if split {
		r.tally[what+" fell between two calls of an object"]++
	}
}
