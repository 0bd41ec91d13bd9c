package engine

import (
	"math"
	"slices"
	"time"
)

// never is the due time of something that has nothing to do.
const never = math.MaxInt64

// dueQueue is a heap by due time. The times are inline, and each entry has four children, so that few cache lines are read. The items are not
// touched: each would be a cache miss. The zero value is empty.
type dueQueue[T any] struct {
	heap  []dueEntry
	slots []dueSlot[T] // by ticket
	free  []uint32     // tickets
}

// A dueTicket stands for an item from add until remove.
type dueTicket uint32

type dueEntry struct {
	at     int64
	ticket dueTicket
}

type dueSlot[T any] struct {
	item     T
	position int32 // in the heap
}

func (q *dueQueue[T]) len() int { return len(q.heap) }

// item returns the item at a position below len.
func (q *dueQueue[T]) item(position int) T { return q.slots[q.heap[position].ticket].item }

// first returns the item that is due first, if it is due by now.
func (q *dueQueue[T]) first(now int64) (item T, due bool) {
	if len(q.heap) == 0 || q.heap[0].at > now {
		return item, false
	}
	return q.item(0), true
}

func (q *dueQueue[T]) add(item T, at int64) dueTicket {
	n, reused := pop(&q.free)
	if !reused {
		n, q.slots = uint32(len(q.slots)), append(q.slots, dueSlot[T]{})
	}
	q.slots[n] = dueSlot[T]{item, int32(len(q.heap))}
	q.heap = append(q.heap, dueEntry{})
	q.move(dueTicket(n), at)
	return dueTicket(n)
}

func (q *dueQueue[T]) remove(t dueTicket) {
	last, position := len(q.heap)-1, q.slots[t].position
	e := q.heap[last]
	q.heap, q.slots[t], q.free = q.heap[:last], dueSlot[T]{}, append(q.free, uint32(t))
	if e.ticket != t {
		q.slots[e.ticket].position = position
		q.move(e.ticket, e.at)
	}
	if last == 0 {
		*q = dueQueue[T]{}
	} else if cap(q.heap) > 1024 && last < cap(q.heap)/4 {
		q.heap = slices.Clone(q.heap)
	}
}

// move gives an item another time.
func (q *dueQueue[T]) move(t dueTicket, at int64) {
	heap, i := q.heap, int(q.slots[t].position)
	for {
		next := (i - 1) / 4
		if i == 0 || heap[next].at <= at {
			next = 4*i + 1
			for c := next + 1; c < min(4*i+5, len(heap)); c++ {
				if heap[c].at < heap[next].at {
					next = c
				}
			}
			if next >= len(heap) || heap[next].at >= at {
				break
			}
		}
		heap[i] = heap[next]
		q.slots[heap[i].ticket].position = int32(i)
		i = next
	}
	heap[i], q.slots[t].position = dueEntry{at, t}, int32(i)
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
