package rows

import (
	"container/heap"
	"io"
)

// patchBuffer is about the memory that a Merge needs for each patch.
const patchBuffer = 4 << 10

// A Merge applies patches to a snapshot as both are read. Its result is what Write would write for these rows.
type Merge struct {
	waiting []*sortedStream // not read yet
	streams byPosition
	out     framer
	total   Size
	value   []byte

	last     position // of the last change
	shownAge int      // older streams are hidden by a drop of last.space
	oldest   int
}

// NewMerge takes a snapshot that has only one version, and patches, the newest first. It reads none of them beyond its
// frames. A stream that is out of order, or has an earlier version, gives ErrMalformed.
func NewMerge(to io.Writer, snapshot io.Reader, patches []io.Reader) *Merge {
	m := &Merge{out: framer{w: to}, shownAge: len(patches), oldest: len(patches)}
	for age, patch := range patches {
		m.waiting = append(m.waiting, newSortedStream(patch, age, patchBuffer))
	}
	m.waiting = append(m.waiting, newSortedStream(snapshot, len(patches), frameBytes))
	return m
}

// Step handles one change. It returns io.EOF when it has written the end. Do not call it again after any error.
func (m *Merge) Step() error {
	for _, s := range m.waiting {
		if err := s.next(); err == nil {
			heap.Push(&m.streams, s)
		} else if err != io.EOF {
			return err
		}
	}
	m.waiting = nil
	if len(m.streams) == 0 {
		m.out.flush()
		m.out.word(frameEnd)
		if m.out.err != nil {
			return m.out.err
		}
		return io.EOF
	}
	if err := m.take(m.streams[0]); err != nil {
		return err
	}
	switch err := m.streams[0].next(); err {
	case nil:
		heap.Fix(&m.streams, 0)
	case io.EOF:
		heap.Pop(&m.streams)
	default:
		return err
	}
	return m.out.err
}

func (m *Merge) take(s *sortedStream) (err error) {
	if s.space != m.last.space {
		m.out.flush()
		m.shownAge = m.oldest
	}
	replaced := s.compare(&m.last) == 0
	m.last.set(&s.position)
	if s.op == opDrop {
		m.shownAge = min(m.shownAge, s.age)
	}
	if s.op != opPut || replaced || s.age > m.shownAge {
		return nil
	}
	if m.value, err = s.value(m.value); err == nil {
		m.total = m.total.With(s.space, s.key, m.value)
		m.out.set(s.space, s.key, m.value)
	}
	return err
}

// Total sums up the rows that were written.
func (m *Merge) Total() Size { return m.total }

// byPosition is a heap. Of two streams at the same position, the newer one comes first.
type byPosition []*sortedStream

func (h byPosition) Len() int      { return len(h) }
func (h byPosition) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h *byPosition) Push(s any)   { *h = append(*h, s.(*sortedStream)) }

func (h byPosition) Less(i, j int) bool {
	order := h[i].compare(&h[j].position)
	return order < 0 || (order == 0 && h[i].age < h[j].age)
}

func (h *byPosition) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}
