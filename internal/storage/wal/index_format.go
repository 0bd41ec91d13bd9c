package wal

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
)

// The file "index" has a copy of the index, so that Open reads only the end of the log. It is a cache: Open reads the
// whole log if the file is missing, damaged, of another version, or does not fit the segments.
//
// It consists of items like those of a segment, whose bodies are varints:
//
//	head    version | log id | first segment | for each segment that Open skips: generation, end
//	shard   position: segment, offset, round, checksum | for each member: length, group, id, see memberLog.pack
//
// The head is followed by one item for each shard of the table. The shards are copied one after another while the log
// is written, so each has a position of its own.
const (
	indexName    = "index"
	indexVersion = 1
	maxIndexItem = 1 << 30 // enough for a billion members, and fits into every int
)

// A position is that of the last frame of a round. A shard of the saved index has all records up to there, and no
// later one.
type position struct {
	segment uint64 // 0 before the first frame
	off     int64
	round   uint64
	frames  uint32 // checksum of the segment's frames so far, which tells the log from a copy that went on differently
}

// advance moves to the next frame with records.
func (p *position) advance(segment uint64, off int64, round uint64, frame []byte) {
	if segment != p.segment {
		p.frames = 0
	}
	*p = position{segment, off, round, crc32.Update(p.frames, castagnoli, frame[itemHeader:])}
}

func (p *position) appendTo(b []byte) []byte {
	return appendUvarints(b, p.segment, uint64(p.off), p.round, uint64(p.frames))
}

func (c *cursor) position() position {
	return position{segment: c.uvarint(), off: int64(c.uvarint()), round: c.uvarint(), frames: uint32(c.uvarint())}
}

// An indexHead lists the segments before that of the first shard's position.
type indexHead struct {
	logID, first uint64
	skipped      []sealedSegment
}

type sealedSegment struct {
	generation uint64
	end        int64 // the offset after its seal
}

// readFrom returns the first segment that Open must read.
func (h *indexHead) readFrom() uint64 { return h.first + uint64(len(h.skipped)) }

func (h *indexHead) appendTo(b []byte) []byte {
	b = appendUvarints(b, indexVersion, h.logID, h.first)
	for _, s := range h.skipped {
		b = appendUvarints(b, s.generation, uint64(s.end))
	}
	return b
}

func decodeIndexHead(b []byte) (h indexHead, err error) {
	c := cursor{b: b, ok: true}
	if version := c.uvarint(); version != indexVersion {
		return h, fmt.Errorf("it has version %d, and this program knows %d", version, indexVersion)
	}
	h.logID, h.first = c.uvarint(), c.uvarint()
	for c.ok && len(c.b) > 0 {
		h.skipped = append(h.skipped, sealedSegment{generation: c.uvarint(), end: int64(c.uvarint())})
	}
	if !c.ok {
		return h, errMalformedIndex
	}
	return h, nil
}

// appendItem appends an item whose body is what appendBody appends.
func appendItem(b []byte, appendBody func([]byte) []byte) []byte {
	start := len(b)
	b = appendBody(append(b, make([]byte, itemHeader)...))
	body := b[start+itemHeader:]
	binary.LittleEndian.PutUint32(b[start:], uint32(len(body)))
	binary.LittleEndian.PutUint32(b[start+4:], crc32.Checksum(body, castagnoli))
	return append(b, make([]byte, align8(len(body))-len(body))...)
}

// appendMembers appends the indexes of a shard. The packed ones are in the order of their groups, in which a start
// asks for them.
func (s *shard) appendMembers(b []byte) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	add := func(member []byte) { b = append(binary.AppendUvarint(b, uint64(len(member))), member...) }
	for _, place := range s.packed.places.All() {
		add(s.packed.at(place)[packedHeader:])
	}
	for _, place := range s.packed.others {
		add(s.packed.at(place)[packedHeader:])
	}
	var member []byte
	s.eachUnpacked(func(ml *memberLog) {
		member = ml.pack(appendUvarints(member[:0], ml.member.Group, ml.member.ID))
		add(member)
	})
	return b
}

// readMembers fills an empty shard with what appendMembers has appended, and counts the live bytes of the segments.
func (t *table) readMembers(s *shard, c *cursor, segments []*segment) error {
	s.packed.reserve(len(c.b))
	ml := s.newLog(Member{})
	for len(c.b) > 0 {
		member := cursor{b: c.bytes(c.uvarint()), ok: true}
		ml.member = Member{Group: member.uvarint(), ID: member.uvarint()}
		if !c.ok || !member.ok || t.shard(ml.member) != s || !ml.tryUnpack(member.b, segments) {
			return errMalformedIndex
		}
		for i := range ml.extents {
			ml.extents[i].segment.live.Add(int64(ml.extents[i].own))
		}
		t.count.Add(1)
		if len(ml.extents) <= maxPackedExtents {
			s.packed.putPacked(ml, member.b)
		} else {
			s.unpacked[ml.member] = ml
			ml = s.newLog(Member{})
		}
	}
	return nil
}
