package tables

import "math"

// A Window leaves out the first rows of a sequence, and ends it after some more. The zero value has all rows.
type Window struct {
	set        bool
	skip, take int
}

// IsSet reports whether the window comes from Skip or Take.
func (w Window) IsSet() bool { return w.set }

// Skip returns the window without its first n rows. n must not be negative.
func (w Window) Skip(n int) Window {
	w = w.Take(math.MaxInt)
	n = min(n, w.take)
	return Window{true, w.skip + n, w.take - n} // the sum stays the same, so it cannot overflow
}

// Take returns the first n rows of the window. n must not be negative.
func (w Window) Take(n int) Window {
	if w.set {
		n = min(n, w.take)
	}
	return Window{true, w.skip, n}
}

func (w Window) empty() bool { return w.set && w.take == 0 }

// of returns how many rows the window has in a sequence of n.
func (w Window) of(n int) int {
	if !w.set {
		return n
	}
	return min(max(n-w.skip, 0), w.take)
}

// after returns the window for what follows the first n rows of the sequence.
func (w Window) after(n int) Window {
	if !w.set {
		return w
	}
	return Window{true, max(w.skip-n, 0), w.take - w.of(n)}
}
