package consensus

// ring is a ring buffer of consecutive entries. New ones are added at the back, and old ones removed at the front,
// without moving the others. The zero value is empty.
type ring struct {
	buffer []Entry // its length is a power of two
	head   int
	count  int
	first  [2]Entry // the first buffer, see inline
}

func (r *ring) at(i int) *Entry { return &r.buffer[(r.head+i)&(len(r.buffer)-1)] }

func (r *ring) push(e Entry) {
	if r.buffer == nil {
		r.buffer = r.first[:]
	} else if r.count == len(r.buffer) {
		buffer := make([]Entry, max(8, 2*len(r.buffer)))
		r.copyTo(buffer, 0)
		r.buffer, r.head, r.first = buffer, 0, [2]Entry{}
	}
	r.count++
	*r.at(r.count - 1) = e
}

// copyTo fills dst with the entries from position i on.
func (r *ring) copyTo(dst []Entry, i int) {
	if r.count == 0 || len(dst) == 0 {
		return
	}
	start := (r.head + i) & (len(r.buffer) - 1)
	n := copy(dst, r.buffer[start:min(len(r.buffer), start+r.count-i)])
	if n < len(dst) && n < r.count-i {
		copy(dst[n:], r.buffer[:r.count-i-n])
	}
}

func (r *ring) dropFront(n int) {
	for range n {
		*r.at(0) = Entry{}
		r.head = (r.head + 1) & (len(r.buffer) - 1)
		r.count--
	}
}

func (r *ring) dropBack(n int) {
	for range n {
		*r.at(r.count - 1) = Entry{}
		r.count--
	}
}

// release frees the buffer of an empty ring.
func (r *ring) release() {
	if r.count == 0 {
		*r = ring{}
	}
}
