package control

import (
	"encoding/binary"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
)

// Each node hears and answers of every changed group. In plain msgpack, a GroupID is a hexadecimal string and a LogEnd
// is a map, which would take a tenth of an increment's CPU time. These types travel as bare numbers instead.

// packedGroups is a list of groups.
type packedGroups []ident.GroupID

// MarshalBinary implements encoding.BinaryMarshaler.
func (p packedGroups) MarshalBinary() ([]byte, error) {
	b := make([]byte, 0, 8*len(p))
	for _, g := range p {
		b = binary.LittleEndian.AppendUint64(b, uint64(g))
	}
	return b, nil
}

// UnmarshalBinary implements encoding.BinaryUnmarshaler.
func (p *packedGroups) UnmarshalBinary(b []byte) error {
	if len(b)%8 != 0 {
		return binfmt.ErrMalformed
	}
	*p = make(packedGroups, len(b)/8)
	for i := range *p {
		(*p)[i] = ident.GroupID(binary.LittleEndian.Uint64(b[8*i:]))
	}
	return nil
}

// endNumbers is how many varints appendEnd writes, and usualEndBytes is their size for a small group.
const endNumbers, usualEndBytes = 9, 16

// appendEnd encodes one end of a nodeEnds.
func appendEnd(b []byte, g ident.GroupID, e engine.LogEnd) []byte {
	return binfmt.AppendNumbers(b, uint64(g), e.Last, e.Config, e.Durable, e.DurableTerm, uint64(e.Member), e.Boot,
		uint64(binfmt.ByteOf(e.Tail)), uint64(binfmt.ByteOf(e.Full)))
}

// UnmarshalBinary implements encoding.BinaryUnmarshaler.
func (n *nodeEnds) UnmarshalBinary(b []byte) error {
	numbers := 0
	for _, c := range b {
		if c < 0x80 { // the last byte of a varint
			numbers++
		}
	}
	count, r := numbers/endNumbers, binfmt.Reader{Rest: b}
	*n = nodeEnds{groups: make([]ident.GroupID, count), ends: make([]engine.LogEnd, count)}
	for i := range count {
		n.groups[i] = ident.GroupID(r.Uvarint())
		n.ends[i] = engine.LogEnd{
			Last: r.Uvarint(), Config: r.Uvarint(), Durable: r.Uvarint(), DurableTerm: r.Uvarint(),
			Member: ident.MemberID(r.Uvarint()), Boot: r.Uvarint(), Tail: r.Uvarint() != 0, Full: r.Uvarint() != 0,
		}
	}
	if r.Failed || len(r.Rest) > 0 || !slices.IsSorted(n.groups) {
		return binfmt.ErrMalformed
	}
	return nil
}
