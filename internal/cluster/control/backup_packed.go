package control

import (
	"encoding/binary"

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

// packedEnds has the log ends of one node, as packEnds has written them.
type packedEnds map[ident.GroupID]engine.LogEnd

// endNumbers is how many varints one entry of packedEnds takes.
const endNumbers = 9

// packEnds encodes the end of the process under noGroup, and the ends of some groups. It leaves out zero ends.
func packEnds(process engine.LogEnd, groups []ident.GroupID, ends []engine.LogEnd) []byte {
	count := 1
	for _, e := range ends {
		if e != (engine.LogEnd{}) {
			count++
		}
	}
	b := appendEnd(binary.AppendUvarint(make([]byte, 0, 16*count), uint64(count)), noGroup, process)
	for i, e := range ends {
		if e != (engine.LogEnd{}) {
			b = appendEnd(b, groups[i], e)
		}
	}
	return b
}

func appendEnd(b []byte, g ident.GroupID, e engine.LogEnd) []byte {
	return binfmt.AppendNumbers(b, uint64(g), e.Last, e.Config, e.Durable, e.DurableTerm, uint64(e.Member), e.Boot,
		uint64(binfmt.ByteOf(e.Tail)), uint64(binfmt.ByteOf(e.Full)))
}

// UnmarshalBinary implements encoding.BinaryUnmarshaler.
func (p *packedEnds) UnmarshalBinary(b []byte) error {
	r := binfmt.Reader{Rest: b}
	count := r.Uvarint()
	if count > uint64(len(b)/endNumbers) {
		return binfmt.ErrMalformed
	}
	*p = make(packedEnds, count)
	for range count {
		g := ident.GroupID(r.Uvarint())
		(*p)[g] = engine.LogEnd{
			Last: r.Uvarint(), Config: r.Uvarint(), Durable: r.Uvarint(), DurableTerm: r.Uvarint(),
			Member: ident.MemberID(r.Uvarint()), Boot: r.Uvarint(), Tail: r.Uvarint() != 0, Full: r.Uvarint() != 0,
		}
	}
	if r.Failed || len(r.Rest) > 0 {
		return binfmt.ErrMalformed
	}
	return nil
}
