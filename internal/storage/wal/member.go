package wal

import (
	"cmp"
	"math"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
)

// extent is the place of consecutive entries of one member: the items of segment between off
// and off+size. Records of other members may lie between them.
type extent struct {
	first   uint64
	segment *segment
	off     uint32
	size    uint32
	count   uint32
	own     uint32 // bytes of this member's records, including entries that were removed since
}

func (e *extent) end() uint64 { return e.first + uint64(e.count) } // index after the last

// mergeBytes is the largest size of merged extents. Larger extents need less memory for the index,
// but more must be read to get one entry.
const mergeBytes = 32 << 10

// A log with fewer than fewExtents merges them only up to nearBytes, or if a quarter of the result is its own.
// Such a log is read whenever its member is loaded, and its index is small anyway.
const (
	fewExtents = 8
	nearBytes  = 2 << 10
)

// memberLog is the index of one member's log.
//
// The fields protected by mu describe what is durable. The fields that begin with next belong
// to the writer. They describe what will be durable when all admitted batches are written.
type memberLog struct {
	member Member

	mu             sync.Mutex
	state          State
	base, baseTerm uint64
	last           uint64
	extents        []extent // by index, without gaps once recovery is over
	stateSegment   uint32   // where the newest state was written, 0 never
	baseSegment    uint32   // where the newest base was written, 0 never
	cuts           uint32   // changes other than growth: a copied entry may be out of date
	metas          uint32   // changes of state or base: a copied one may be out of date

	nextBase, nextLast  uint64
	nextCuts, nextMetas uint32
	nextExists          bool

	exists bool
	open   bool         // the last extent ends with the newest record, so it may grow
	recent bool         // it was used since its shard last made room. The shard's lock protects this
	uses   atomic.Int32 // see table.use
}

// place is where a record was written.
type place struct {
	segment *segment
	off     uint32
	size    uint32
}

// apply updates the index with one durable record. During recovery, earlier records may be
// missing because their segments were freed. Copies of these records follow and close the gaps.
func (ml *memberLog) apply(r *queued, at place) {
	ml.mu.Lock()
	defer ml.mu.Unlock()
	switch r.kind {
	case kindAppend:
		ml.exists = true
		if r.hasState {
			ml.setState(r.state, at)
		}
		if r.count > 0 {
			ml.append(r.first, r.count, at)
		}
	case kindReset:
		ml.dropAll()
		ml.exists = true
		ml.setState(r.state, at)
		ml.base, ml.baseTerm, ml.last = r.base, r.baseTerm, r.base
		ml.baseSegment = uint32(at.segment.number)
	case kindCompact:
		ml.exists = true
		if r.base > ml.base {
			ml.compact(r.base, r.baseTerm)
			ml.baseSegment = uint32(at.segment.number)
			ml.metas++
		}
	case kindDelete:
		ml.dropAll()
		ml.exists = false
		ml.state = State{}
		ml.base, ml.baseTerm, ml.last = 0, 0, 0
		ml.stateSegment, ml.baseSegment = 0, 0
		ml.metas++
	case kindMeta:
		ml.exists = true
		ml.state = r.state
		if r.base > ml.base {
			ml.compact(r.base, r.baseTerm)
		}
		ml.baseTerm = r.baseTerm
		ml.stateSegment, ml.baseSegment = uint32(at.segment.number), uint32(at.segment.number)
	case kindMove:
		ml.exists = true
		ml.replace(r.first, r.count, at)
	}
}

func (ml *memberLog) setState(s State, at place) {
	ml.state = s
	ml.stateSegment = uint32(at.segment.number)
	ml.metas++
}

func (ml *memberLog) append(first uint64, count uint32, at place) {
	if first <= ml.last {
		ml.truncate(first)
	}
	ml.last = first + uint64(count) - 1
	at.segment.live.Add(int64(at.size))
	if n := len(ml.extents); n > 0 && ml.open {
		e := &ml.extents[n-1]
		span := at.off + at.size - e.off
		dense := span <= max(nearBytes, 4*(e.own+at.size))
		if e.segment == at.segment && e.end() == first && span <= mergeBytes && (dense || n >= fewExtents) {
			e.size, e.count, e.own = span, e.count+count, e.own+at.size
			return
		}
	}
	ml.extents = append(ml.extents, extent{first: first, segment: at.segment, off: at.off, size: at.size, count: count, own: at.size})
	ml.open = true
}

// truncate removes the entries from index on.
func (ml *memberLog) truncate(from uint64) {
	n := len(ml.extents)
	for n > 0 && ml.extents[n-1].first >= from {
		n--
		ml.forget(&ml.extents[n])
	}
	ml.extents = ml.extents[:n]
	if n > 0 {
		if e := &ml.extents[n-1]; e.end() > from {
			e.count = uint32(from - e.first)
		}
	}
	// The removed entries are still in the file. If the last extent grew over
	// them, readers would find them first.
	ml.open = false
	ml.cuts++
}

// compact removes the entries up to base.
func (ml *memberLog) compact(base, baseTerm uint64) {
	n := 0
	for n < len(ml.extents) && ml.extents[n].end() <= base+1 {
		ml.forget(&ml.extents[n])
		n++
	}
	if n == len(ml.extents) {
		ml.dropExtents()
	} else if n > 0 {
		kept := copy(ml.extents, ml.extents[n:])
		clear(ml.extents[kept:])
		ml.extents = ml.extents[:kept]
	}
	if len(ml.extents) > 0 {
		if e := &ml.extents[0]; e.first <= base {
			e.count -= uint32(base + 1 - e.first)
			e.first = base + 1
		}
	}
	ml.base, ml.baseTerm = base, baseTerm
	ml.last = max(ml.last, base)
	ml.cuts++
}

// replace changes the place of the entries [first, first+count). A long log is moved extent by extent, so that must not copy the others.
func (ml *memberLog) replace(first uint64, count uint32, at place) {
	end := first + uint64(count)
	moved := extent{first: first, segment: at.segment, off: at.off, size: at.size, count: count, own: at.size}
	var room [3]extent
	parts := append(room[:0], moved)
	from := ml.find(first)
	to := from
	for ; to < len(ml.extents) && ml.extents[to].first < end; to++ {
		e := ml.extents[to]
		left, right := e, e
		if e.first < first {
			left.count = uint32(first - e.first)
			parts = append(room[:0], left, moved)
			right.own = 0 // counted with the left part
		}
		if e.end() > end {
			right.first, right.count = end, uint32(e.end()-end)
			parts = append(parts, right)
		}
		if e.first >= first && e.end() <= end {
			ml.forget(&e)
		}
	}
	at.segment.live.Add(int64(at.size))
	if len(parts) == to-from {
		copy(ml.extents[from:], parts)
	} else {
		ml.extents = slices.Replace(ml.extents, from, to, parts...)
	}
	ml.last = max(ml.last, end-1)
	ml.open = false
}

func (ml *memberLog) dropAll() {
	for i := range ml.extents {
		ml.forget(&ml.extents[i])
	}
	ml.dropExtents()
	ml.cuts++
}

// dropExtents keeps only the memory of a short list.
func (ml *memberLog) dropExtents() {
	if cap(ml.extents) > 2*fewExtents {
		ml.extents = nil
	}
	ml.extents, ml.open = ml.extents[:0], false
}

func (ml *memberLog) forget(e *extent) {
	e.segment.live.Add(-int64(e.own))
	e.segment = nil
}

// find returns the position of the extent that has index, or of the next one.
func (ml *memberLog) find(index uint64) int {
	return sort.Search(len(ml.extents), func(i int) bool { return ml.extents[i].end() > index })
}

// gap returns the first index between base and last without an extent, or 0.
func (ml *memberLog) gap() uint64 {
	next := ml.base + 1
	for i := range ml.extents {
		if ml.extents[i].first != next {
			return next
		}
		next = ml.extents[i].end()
	}
	if next != ml.last+1 {
		return next
	}
	return 0
}

// oldestSegment returns the number of the oldest segment that has the member's newest state, its base or one of its
// entries.
func (ml *memberLog) oldestSegment() uint32 {
	oldest := ml.oldestMetaSegment()
	for i := range ml.extents {
		oldest = min(oldest, uint32(ml.extents[i].segment.number))
	}
	return oldest
}

// oldestMetaSegment is oldestSegment without the entries.
func (ml *memberLog) oldestMetaSegment() uint32 {
	return min(cmp.Or(ml.stateSegment, math.MaxUint32), cmp.Or(ml.baseSegment, math.MaxUint32))
}
