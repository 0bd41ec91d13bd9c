package main

import "slices"

// briefShare is the part of the seeds that are enough which a bug gets before its own test is tried.
const briefShare = 200

// A step is an attempt with a limit.
type step struct {
	attempt
	seeds uint64 // 0 for as many as are enough
}

// steps returns the attempts in the order in which they run. A rare bug needs hundreds of seeds, and other ones after each change of the
// code, while the test that was written for the bug needs about a second. So that test comes after a few seeds, and all seeds come last.
// With --thorough or --count, a bug gets only the attempts of its level.
func (t *trial) steps(s *settings) (all []step) {
	for _, a := range t.attempt {
		all = append(all, step{a, s.count})
	}
	first := t.attempt[0]
	if s.thorough || s.count != 0 || t.mutant == nil || first.level == levelTest {
		return all
	}
	all = slices.Insert(all, 0, step{attempt: attempt{level: levelTest}})
	if seeds := enough[first.level] / briefShare; seeds > 0 {
		all = slices.Insert(all, 0, step{first, uint64(seeds)})
	}
	return all
}
