// Package snaphead has the format of what comes before the rows and the machine in a snapshot. It knows the sections only by their tags.
// Each belongs to a part of the state, which encodes it.
package snaphead

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/base/feature"
)

// The body of a snapshot is the whole replicated state. Numbers are little-endian.
//
//	snapshot = version(1) index(8) time(8) sealed(8) rules(8) sections [rows] machine(rest)
//	sections = (tag(1) length(4) bytes)* sectionEnd(1)
//
// index shows to which snapshot a body belongs. Without feature.TaggedSnapshots the version is plainSnapshot: it has exactly the first three sections,
// without tags and without sectionEnd. Only rowsSnapshot has rows, see package rows. Their earlier version is that of the cut.
const (
	plainSnapshot  = 4
	taggedSnapshot = 5
	rowsSnapshot   = 6
)

// The tags of sections. Only append to the list. A reader refuses a tag that it does not know.
const (
	sectionEnd      = iota
	SectionConfig   // see EncodeConfig
	SectionSessions // see Sessions.AppendTo
	SectionPending  // see schedule.AppendPending
	SectionObject   // blank(1). Only objects have it. If blank is 1, no command has succeeded yet
	SectionBehavior // version(uvarint). Only groups that have switched to one have it
	SectionHorizon  // see Sessions.AppendHorizon. Only groups that have had an implicit session have it
	SectionLedger   // see Ledger.AppendTo. Only groups that have had a record have it
	SectionCut      // see backupcut.Cut. Only groups that have had a request during or after a backup have it
	sectionTags
)

// fixedHead is the length of what comes before the sections.
const fixedHead = 1 + 4*8

const (
	// MaxHeadBytes limits what comes before the machine in a snapshot.
	MaxHeadBytes = 1 << 30
	// maxPendingBytes is more than timers and effects can have, see package timers.
	maxPendingBytes = 192 << 20
)

// PassInSnapshot does to the snapshot of an index what rsm.State.Pass does to a state: the entries up to a later index have no commands, so nothing else changes.
func PassInSnapshot(snapshot []byte, index, later uint64) error {
	if len(snapshot) < fixedHead || snapshot[0] < plainSnapshot || snapshot[0] > rowsSnapshot || binary.LittleEndian.Uint64(snapshot[1:]) != index {
		return fmt.Errorf("not a snapshot of index %d that this program reads: %w", index, binfmt.ErrMalformed)
	}
	binary.LittleEndian.PutUint64(snapshot[1:], later)
	return nil
}

// HasRows looks at the beginning of a snapshot.
func HasRows(snapshot *bufio.Reader) bool {
	version, _ := snapshot.Peek(1)
	return len(version) > 0 && version[0] == rowsSnapshot
}

// SkipToRows reads the head of a snapshot that has rows.
func SkipToRows(snapshot io.Reader) error {
	var all [sectionTags]byte
	for tag := range all {
		all[tag] = byte(tag)
	}
	_, err := io.CopyN(io.Discard, snapshot, fixedHead)
	if err == nil {
		_, err = readSections(snapshot, true, all[:])
	}
	return err
}

// Fixed is what every snapshot has before its sections.
type Fixed struct {
	Index      uint64
	Time       int64
	Sealed     uint64
	Rules      uint8
	RowsFollow bool
}

// Sections has the sections of a head by their tags. One that is absent is nil.
type Sections [sectionTags][]byte

// A Builder encodes a head.
type Builder struct {
	b      []byte
	tagged bool
}

// NewBuilder begins a head in an empty buffer, which may be nil.
func NewBuilder(buffer []byte, f Fixed) Builder {
	version, tagged := byte(plainSnapshot), feature.TaggedSnapshots.In(f.Rules)
	if tagged {
		version = taggedSnapshot + binfmt.ByteOf(f.RowsFollow)
	}
	b := append(buffer, version)
	for _, v := range [...]uint64{f.Index, uint64(f.Time), f.Sealed, uint64(f.Rules)} {
		b = binary.LittleEndian.AppendUint64(b, v)
	}
	return Builder{b: b, tagged: tagged}
}

// Add appends a section, unless the version of the snapshot has no such section. The tags must rise.
func (h *Builder) Add(tag byte, appendContent func([]byte) []byte) {
	if h.tagged {
		h.b = append(h.b, tag)
	} else if tag > SectionPending {
		return
	}
	content := len(h.b) + 4
	h.b = appendContent(append(h.b, 0, 0, 0, 0))
	binary.LittleEndian.PutUint32(h.b[content-4:], uint32(len(h.b)-content))
}

// Finish returns the head.
func (h *Builder) Finish() []byte {
	if h.tagged {
		return append(h.b, sectionEnd)
	}
	return h.b
}

// DropLast removes the last section from a tagged head, in place. content is that of the section.
func DropLast(head, content []byte) []byte {
	const around = 1 + 4 + 1 // its tag and length, and sectionEnd
	return append(head[:len(head)-len(content)-around], sectionEnd)
}

// AnnouncesRows reports whether rows follow the head with which a snapshot begins.
func AnnouncesRows(snapshot []byte) bool { return len(snapshot) > 0 && snapshot[0] == rowsSnapshot }

// ReadHead reads a head, without the sections that have the skipped tags. What follows it is left in r.
func ReadHead(r io.Reader, skipped ...byte) (Fixed, Sections, error) {
	var b [fixedHead]byte
	if _, err := io.ReadFull(r, b[:]); err != nil {
		return Fixed{}, Sections{}, err
	}
	if b[0] < plainSnapshot || b[0] > rowsSnapshot {
		return Fixed{}, Sections{}, fmt.Errorf("snapshot of version %d, this program reads %d to %d: %w", b[0], plainSnapshot, rowsSnapshot, binfmt.ErrUnknownVersion)
	}
	number := func(i int) uint64 { return binary.LittleEndian.Uint64(b[1+8*i:]) }
	f := Fixed{Index: number(0), Time: int64(number(1)), Sealed: number(2), Rules: uint8(min(number(3), 255)), RowsFollow: b[0] == rowsSnapshot}
	sections, err := readSections(r, b[0] >= taggedSnapshot, skipped)
	if err == nil && f.RowsFollow && !feature.Tables.In(f.Rules) {
		err = fmt.Errorf("snapshot: rows under rules of version %d: %w", f.Rules, binfmt.ErrMalformed)
	}
	return f, sections, err
}

// readSections returns the sections by their tags, without the skipped ones.
func readSections(r io.Reader, tagged bool, skipped []byte) (sections Sections, err error) {
	var b [4]byte
	for tag := byte(SectionConfig); tagged || tag <= SectionPending; tag++ {
		if tagged {
			if _, err := io.ReadFull(r, b[:1]); err != nil || b[0] == sectionEnd {
				return sections, err
			}
			if b[0] >= sectionTags {
				return sections, fmt.Errorf("snapshot: a section with tag %d: %w", b[0], binfmt.ErrUnknownVersion)
			}
			if b[0] < tag {
				return sections, fmt.Errorf("snapshot: section %d is out of order: %w", b[0], binfmt.ErrMalformed)
			}
			tag = b[0]
		}
		if _, err := io.ReadFull(r, b[:]); err != nil {
			return sections, err
		}
		n := binary.LittleEndian.Uint32(b[:])
		if n > MaxHeadBytes || tag >= SectionPending && tag < SectionLedger && n > maxPendingBytes {
			return sections, fmt.Errorf("snapshot: a section of %d bytes: %w", n, binfmt.ErrMalformed)
		}
		if slices.Contains(skipped, tag) {
			_, err = io.CopyN(io.Discard, r, int64(n))
		} else if whole, ok := r.(*bytes.Buffer); ok && tag < SectionLedger && whole.Len() >= int(n) { // nothing keeps a part of these
			sections[tag] = whole.Next(int(n))
		} else {
			sections[tag], err = ReadBytes(r, int(n))
		}
		if err != nil {
			return sections, err
		}
	}
	return sections, nil
}

// ReadBytes reads n bytes. It allocates not much more memory than bytes arrive.
func ReadBytes(r io.Reader, n int) ([]byte, error) {
	b := make([]byte, 0, min(n, 64<<10))
	for len(b) < n {
		b = slices.Grow(b, min(n-len(b), len(b)))
		got, err := io.ReadFull(r, b[len(b):min(n, cap(b))])
		if b = b[:len(b)+got]; err != nil {
			return nil, err
		}
	}
	return b, nil
}
