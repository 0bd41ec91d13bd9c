// Package serial searches for a serial order of concurrent events that agrees with their order in real time.
package serial

import (
	"cmp"
	"math"
	"slices"
)

// An Event must have happened at one moment of a span. W is the state of the world.
type Event[W comparable] struct {
	From, To int64
	Kind     string // of the violation if it cannot
	What     string

	Holds  func(*W) bool // for an event that changes nothing
	Change func(*W) bool // for any other; false if it is not possible in that world
}

// Never is the end of an event whose outcome is unknown. Such an event may happen at any later time, or not at all.
const Never = math.MaxInt64

// maxDeadEnds limits a search.
const maxDeadEnds = 100_000

// An ordering searches for an order of all events, in the manner of Wing and Gong. An event that changes nothing can be placed as soon as it holds, so only
// changes need a choice. A general checker would try all subsets of the dozens of events that one page gives.
type ordering[W comparable] struct {
	events   []*Event[W]
	done     []byte
	deadEnds map[deadEnd[W]]bool

	// The search has come no further than this event.
	stuck *Event[W]
	world W
}

type deadEnd[W comparable] struct {
	done  string
	world W
}

// Order starts from the zero W. It returns the event that no order explains, and the world in which the search has met
// it. decided is false if there are too many orders.
func Order[W comparable](events []*Event[W]) (stuck *Event[W], in W, decided bool) {
	slices.SortStableFunc(events, func(a, b *Event[W]) int { return cmp.Compare(a.From, b.From) })
	o := &ordering[W]{events: events, done: make([]byte, len(events)), deadEnds: make(map[deadEnd[W]]bool)}
	if o.extend(in) {
		return nil, in, true
	}
	return o.stuck, o.world, len(o.deadEnds) < maxDeadEnds
}

// next returns the events that may come next, and the one of them that must have happened first.
func (o *ordering[W]) next() (candidates []int, urgent *Event[W]) {
	for i, e := range o.events {
		if urgent != nil && e.From > urgent.To {
			break
		}
		if o.done[i] == 0 {
			if candidates = append(candidates, i); urgent == nil || e.To < urgent.To {
				urgent = e
			}
		}
	}
	return candidates, urgent
}

func (o *ordering[W]) extend(w W) bool {
	var placed []int
	defer func() {
		for _, i := range placed {
			o.done[i] = 0
		}
	}()
	var candidates []int
	var urgent *Event[W]
	for before := -1; before != len(placed); {
		before = len(placed)
		candidates, urgent = o.next()
		for _, i := range candidates {
			if e := o.events[i]; e.Holds != nil && e.Holds(&w) {
				o.done[i], placed = 1, append(placed, i)
			}
		}
	}
	if urgent == nil || urgent.To == Never {
		return true
	}
	here := deadEnd[W]{string(o.done), w}
	if o.deadEnds[here] || len(o.deadEnds) >= maxDeadEnds {
		return false
	}
	if o.stuck == nil || urgent.To > o.stuck.To {
		o.stuck, o.world = urgent, w
	}
	slices.SortStableFunc(candidates, func(a, b int) int { return cmp.Compare(o.events[a].To, o.events[b].To) })
	for _, i := range candidates {
		if next := w; o.events[i].Change != nil && o.events[i].Change(&next) {
			o.done[i] = 1
			found := o.extend(next)
			if o.done[i] = 0; found {
				return true
			}
		}
	}
	o.deadEnds[here] = true
	return false
}
