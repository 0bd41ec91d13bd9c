// Package rowpatch has the format in which a backup stores an object with large tables by the rows that have changed.
//
//	patch = version(1) from(32) rows(8) bytes(8) sum(8) head changes machine(rest)
//
// The head and the machine are those of the object's snapshot, and the changes are a patch of package rows. from is the
// Digest of the rows to which they apply, and the three little-endian numbers are the rows.Size of the result.
//
// A patch names its parent by its rows, and not by an index. So it is right even if the parent's state was saved for a
// cut or was never committed, or if a data directory has gone back in time since.
package rowpatch

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"

	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/state/rsm/snaphead"
)

// MinBytes is the size of the rows from which on an object is stored as patches.
const MinBytes = 1 << 20

const (
	version     = 1
	digestBytes = 32
	headerBytes = 1 + digestBytes + 3*8
)

// ErrMismatch is returned if patches do not lead from a snapshot to the rows that the newest one announces.
var ErrMismatch = errors.New("the changed rows do not fit the rows in the earlier backups")

// A Digest identifies the rows of an object.
type Digest string

// DigestOf hashes the checksum of rows. The list of an encrypted backup is readable, and the difference between two
// plain checksums would let a reader guess a row that has changed.
func DigestOf(sum uint64) Digest {
	hash := sha256.Sum256(binary.LittleEndian.AppendUint64(nil, sum))
	return Digest(hex.EncodeToString(hash[:digestBytes/2]))
}

// Header is the beginning of a patch.
type Header struct {
	From Digest
	To   rows.Size
}

// ReadHeader reads only the header.
func ReadHeader(patch io.Reader) (Header, error) {
	var b [headerBytes]byte
	if _, err := io.ReadFull(patch, b[:]); err != nil {
		return Header{}, unexpected(err)
	}
	if b[0] != version {
		return Header{}, fmt.Errorf("a patch of version %d: %w", b[0], rows.ErrMalformed)
	}
	number := func(i int) uint64 { return binary.LittleEndian.Uint64(b[1+digestBytes+8*i:]) }
	size := rows.Size{Rows: int64(number(0)), Bytes: int64(number(1)), Sum: number(2)}
	return Header{From: Digest(b[1 : 1+digestBytes]), To: size}, nil
}

// State is the snapshot of an object in its parts, which do not change.
type State struct {
	Head    []byte // it announces rows
	Rows    *rows.Memory
	Machine []byte
}

// Write writes the whole snapshot.
func (s *State) Write(w io.Writer) error {
	return s.around(w, func() error { return rows.Write(w, nil, s.Rows) })
}

// WritePatch writes a patch. The rows with the digest must differ from those of the state only at the keys.
func (s *State) WritePatch(w io.Writer, from Digest, keys rows.Keys) error {
	header, total := append([]byte{version}, from...), s.Rows.Total()
	for _, n := range [...]uint64{uint64(total.Rows), uint64(total.Bytes), total.Sum} {
		header = binary.LittleEndian.AppendUint64(header, n)
	}
	if _, err := w.Write(header); err != nil {
		return err
	}
	return s.around(w, func() error { return keys.WritePatch(w, s.Rows) })
}

func (s *State) around(w io.Writer, writeRows func() error) error {
	if _, err := w.Write(s.Head); err != nil {
		return err
	}
	if err := writeRows(); err != nil {
		return err
	}
	_, err := w.Write(s.Machine)
	return err
}

// Merge returns the snapshot that results from a whole one and at least one patch, the newest first. It reads the
// whole one to its end, and compares the checksum of the rows, before it returns the machine's part.
func Merge(whole io.Reader, patches []io.Reader) io.Reader {
	m := &merged{whole: whole, patches: patches}
	m.step = m.begin
	return m
}

type merged struct {
	whole   io.Reader
	patches []io.Reader
	want    rows.Size
	rows    *rows.Merge
	ready   bytes.Buffer
	step    func() error // nil when only the machine's part is left
	err     error
}

func (m *merged) Read(b []byte) (int, error) {
	for m.ready.Len() == 0 && m.step != nil && m.err == nil {
		m.err = unexpected(m.step())
	}
	switch {
	case m.err != nil:
		return 0, m.err
	case m.ready.Len() > 0:
		return m.ready.Read(b)
	}
	return m.patches[0].Read(b)
}

func (m *merged) begin() error {
	var from Digest
	for i, patch := range m.patches {
		h, err := ReadHeader(patch)
		switch {
		case err != nil:
			return err
		case i == 0:
			m.want, patch = h.To, io.TeeReader(patch, &m.ready)
		case DigestOf(h.To.Sum) != from:
			return ErrMismatch
		}
		if err := skipHead(patch); err != nil {
			return err
		}
		from = h.From
	}
	m.rows, m.step = rows.NewMerge(&m.ready, m.whole, m.patches), m.mergeRow
	return skipHead(m.whole)
}

func (m *merged) mergeRow() error {
	if err := m.rows.Step(); err != io.EOF {
		return err
	}
	m.step = nil
	if _, err := io.Copy(io.Discard, m.whole); err != nil { // only its end says that it is intact
		return err
	}
	if m.rows.Total() != m.want {
		return ErrMismatch
	}
	return nil
}

// skipHead reads the head of a snapshot that has rows.
func skipHead(snapshot io.Reader) error {
	first := make([]byte, 1)
	if _, err := io.ReadFull(snapshot, first); err != nil {
		return err
	}
	if !snaphead.AnnouncesRows(first) {
		return ErrMismatch
	}
	return snaphead.SkipToRows(io.MultiReader(bytes.NewReader(first), snapshot))
}

func unexpected(err error) error {
	if err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}
