package model

import "slices"

// Shrink makes a case that fails smaller, for as long as it fails in the same way. It runs it at most so many times.
func (f *Finding) Shrink(runs int) {
	c := f.Case
	holds := func() bool {
		if runs--; runs < 0 {
			return false
		}
		r := run(f.Target, c, f.Seed)
		same := r.Violation != nil && r.Violation.Kind == f.Violation.Kind
		if same {
			f.Report = r
		}
		return same
	}
	s := shrinker{holds: holds, made: true}
	for s.made && runs > 0 {
		s.made = false
		if c.Compared { // to leave out a wait would make it race
			s.made = try(&s, &c.Compared, false)
		}
		for size := max(1, len(c.Steps)/2); size > 0; size /= 2 {
			for from := len(c.Steps) - size; from >= 0; from = min(from-size, len(c.Steps)-size) {
				if !c.Compared || !orphansWait(c.Steps, from, size) {
					try(&s, &c.Steps, slices.Delete(slices.Clone(c.Steps), from, from+size))
				}
			}
		}
		for _, step := range c.Steps {
			drop(&s, &step.Calls, 0)
			unset(&s, &step.Scans)
			for _, call := range step.Calls {
				s.call(call)
			}
		}
		for i := range c.Types {
			t := &c.Types[i]
			unset(&s, &t.Machine, &t.Hooks, &t.Renames, &t.Alone, &t.LogInRow, &t.Consumers, &t.AddsIndex, &t.ChangesIndex, &t.AddsUnique)
			unset(&s, &t.MaxGroups, &t.MaxKeys, &t.KeepLast)
			unset(&s, &t.KeepFor)
			if unset(&s, &t.RemoveAfter); !slices.ContainsFunc(c.Steps, func(s *Step) bool { return s.Do == add }) {
				unset(&s, &t.Added)
			}
		}
	}
}

// orphansWait reports whether to leave out some steps of a compared case would make it race: they have the wait of an earlier call, or the outage.
func orphansWait(steps []*Step, from, size int) bool {
	return steps[from].Do == wait || slices.ContainsFunc(steps[from:from+size], func(s *Step) bool { return s.Do == outage })
}

type shrinker struct {
	holds func() bool
	made  bool // something was made smaller in this round
}

// try sets a value, and takes that back unless the case still fails.
func try[T any](s *shrinker, at *T, value T) bool {
	was := *at
	if *at = value; !s.holds() {
		*at = was
		return false
	}
	s.made = true
	return true
}

func unset[T comparable](s *shrinker, fields ...*T) {
	var zero T
	for _, f := range fields {
		if *f != zero {
			try(s, f, zero)
		}
	}
}

// drop tries a list without each of its elements, for as long as it has more than least.
func drop[T any](s *shrinker, list *[]T, least int) {
	for i := len(*list) - 1; i >= 0 && len(*list) > least; i-- {
		try(s, list, slices.Delete(slices.Clone(*list), i, i+1))
	}
}

func (s *shrinker) call(c *Call) {
	drop(s, &c.Parts, 1)
	unset(s, &c.Key)
	if unset(s, &c.Fresh, &c.Wrapped); len(c.Parts) == 1 && (c.Parts[0].Script != nil || c.Key == "" && !c.Parts[0].Scrawls) {
		unset(s, &c.Transaction)
	}
	for i := range c.Parts {
		unset(s, &c.Parts[i].Scrawls)
		c.Parts[i].Script.walk(func(script *Script) {
			drop(s, &script.Acts, 0)
			drop(s, &script.Writes, 0)
			unset(s, &script.Fails)
			unset(s, &script.Needs)
			unset(s, &script.Result)
		})
	}
}
