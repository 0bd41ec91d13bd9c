package wal

import (
	"encoding/binary"
	"maps"
)

// maxPackedExtents limits the time that it takes to unpack an index.
const maxPackedExtents = 48

// packedLogs has the packed indexes of a shard. It contains no pointers, so the garbage collector never looks into it.
// New indexes go to the end of one buffer. When that is full, the live ones are copied to another.
type packedLogs struct {
	places  map[Member]packedPlace
	buffer  []byte // each index follows its length, which has two bytes
	live    int    // bytes of the buffer
	scratch []byte
}

type packedPlace struct {
	offset        uint32
	oldestSegment uint32 // see memberLog.oldestSegment
}

const (
	lengthBytes = 2
	leastBuffer = 1 << 10
)

// at returns an index, which is valid until the next put.
func (p *packedLogs) at(place packedPlace) []byte {
	b := p.buffer[place.offset:]
	return b[lengthBytes:][:binary.LittleEndian.Uint16(b)]
}

// reserve makes room for about so many short indexes in an empty packedLogs.
func (p *packedLogs) reserve(count int) {
	const usualBytes = 48
	p.places, p.buffer = make(map[Member]packedPlace, count), make([]byte, 0, count*usualBytes)
}

// put adds the index of a member that has none here.
func (p *packedLogs) put(ml *memberLog) {
	if p.places == nil {
		p.places = make(map[Member]packedPlace)
	}
	p.scratch = ml.pack(p.scratch[:0])
	size := lengthBytes + len(p.scratch)
	if len(p.buffer)+size > cap(p.buffer) {
		p.compact(size)
	}
	p.places[ml.member] = packedPlace{p.add(p.scratch), ml.oldestSegment()}
	p.live += size
}

func (p *packedLogs) add(index []byte) (offset uint32) {
	offset = uint32(len(p.buffer))
	p.buffer = append(binary.LittleEndian.AppendUint16(p.buffer, uint16(len(index))), index...)
	return offset
}

// take removes the index of a member, and returns it as at does, or nil.
func (p *packedLogs) take(m Member) []byte {
	place, found := p.places[m]
	if !found {
		return nil
	}
	index := p.at(place)
	delete(p.places, m)
	p.live -= lengthBytes + len(index)
	if cap(p.buffer) > 4*max(p.live, leastBuffer) {
		smaller := make(map[Member]packedPlace, len(p.places)) // a map never gets smaller
		maps.Copy(smaller, p.places)
		p.places = smaller
		p.compact(0)
	}
	return index
}

// compact copies the live indexes to a new buffer that has room for half as many again, and for some more bytes.
func (p *packedLogs) compact(more int) {
	former := packedLogs{buffer: p.buffer}
	p.buffer = make([]byte, 0, max(leastBuffer, p.live*3/2+more))
	for m, place := range p.places {
		p.places[m] = packedPlace{p.add(former.at(place)), place.oldestSegment}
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
	c := cursor{b: b}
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
		number, c.b = number+step, c.b[n:]
		e := extent{first: ml.last + 1, segment: segments[uint64(number)-segments[0].number]}
		e.count, e.off = uint32(c.uvarint()), 8*uint32(c.uvarint())
		e.size, e.own = 8*uint32(c.uvarint()), 8*uint32(c.uvarint())
		ml.extents, ml.last = append(ml.extents, e), ml.last+uint64(e.count)
	}
	ml.resumeWriting()
}
