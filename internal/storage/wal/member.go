package wal

import (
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

	mu                 sync.Mutex
	term, vote, commit uint64 // with idle, a State. That has padding, and there may be a million of these
	mark               *Mark  // nil unless it is set
	base, baseTerm     uint64
	last               uint64
	extents            []extent // by index, without gaps once recovery is over
	stateSegment       uint32   // where the newest state was written, 0 never
	baseSegment        uint32   // where the newest base was written, 0 never
	cuts               uint32   // changes other than growth: a copied entry may be out of date
	metas              uint32   // changes of state or base: a copied one may be out of date

	nextBase, nextLast  uint64
	nextCuts, nextMetas uint32
	nextExists          bool

	idle   bool
	exists bool
	open   bool         // the last extent ends with the newest record, so it may grow
	uses   atomic.Int32 // batches that point here; it stays in its shard while there are any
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
		ml.putState(State{})
		ml.base, ml.baseTerm, ml.last = 0, 0, 0
		ml.stateSegment, ml.baseSegment = 0, 0
		ml.metas++
	case kindMeta:
		ml.exists = true
		ml.putState(r.state)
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

func (ml *memberLog) state() State {
	s := State{Term: ml.term, Vote: ml.vote, Commit: ml.commit, Idle: ml.idle}
	if ml.mark != nil {
		s.Mark = *ml.mark
	}
	return s
}

// plainMark is the mark of most members, which share it.
var plainMark = Mark{Set: true}

func (ml *memberLog) putState(s State) {
	ml.term, ml.vote, ml.commit, ml.idle = s.Term, s.Vote, s.Commit, s.Idle
	switch {
	case !s.Mark.Set:
		ml.mark = nil
	case s.Mark == plainMark:
		ml.mark = &plainMark
	default:
		ml.mark = new(s.Mark)
	}
}

func (ml *memberLog) setState(s State, at place) {
	ml.putState(s)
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
		ml.extents, ml.open = nil, false // an empty log keeps no memory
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
	ml.extents, ml.open = nil, false
	ml.cuts++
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

// table finds members. It has shards, so that event loops rarely wait for each other.
type table struct {
	shards [64]shard
	turn   atomic.Uint32 // see some
}

type shard struct {
	mu      sync.RWMutex
	members map[Member]*memberLog
}

func (t *table) init() {
	for i := range t.shards {
		t.shards[i].members = make(map[Member]*memberLog)
	}
}

func (t *table) shard(m Member) *shard {
	h := (m.Group*0x9e3779b97f4a7c15 + m.ID) * 0xff51afd7ed558ccd
	return &t.shards[h>>58]
}

func (t *table) get(m Member) *memberLog {
	s := t.shard(m)
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.members[m]
}

// use returns the index of a member, creates it if necessary, and counts the use.
func (t *table) use(m Member) *memberLog {
	s := t.shard(m)
	s.mu.RLock()
	ml := s.members[m]
	if ml != nil {
		ml.uses.Add(1)
	}
	s.mu.RUnlock()
	if ml != nil {
		return ml
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if ml = s.members[m]; ml == nil {
		ml = &memberLog{member: m}
		s.members[m] = ml
	}
	ml.uses.Add(1)
	return ml
}

// unuse ends a use. A deleted member is removed with its last use.
func (t *table) unuse(ml *memberLog) {
	if ml.uses.Add(-1) != 0 {
		return
	}
	ml.mu.Lock()
	exists := ml.exists
	ml.mu.Unlock()
	if exists {
		return
	}
	s := t.shard(ml.member)
	s.mu.Lock()
	defer s.mu.Unlock()
	ml.mu.Lock()
	defer ml.mu.Unlock()
	if !ml.exists && ml.uses.Load() == 0 && s.members[ml.member] == ml {
		delete(s.members, ml.member)
	}
}

// all returns every index, including those of members that do not exist yet.
func (t *table) all() []*memberLog { return t.some(math.MaxInt) }

// some is like all, but takes no further shard once it has enough. Then the next call begins with that shard.
func (t *table) some(enough int) []*memberLog {
	var all []*memberLog
	first := int(t.turn.Load())
	for i := range t.shards {
		if i = (first + i) % len(t.shards); len(all) >= enough {
			t.turn.Store(uint32(i))
			break
		}
		s := &t.shards[i]
		s.mu.RLock()
		for _, ml := range s.members {
			all = append(all, ml)
		}
		s.mu.RUnlock()
	}
	return all
}

func (t *table) len() int {
	n := 0
	for i := range t.shards {
		s := &t.shards[i]
		s.mu.RLock()
		n += len(s.members)
		s.mu.RUnlock()
	}
	return n
}
