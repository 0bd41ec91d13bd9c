package model

import (
	"slices"

	"github.com/raftfleet/raftfleet/internal/testing/model/driver"
)

// reduce offers the ways to make a case smaller.
func reduce(s *driver.Shrinker, c *Case) {
	driver.Unset(s, &c.Compared) // to leave out a wait would make it race
	driver.Unset(s, &c.Release5)
	driver.Cut(s, &c.Steps, func(part []*Step) bool { return c.Compared && orphansWait(part) })
	for _, step := range c.Steps {
		driver.Cut(s, &step.Calls, nil)
		driver.Unset(s, &step.Scans)
		for _, call := range step.Calls {
			reduceCall(s, call)
		}
	}
	for i := range c.Types {
		t := &c.Types[i]
		driver.Unset(s, &t.Machine, &t.Hooks, &t.Renames, &t.Alone, &t.LogInRow, &t.Consumers, &t.AddsIndex, &t.ChangesIndex, &t.AddsUnique)
		driver.Unset(s, &t.MaxGroups, &t.MaxKeys, &t.KeepLast)
		driver.Unset(s, &t.KeepFor)
		driver.Unset(s, &t.RemoveAfter)
		if !slices.ContainsFunc(c.Steps, func(s *Step) bool { return s.Do == add }) {
			driver.Unset(s, &t.Added)
		}
		if !c.hasCreators() {
			driver.Unset(s, &t.Explicit)
		}
	}
}

// orphansWait reports whether to leave out some steps of a compared case would make it race: they have the wait of an earlier call, or the outage.
func orphansWait(steps []*Step) bool {
	return steps[0].Do == wait || slices.ContainsFunc(steps, func(s *Step) bool { return s.Do == outage })
}

func reduceCall(s *driver.Shrinker, c *Call) {
	driver.Cut(s, &c.Parts, func(parts []Part) bool { return len(parts) == len(c.Parts) })
	driver.Unset(s, &c.Key)
	driver.Unset(s, &c.Fresh, &c.Wrapped)
	if f := c.Function; f != nil {
		driver.Cut(s, &f.Breaks, nil)
		driver.Unset(s, &f.Fails)
		driver.Unset(s, &f.For)
		for _, intruder := range c.withIntruders()[1:] {
			reduceCall(s, intruder)
		}
	} else if len(c.Parts) == 1 && (c.Parts[0].Script != nil || c.Key == "" && !c.Parts[0].Scrawls) {
		driver.Unset(s, &c.Transaction)
	}
	for i := range c.Parts {
		driver.Unset(s, &c.Parts[i].Scrawls)
		driver.Unset(s, &c.Parts[i].If)
		c.Parts[i].Script.walk(func(script *Script) {
			driver.Cut(s, &script.Acts, nil)
			driver.Cut(s, &script.Writes, nil)
			driver.Unset(s, &script.Fails)
			driver.Unset(s, &script.Needs)
			driver.Unset(s, &script.Result)
			driver.Unset(s, &script.Stamps)
			driver.Unset(s, &script.Creator)
			for k := range script.Acts {
				if script.Acts[k].Verb == do {
					driver.Unset(s, &script.Acts[k].Then)
				}
			}
		})
	}
}
