package driver

import "slices"

// Shrink makes a case that fails smaller, for as long as it fails in the same way. It runs it at most so many times.
func (f *Finding) Shrink(runs int) {
	s := &Shrinker{finding: f, runs: runs, shrunk: f.Violation != nil}
	for s.shrunk && s.runs > 0 {
		s.shrunk = false
		f.reduce(s)
	}
}

// A Shrinker changes a case in place, and keeps the changes with which it still fails.
type Shrinker struct {
	finding *Finding
	runs    int  // that are left
	shrunk  bool // something was made smaller in this round
}

// set sets a part of the case to a smaller value, and takes that back unless the case still fails in the same way.
func set[T any](s *Shrinker, at *T, value T) {
	if s.runs == 0 {
		return
	}
	s.runs--
	was := *at
	*at = value
	if r := s.finding.run(); r.Violation != nil && r.Violation.Kind == s.finding.Violation.Kind {
		s.finding.Result, s.shrunk = r, true
	} else {
		*at = was
	}
}

// Unset tries the zero value for each field.
func Unset[T comparable](s *Shrinker, fields ...*T) {
	var zero T
	for _, f := range fields {
		if *f != zero {
			set(s, f, zero)
		}
	}
}

// Cut tries a list without its halves, then its quarters, and so on. It skips the parts for which needed, if not nil, returns true.
func Cut[T any](s *Shrinker, list *[]T, needed func(part []T) bool) {
	for size := max(1, len(*list)/2); size > 0; size /= 2 {
		for from := len(*list) - size; from >= 0; from = min(from-size, len(*list)-size) {
			if needed == nil || !needed((*list)[from:from+size]) {
				set(s, list, slices.Delete(slices.Clone(*list), from, from+size))
			}
		}
	}
}
