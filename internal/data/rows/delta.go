package rows

import (
	"encoding/binary"
	"io"
)

// The stored snapshot of a member with a Disk has only a delta. It never leaves the node.
//
//	delta = frameDelta(4) id(8) before(8) after(8) frame* frameEnd(4)
//
// Each space begins with opSize, and with opDrop unless it inherits.

// A Reference says which Disk a delta belongs to. That has one of two checksums: the one without the delta, or the one with it.
type Reference struct{ ID, Before, After uint64 }

// An Opener returns the Disk of a Reference.
type Opener func(Reference) (Disk, error)

// WriteDelta writes the changes. Call it before Stored.
func (f *Frozen) WriteDelta(w io.Writer) error {
	out, all := framer{w: w}, f.Rows()
	out.word(frameDelta)
	for _, n := range [...]uint64{f.Disk().ID(), f.Disk().Total().Sum, all.Total().Sum} {
		out.write(binary.LittleEndian.AppendUint64(nil, n))
	}
	for _, space := range all.Spaces() {
		if out.frame = appendSize(out.frame, space, all.Size(space)); !f.Inherits(space) {
			out.frame = append(out.frame, opDrop)
		}
		for key, value := range f.Changes(space) {
			if !out.set(space, key, value) {
				break
			}
		}
		out.flush()
	}
	out.word(frameEnd)
	return out.err
}

// ReferenceBytes is how much ReferenceIn needs.
const ReferenceBytes = 4 + 3*8

// ReferenceIn looks at the first bytes of a snapshot, and returns false unless that is a delta.
func ReferenceIn(b []byte) (Reference, bool) {
	le := binary.LittleEndian
	if len(b) < ReferenceBytes || le.Uint32(b) != frameDelta {
		return Reference{}, false
	}
	return Reference{le.Uint64(b[4:]), le.Uint64(b[12:]), le.Uint64(b[20:])}, true
}

// readDelta reads what follows frameDelta.
func (m *Memory) readDelta(r io.Reader, open Opener) error {
	b := make([]byte, ReferenceBytes)
	binary.LittleEndian.PutUint32(b, frameDelta)
	if _, err := io.ReadFull(r, b[4:]); err != nil {
		return err
	}
	ref, _ := ReferenceIn(b)
	d, err := open(ref)
	if err != nil {
		return err
	}
	m.below = freeze(nil, d)
	for word := uint32(0); err == nil; {
		switch word, b, err = readFrame(r, b); {
		case err != nil:
		case word == frameEnd && m.total.Sum == ref.After:
			return nil
		case word == frameEnd || word > maxFrameBytes:
			err = ErrMalformed
		default:
			err = Apply(b[4:], deltaReader{m, d.Total().Sum == ref.After})
		}
	}
	return err
}

type deltaReader struct {
	into   *Memory
	stored bool // the disk has the changes, so only the sizes count
}

func (d deltaReader) resized(space string, size Size) {
	d.into.Drop(space)
	d.into.grow(space, d.into.add(space, true), size)
}

func (d deltaReader) Set(space string, key, value []byte) []byte {
	if !d.stored {
		replayer{d.into}.Set(space, key, value)
	}
	return nil
}

func (d deltaReader) Drop(space string) (undo func()) {
	if !d.stored {
		d.into.Drop(space)
	}
	return nil
}
