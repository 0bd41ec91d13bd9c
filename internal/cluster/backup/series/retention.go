package series

import (
	"slices"
	"time"
)

// grace is how long files stay beyond the window. Another writer may be about to store a child of one of them: it
// begins a child only within grace/2 after the window, and checks the chain again if storing took more than grace/4.
const grace = time.Hour

// expired returns the files that nobody needs, children before their parents. now is from before the listing began,
// and inUse has the IDs of files that this writer will build on.
func (l *Listing) expired(now time.Time, window time.Duration, inUse []string) (expired []File) {
	cutoff := now.Add(-window - grace)
	needed := make(map[string]bool) // by ID
	for _, id := range inUse {
		needed[id] = true
	}
	// The newest point is among those after the cutoff, or it is the one that covers the window's beginning.
	covered, hasPoint := false, false
	newestBase := int64(0) // the Order of the newest point's base
	made := now
	for _, f := range slices.Backward(l.Files) {
		if !f.End.After(now.Add(grace)) { // otherwise the clock was ahead, and the file is as old as the next one
			made = f.End
		}
		usable := f.IsPoint() && l.Whole(f)
		if usable && !hasPoint {
			chain, _ := l.Chain(f)
			hasPoint, newestBase = true, chain[len(chain)-1].Order
		}
		awaitsPoint := f.Kind == Base && f.Order > newestBase
		switch {
		case made.After(cutoff), awaitsPoint:
			needed[f.ID] = true
		case usable && !covered:
			needed[f.ID], covered = true, true
		}
		if needed[f.ID] {
			needed[f.Parent] = true
		}
	}
	for _, f := range slices.Backward(l.Files) {
		if !needed[f.ID] {
			expired = append(expired, f)
		}
	}
	return expired
}

// A moment is a reading of both clocks.
type moment struct {
	wall time.Time
	mono time.Duration
}

// A clockWatch notices jumps of the wall clock. After one, the times in names do not show how old files are.
type clockWatch struct {
	last   moment
	jumped time.Duration // by the monotonic clock, or 0
}

func (c *clockWatch) observe(now moment) {
	if c.last.mono != 0 && (now.wall.Sub(c.last.wall)-(now.mono-c.last.mono)).Abs() > grace/8 {
		c.jumped = now.mono
	}
	c.last = now
}

// steadyFor reports whether the clock has not jumped for so long.
func (c *clockWatch) steadyFor(d time.Duration) bool {
	return c.jumped == 0 || c.last.mono-c.jumped > d
}
