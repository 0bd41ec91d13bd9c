package rows

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"io"
	"slices"
	"strings"
)

// A sortedStream reads a patch, or a snapshot with one version, change by change. It holds neither a frame nor a value,
// so thousands of them can be open at once. It fails unless the changes are in order.
type sortedStream struct {
	in    *bufio.Reader
	age   int // 0 for the newest patch
	begun bool
	position
	op         byte
	valueBytes int // that are not read yet
	earlier    position
}

// A position is that of a row, or that of a drop, which comes before the rows of its space.
type position struct {
	space string
	isRow bool
	key   []byte
}

func (p *position) compare(o *position) int {
	switch order := strings.Compare(p.space, o.space); {
	case order != 0:
		return order
	case p.isRow == o.isRow:
		return bytes.Compare(p.key, o.key)
	case p.isRow:
		return 1
	}
	return -1
}

func (p *position) set(o *position) {
	p.space, p.isRow, p.key = o.space, o.isRow, append(p.key[:0], o.key...)
}

func newSortedStream(r io.Reader, age, buffer int) *sortedStream {
	return &sortedStream{in: bufio.NewReaderSize(&unframed{r: r}, buffer), age: age}
}

// next goes to the next change. At the end it returns io.EOF, and has read nothing beyond the frames.
func (s *sortedStream) next() (err error) {
	if _, err := s.in.Discard(s.valueBytes); err != nil {
		return unexpected(err)
	}
	s.valueBytes = 0
	s.earlier.set(&s.position)
	for s.op, err = s.in.ReadByte(); err == nil && s.op == opSpace; s.op, err = s.in.ReadByte() {
		if err := s.readKey(); err != nil {
			return err
		}
		s.space = string(s.key)
	}
	if err != nil {
		return err
	}
	s.isRow, s.key = s.op == opPut || s.op == opDelete, s.key[:0]
	if s.isRow {
		err = s.readKey()
	} else if s.op != opDrop {
		return ErrMalformed
	}
	if err == nil && s.op == opPut {
		s.valueBytes, err = s.readLength()
	}
	if err == nil && s.begun && s.earlier.compare(&s.position) >= 0 {
		return ErrMalformed
	}
	s.begun = true
	return err
}

func (s *sortedStream) readLength() (int, error) {
	n, err := binary.ReadUvarint(s.in)
	if err == nil && n > maxFrameBytes {
		return 0, ErrMalformed
	}
	return int(n), unexpected(err)
}

func (s *sortedStream) readKey() error {
	n, err := s.readLength()
	if err == nil {
		s.key, err = s.read(s.key, n)
	}
	return err
}

// value reads that of an opPut into the memory of b. It is never nil.
func (s *sortedStream) value(b []byte) ([]byte, error) {
	n := s.valueBytes
	s.valueBytes = 0
	return s.read(slices.Grow(b, 1), n)
}

// read allocates not much more memory than bytes arrive.
func (s *sortedStream) read(b []byte, n int) ([]byte, error) {
	for b = b[:0]; len(b) < n; {
		have, more := len(b), min(n-len(b), frameBytes)
		b = slices.Grow(b, more)[:have+more]
		if _, err := io.ReadFull(s.in, b[have:]); err != nil {
			return nil, unexpected(err)
		}
	}
	return b, nil
}

func unexpected(err error) error {
	if err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}

// unframed reads the changes in frames as one stream.
type unframed struct {
	r    io.Reader
	left int // of the present frame
	err  error
}

func (u *unframed) Read(b []byte) (n int, _ error) {
	if u.left == 0 && u.err == nil {
		var word [4]byte
		_, err := io.ReadFull(u.r, word[:])
		switch length := binary.LittleEndian.Uint32(word[:]); {
		case err != nil:
			u.err = unexpected(err)
		case length == frameEnd:
			u.err = io.EOF
		case length > maxFrameBytes:
			u.err = ErrMalformed
		default:
			u.left = int(length)
		}
	}
	if u.err != nil {
		return 0, u.err
	}
	n, err := u.r.Read(b[:min(len(b), u.left)])
	if u.left -= n; u.left > 0 || err != io.EOF {
		u.err = unexpected(err)
	}
	return n, u.err
}
