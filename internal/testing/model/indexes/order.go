package indexes

import (
	"cmp"
	"fmt"
	"slices"
)

// An event must have happened at one moment of a span.
type event struct {
	from, to int64
	kind     string // of the violation if it cannot
	what     string

	holds  func(*world) bool // for an event that changes nothing
	change func(*world) bool // for any other; false if it is not possible in that world
}

// maxDeadEnds limits a search.
const maxDeadEnds = 100_000

// An ordering searches for an order of all events, in the manner of Wing and Gong. An event that changes nothing can be placed as soon as it holds, so only
// changes need a choice. A general checker would try all subsets of the dozens of events that one page gives.
type ordering struct {
	events   []*event
	done     []byte
	deadEnds map[deadEnd]bool

	// The search has come no further than this event.
	stuck *event
	world world
}

type deadEnd struct {
	done  string
	world world
}

// order returns the event that no order explains, and the world in which the search has met it. decided is false if there are too many orders.
func order(events []*event) (stuck *event, in world, decided bool) {
	slices.SortStableFunc(events, func(a, b *event) int { return cmp.Compare(a.from, b.from) })
	o := &ordering{events: events, done: make([]byte, len(events)), deadEnds: make(map[deadEnd]bool)}
	if o.extend(world{}) {
		return nil, world{}, true
	}
	return o.stuck, o.world, len(o.deadEnds) < maxDeadEnds
}

// next returns the events that may come next, and the one of them that must have happened first.
func (o *ordering) next() (candidates []int, urgent *event) {
	for i, e := range o.events {
		if urgent != nil && e.from > urgent.to {
			break
		}
		if o.done[i] == 0 {
			if candidates = append(candidates, i); urgent == nil || e.to < urgent.to {
				urgent = e
			}
		}
	}
	return candidates, urgent
}

func (o *ordering) extend(w world) bool {
	var placed []int
	defer func() {
		for _, i := range placed {
			o.done[i] = 0
		}
	}()
	var candidates []int
	var urgent *event
	for before := -1; before != len(placed); {
		before = len(placed)
		candidates, urgent = o.next()
		for _, i := range candidates {
			if e := o.events[i]; e.holds != nil && e.holds(&w) {
				o.done[i], placed = 1, append(placed, i)
			}
		}
	}
	if urgent == nil {
		return true
	}
	here := deadEnd{string(o.done), w}
	if o.deadEnds[here] || len(o.deadEnds) >= maxDeadEnds {
		return false
	}
	if o.stuck == nil || urgent.to > o.stuck.to {
		o.stuck, o.world = urgent, w
	}
	slices.SortStableFunc(candidates, func(a, b int) int { return cmp.Compare(o.events[a].to, o.events[b].to) })
	for _, i := range candidates {
		if next := w; o.events[i].change != nil && o.events[i].change(&next) {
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

func (w world) String() (text string) {
	for object, v := range w {
		text += fmt.Sprintf("\n      %s has %v", objectNames[object], v)
	}
	return text
}
