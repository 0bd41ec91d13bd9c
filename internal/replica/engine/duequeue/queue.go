// Package duequeue orders very many items by the time at which they are due. It is pure, and not safe for concurrent use.
package duequeue

import (
	"math"
	"slices"
)

// Never is the due time of something that has nothing to do.
const Never = math.MaxInt64

// Queue is a heap by due time. The times are inline, and each entry has four children, so that few cache lines are read. The items are not
// touched: each would be a cache miss. The zero value is empty.
//
// It has functions in place of methods, which every package that can reach a Queue would compile again.
type Queue[T any] struct {
	heap  []entry
	slots []slot[T] // by ticket
	free  []uint32  // tickets
}

// A Ticket stands for an item from Add until Remove.
type Ticket uint32

type entry struct {
	at     int64
	ticket Ticket
}

type slot[T any] struct {
	item     T
	position int32 // in the heap
}

// Len returns the number of items.
func Len[T any](q *Queue[T]) int { return len(q.heap) }

// Item returns the item at a position below Len.
func Item[T any](q *Queue[T], position int) T { return q.slots[q.heap[position].ticket].item }

// First returns the item that is due first, if it is due by now.
func First[T any](q *Queue[T], now int64) (item T, due bool) {
	if len(q.heap) == 0 || q.heap[0].at > now {
		return item, false
	}
	return Item(q, 0), true
}

// Add adds an item that is due at a time.
func Add[T any](q *Queue[T], item T, at int64) Ticket {
	n := uint32(len(q.slots))
	if last := len(q.free) - 1; last >= 0 {
		n, q.free = q.free[last], q.free[:last]
	} else {
		q.slots = append(withRoom(q.slots), slot[T]{})
	}
	q.slots[n] = slot[T]{item, int32(len(q.heap))}
	q.heap = append(withRoom(q.heap), entry{})
	Move(q, Ticket(n), at)
	return Ticket(n)
}

// Remove removes an item.
func Remove[T any](q *Queue[T], t Ticket) {
	last, position := len(q.heap)-1, q.slots[t].position
	e := q.heap[last]
	q.heap, q.slots[t], q.free = q.heap[:last], slot[T]{}, append(q.free, uint32(t))
	if e.ticket != t {
		q.slots[e.ticket].position = position
		Move(q, e.ticket, e.at)
	}
	if last == 0 {
		*q = Queue[T]{}
	} else if cap(q.heap) > 1024 && last < cap(q.heap)/4 {
		q.heap = slices.Clone(q.heap)
	}
}

// Move gives an item another time.
func Move[T any](q *Queue[T], t Ticket, at int64) {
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
	heap[i], q.slots[t].position = entry{at, t}, int32(i)
}

// withRoom doubles the room of a full slice. In its small steps, append would copy a long one five times over.
func withRoom[T any](s []T) []T {
	if len(s) < cap(s) {
		return s
	}
	return append(make([]T, 0, 2*len(s)+1), s...)
}

// Holds reports whether a ticket with a time is at a position, and in order there.
func Holds[T any](q *Queue[T], position int, t Ticket, at int64) bool {
	return q.heap[position] == entry{at, t} && int(q.slots[t].position) == position && at >= q.heap[(position-1)/4].at
}
