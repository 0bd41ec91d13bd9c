package wal

import (
	"encoding/binary"
	"iter"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// maxPackedExtents limits the time that it takes to unpack an index.
const maxPackedExtents = 48

// packedLogs has the packed indexes of a shard, in which the garbage collector finds no pointers to follow. New indexes
// go to the end of one buffer. When that is full, the live ones are copied to another.
//
// A place is 1 more than an offset in the buffer, so 0 means none.
type packedLogs struct {
	places  ident.GroupIndex  // of one member of each group, by numberInShard
	others  map[Member]uint32 // of further members of a group, which are rare
	buffer  []byte            // a sequence of packedLog
	count   int
	live    int // bytes of the buffer
	scratch []byte
}

// A packedLog has these parts:
//
//	its size 2 | oldest segment 4, which is 0 once it was taken | group, varint | member, varint | see memberLog.pack
type packedLog []byte

const (
	packedHeader = 6
	leastBuffer  = 1 << 10
)

// oldestSegment is that of the memberLog.
func (l packedLog) oldestSegment() uint32 { return binary.LittleEndian.Uint32(l[2:]) }

func (l packedLog) split() (m Member, index []byte) {
	c := cursor{b: l[packedHeader:]}
	m.Group, m.ID = c.uvarint(), c.uvarint()
	return m, c.b
}

func (p *packedLogs) at(place uint32) packedLog {
	b := p.buffer[place-1:]
	return b[:binary.LittleEndian.Uint16(b)]
}

// find returns what is packed of a member, or nil. It is valid until the next put.
func (p *packedLogs) find(m Member) packedLog {
	if place := p.places.Get(numberInShard(m)); place != 0 {
		if found, _ := p.at(place).split(); found == m {
			return p.at(place)
		}
	}
	if place := p.others[m]; place != 0 {
		return p.at(place)
	}
	return nil
}

// all yields what is packed, in no order.
func (p *packedLogs) all() iter.Seq[packedLog] {
	return func(yield func(packedLog) bool) {
		for offset := 0; offset < len(p.buffer); {
			l := p.at(uint32(offset + 1))
			if offset += len(l); l.oldestSegment() != 0 && !yield(l) {
				return
			}
		}
	}
}

// reserve makes room in an empty packedLogs for so many bytes of a saved index, and for some changes.
func (p *packedLogs) reserve(bytes int) { p.buffer = make([]byte, 0, bytes*3/2) }

// put adds the index of a member that has none here.
func (p *packedLogs) put(ml *memberLog) { p.store(ml.member, ml.pack(p.begin(ml))) }

// putPacked is put with the result of ml.pack.
func (p *packedLogs) putPacked(ml *memberLog, index []byte) {
	p.store(ml.member, append(p.begin(ml), index...))
}

func (p *packedLogs) begin(ml *memberLog) packedLog {
	l := binary.LittleEndian.AppendUint32(append(p.scratch[:0], 0, 0), ml.oldestSegment())
	return appendUvarints(l, ml.member.Group, ml.member.ID)
}

func (p *packedLogs) store(m Member, l packedLog) {
	binary.LittleEndian.PutUint16(l, uint16(len(l)))
	if p.scratch = l; len(p.buffer)+len(l) > cap(p.buffer) {
		p.compact(len(l))
	}
	p.add(m, l)
}

func (p *packedLogs) add(m Member, l packedLog) {
	place := uint32(len(p.buffer) + 1)
	p.buffer, p.count, p.live = append(p.buffer, l...), p.count+1, p.live+len(l)
	if p.places.Get(numberInShard(m)) == 0 {
		p.places.Set(numberInShard(m), place)
		return
	}
	if p.others == nil {
		p.others = make(map[Member]uint32)
	}
	p.others[m] = place
}

// take removes the index of a member, and returns it, or nil. It is valid until the next put.
func (p *packedLogs) take(m Member) []byte {
	l := p.find(m)
	if l == nil {
		return nil
	}
	if p.others[m] != 0 {
		delete(p.others, m)
	} else {
		p.places.Set(numberInShard(m), 0)
	}
	binary.LittleEndian.PutUint32(l[2:], 0)
	p.count, p.live = p.count-1, p.live-len(l)
	if cap(p.buffer) > 4*max(p.live, leastBuffer) {
		p.compact(0)
	}
	_, index := l.split()
	return index
}

// compact copies the live indexes to a new buffer that has room for half as many again, and for some more bytes.
func (p *packedLogs) compact(more int) {
	former := *p
	*p = packedLogs{buffer: make([]byte, 0, max(leastBuffer, former.live*3/2+more)), scratch: former.scratch}
	for l := range former.all() {
		m, _ := l.split()
		p.add(m, l)
	}
}

// flagOpen stands for memberLog.open beside the flags of the state.
const flagOpen = 8

// pack appends the index of a member that exists. It takes about 12 bytes, and 7 more for each extent.
func (ml *memberLog) pack(b []byte) []byte {
	st := &ml.state
	flags := st.flags() | st.Mark.flags()
	if ml.open {
		flags |= flagOpen
	}
	b = appendUvarints(b, uint64(flags), st.Term, st.Vote, st.Commit)
	b = st.Mark.appendTo(b)
	b = appendUvarints(b, ml.base, ml.baseTerm, uint64(ml.stateSegment), uint64(ml.baseSegment))
	previous := int64(ml.baseSegment)
	for i := range ml.extents {
		e := &ml.extents[i]
		b = binary.AppendVarint(b, int64(e.segment.number)-previous)
		b = appendUvarints(b, uint64(e.count), uint64(e.off/8), uint64(e.size/8), uint64(e.own/8)) // items are aligned
		previous = int64(e.segment.number)
	}
	return b
}

func appendUvarints(b []byte, values ...uint64) []byte {
	for _, v := range values {
		b = binary.AppendUvarint(b, v)
	}
	return b
}

// unpack is the inverse of pack. segments has consecutive numbers.
func (ml *memberLog) unpack(b []byte, segments []*segment) {
	if !ml.tryUnpack(b, segments) {
		panic("wal: a packed index refers to a segment that the log does not have")
	}
}

// tryUnpack is unpack for the bytes of a file.
func (ml *memberLog) tryUnpack(b []byte, segments []*segment) (ok bool) {
	c := cursor{b: b, ok: true}
	flags := byte(c.uvarint())
	ml.state = c.state(flags)
	if flags&flagMark != 0 {
		ml.state.Mark = c.mark()
	}
	ml.exists, ml.open = true, flags&flagOpen != 0
	ml.base, ml.baseTerm = c.uvarint(), c.uvarint()
	ml.stateSegment, ml.baseSegment = uint32(c.uvarint()), uint32(c.uvarint())
	ml.last, ml.extents = ml.base, ml.extents[:0]
	for number := int64(ml.baseSegment); len(c.b) > 0; {
		step, n := binary.Varint(c.b)
		if number += step; n <= 0 || uint64(number)-segments[0].number >= uint64(len(segments)) {
			return false
		}
		c.b = c.b[n:]
		e := extent{first: ml.last + 1, segment: segments[uint64(number)-segments[0].number]}
		e.count, e.off = uint32(c.uvarint()), 8*uint32(c.uvarint())
		e.size, e.own = 8*uint32(c.uvarint()), 8*uint32(c.uvarint())
		ml.extents, ml.last = append(ml.extents, e), ml.last+uint64(e.count)
	}
	ml.resumeWriting()
	return c.ok
}
