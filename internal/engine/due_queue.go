package engine

import (
	"math"
	"slices"
	"time"
)

// never is the due time of something that has nothing to do.
const never = math.MaxInt64

// dueQueue is a heap by due time. The times are inline, and each entry has four children, so that few cache lines are read.
type dueQueue[T queued] []dueEntry[T]

// queued is an item that remembers its position in a dueQueue.
type queued interface{ movedTo(position int) }

type dueEntry[T queued] struct {
	at   int64
	item T
}

// first returns the item that is due first, if it is due by now.
func (q dueQueue[T]) first(now int64) (item T, due bool) {
	if len(q) == 0 || q[0].at > now {
		return item, false
	}
	return q[0].item, true
}

func (q *dueQueue[T]) add(item T, at int64) {
	*q = append(*q, dueEntry[T]{item: item})
	q.move(len(*q)-1, at)
}

func (q *dueQueue[T]) remove(i int) {
	last := len(*q) - 1
	e := (*q)[last]
	(*q)[last] = dueEntry[T]{}
	if *q = (*q)[:last]; i < last {
		(*q)[i] = e
		q.move(i, e.at)
	}
	if cap(*q) > 1024 && last < cap(*q)/4 {
		*q = slices.Clone(*q)
	}
}

// move gives the entry at a position another time.
func (q dueQueue[T]) move(i int, at int64) {
	item := q[i].item
	for {
		next := (i - 1) / 4
		if i == 0 || q[next].at <= at {
			next = 4*i + 1
			for c := next + 1; c < min(4*i+5, len(q)); c++ {
				if q[c].at < q[next].at {
					next = c
				}
			}
			if next >= len(q) || q[next].at >= at {
				break
			}
		}
		q[i] = q[next]
		q[i].item.movedTo(i)
		i = next
	}
	q[i] = dueEntry[T]{at, item}
	item.movedTo(i)
}

// turns spreads work that is due at once over the following ticks.
type turns struct {
	left int   // in this tick
	last int64 // monotonic time of the last turn that was given out
}

// take uses up one turn of this tick. It returns false if none is left.
func (t *turns) take() bool {
	t.left--
	return t.left >= 0
}

// later returns the time of a turn that comes after all others, if one follows the other at an interval.
func (t *turns) later(now int64, interval time.Duration) int64 {
	t.last = max(t.last, now) + int64(max(1, interval))
	return t.last
}
