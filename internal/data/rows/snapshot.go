package rows

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/raftfleet/raftfleet/internal/base/bufpool"
)

// A snapshot has the changes that lead from no rows to the present ones. It may mark an earlier version on the way, so two versions cost only their
// difference, on disk and after they are read.
//
//	snapshot = (frame | frameMark(4))* frameEnd(4)
//	frame    = length(4) change*
//
// Only the first mark counts. frameCheckedMark stands for it in a stream that comes straight from a Disk, and has no checksum at its end.
// Numbers are little-endian.
const (
	frameEnd         = 0
	frameMark        = 1<<32 - 1
	frameCheckedMark = frameMark - 1
	frameDelta       = frameMark - 2 // see delta.go

	frameBytes    = 64 << 10 // on average. The keys say where frames end, so a change leaves the other frames as they were
	maxFrameBytes = 10 << 20 // the largest value is the old state of an object. Before cluster version 6, no frame has more than 8 MiB
)

// scratchBytes is enough for the frames of a small object, of which a backup writes very many.
const scratchBytes = 4 << 10

// Write writes a snapshot of the present rows, which may be nil, and of an earlier version unless that is nil.
func Write(w io.Writer, earlier, present *Memory) error {
	scratch := bufpool.New(scratchBytes)
	defer scratch.Release()
	f := framer{w: w, frame: scratch.Bytes}
	f.difference(f.marked(earlier), cmp.Or(present, noRows))
	f.word(frameEnd)
	return f.err
}

// WritePrefix writes what gives any snapshot that follows it an earlier version.
func WritePrefix(w io.Writer, earlier *Memory) error {
	f := framer{w: w}
	f.difference(f.marked(earlier), noRows)
	return f.err
}

// framer writes frames. It does nothing after an error.
type framer struct {
	w     io.Writer
	frame []byte
	small [4]byte // for word
	err   error
}

// marked writes an earlier version, if there is one, and returns the rows that a reader has then.
func (f *framer) marked(earlier *Memory) *Memory {
	if earlier == nil {
		return noRows
	}
	f.difference(noRows, earlier)
	if earlier.Disk() != nil {
		f.word(frameCheckedMark)
	} else {
		f.word(frameMark)
	}
	return earlier
}

// whole writes a space, and checks what it has read.
func (f *framer) whole(space string, of *Memory) {
	var read Size
	for key, value := range of.Scan(space, Range{}) {
		if read = read.plus(sizeOf(space, key, value)); !f.set(space, key, value) {
			return
		}
	}
	if read != of.Size(space) && of.Disk() != nil && of.Err() == nil {
		of.Disk().Damaged(fmt.Errorf("those of %q do not match their checksum", space))
	}
	f.err = cmp.Or(f.err, of.Err())
	f.flush()
}

// fromMemory writes a space that has no layers below it.
func (f *framer) fromMemory(space string, s *keySpace) {
	treeOf(s).Ascend(func(at row) bool { return f.set(space, at.key, at.value()) })
	f.flush()
}

func (f *framer) difference(from, to *Memory) {
	onDisk := from.Disk() != nil || to.Disk() != nil // to look up each key there would take longer than to write all
	for _, space := range from.Spaces() {
		if to.Size(space).Rows == 0 || onDisk && to.Size(space) != from.Size(space) {
			f.frame = append(appendString(append(f.frame, opSpace), space), opDrop)
			f.flush()
		}
	}
	for _, space := range to.Spaces() {
		if to.Size(space) == from.Size(space) {
			continue
		}
		if onDisk {
			f.whole(space, to)
			continue
		}
		if from.spaces[space] == nil && !to.spaces[space].inherits {
			f.fromMemory(space, to.spaces[space])
			continue
		}
		for key := range from.Scan(space, Range{}) {
			if to.Get(space, key) == nil && !f.set(space, key, nil) {
				return
			}
		}
		for key, value := range to.Scan(space, Range{}) {
			if old := from.Get(space, key); (old == nil || !bytes.Equal(old, value)) && !f.set(space, key, value) {
				return
			}
		}
		f.flush()
	}
}

func (f *framer) set(space string, key, value []byte) bool {
	if len(f.frame) == 0 {
		f.frame = appendString(append(f.frame, opSpace), space)
	}
	f.frame = appendSet(f.frame, key, value)
	if xxhash.Sum64(key)%frameBytes < uint64(len(key)+len(value)) || len(f.frame) >= 16*frameBytes {
		f.flush()
	}
	return f.err == nil
}

func (f *framer) flush() {
	if len(f.frame) > 0 {
		f.word(uint32(len(f.frame)))
		f.write(f.frame)
		f.frame = f.frame[:0]
	}
}

func (f *framer) word(n uint32) { f.write(binary.LittleEndian.AppendUint32(f.small[:0], n)) }

func (f *framer) write(b []byte) {
	if f.err == nil {
		_, f.err = f.w.Write(b)
	}
}

// readFrame returns the next word, and what it has read, in the memory of b.
func readFrame(r io.Reader, b []byte) (word uint32, read []byte, err error) {
	b = slices.Grow(b[:0], 4)[:4]
	if _, err = io.ReadFull(r, b); err == nil {
		if word = binary.LittleEndian.Uint32(b); word <= maxFrameBytes {
			b = slices.Grow(b, int(word))[:4+word]
			_, err = io.ReadFull(r, b[4:])
		} else if word < frameDelta {
			err = ErrMalformed
		}
	}
	if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	return word, b, err
}

// Read reads a snapshot into an empty store, and returns its earlier version, or nil. Without open, a delta is malformed. If afterFrame is not nil,
// it gets the size of each frame, and may call Freeze.
func (m *Memory) Read(r io.Reader, open Opener, afterFrame func(bytes int) error) (earlier *Memory, err error) {
	var word uint32
	for b := []byte(nil); err == nil; open = nil {
		switch word, b, err = readFrame(r, b); {
		case err != nil:
		case word == frameEnd:
			return earlier, nil
		case word == frameDelta && open != nil:
			return nil, m.readDelta(r, open)
		case word == frameDelta:
			err = ErrMalformed
		case word <= maxFrameBytes:
			if err = Apply(b[4:], m); err == nil && afterFrame != nil {
				err = afterFrame(len(b))
			}
		case earlier == nil:
			earlier = m.clone()
		}
	}
	return nil, err
}

// Skip reads past a snapshot.
func Skip(r io.Reader) error { return Frames(r, func([]byte) error { return nil }) }

// Frames reads a snapshot without keeping it. It passes on the changes in each frame, which are valid until each returns, and nil for each mark.
func Frames(r io.Reader, each func(changes []byte) error) (err error) {
	var word uint32
	for b := []byte(nil); err == nil; {
		switch word, b, err = readFrame(r, b); {
		case err != nil, word == frameEnd:
			return err
		case word == frameDelta:
			err = ErrMalformed
		case word <= maxFrameBytes:
			err = each(b[4:])
		default:
			err = each(nil)
		}
	}
	return err
}

// ErrNoEarlier is the error of Earlier for a snapshot with only one version.
var ErrNoEarlier = errors.New("the member was restarted or moved during the backup, and has not kept its earlier rows: try again")

// Earlier returns a snapshot of only the earlier version in another one. Before it ends, it reads r to its end, where checksums are verified.
func Earlier(r io.Reader) io.Reader { return &earlierReader{r: r} }

type earlierReader struct {
	r           io.Reader
	frame, rest []byte
	err         error
}

func (e *earlierReader) Read(b []byte) (int, error) {
	if len(e.rest) == 0 && e.err == nil {
		e.rest, e.err = e.next()
	}
	if len(e.rest) == 0 {
		return 0, e.err
	}
	n := copy(b, e.rest)
	e.rest = e.rest[n:]
	return n, nil
}

func (e *earlierReader) next() (_ []byte, err error) {
	var word uint32
	switch word, e.frame, err = readFrame(e.r, e.frame); {
	case err != nil:
		return nil, err
	case word == frameEnd:
		return nil, ErrNoEarlier
	case word == frameDelta:
		return nil, ErrMalformed
	case word <= maxFrameBytes:
		return e.frame, nil
	case word == frameMark:
		if _, err := io.Copy(io.Discard, e.r); err != nil {
			return nil, err
		}
	}
	return binary.LittleEndian.AppendUint32(nil, frameEnd), io.EOF
}
