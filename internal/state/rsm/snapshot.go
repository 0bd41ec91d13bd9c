package rsm

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"slices"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/rows"
)

// The body of a snapshot is the whole replicated state. Numbers are little-endian.
//
//	snapshot = version(1) index(8) time(8) sealed(8) rules(8) sections [rows] machine(rest)
//	sections = (tag(1) length(4) bytes)* sectionEnd(1)
//
// index shows to which snapshot a body belongs. Before DeployRules the version is plainSnapshot: it has exactly the first three sections,
// without tags and without sectionEnd. Only rowsSnapshot has rows, see package rows. Their earlier version is that of the cut.
const (
	plainSnapshot  = 4
	taggedSnapshot = 5
	rowsSnapshot   = 6
)

// The tags of sections. Only append to the list. A reader refuses a tag that it does not know.
const (
	sectionEnd      = iota
	sectionConfig   // see EncodeConfig
	sectionSessions // see Sessions.AppendTo
	sectionPending  // see appendPending
	sectionObject   // blank(1). Only objects have it. If blank is 1, no command has succeeded yet
	sectionBehavior // version(uvarint). Only groups that have switched to one have it
	sectionHorizon  // see Sessions.appendHorizon. Only groups that have had an implicit session have it
	sectionLedger   // see ledger.appendTo. Only groups that have had a record have it
	sectionCut      // see cut. Only groups that have had a request during or after a backup have it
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

// Head encodes everything but the rows and the machine, which Capture writes.
func (s *State) Head() []byte {
	tagged := s.Rules >= DeployRules
	b := append(make([]byte, 0, 384), plainSnapshot)
	for _, v := range [...]uint64{s.Index, uint64(s.Time), s.Sealed, uint64(s.Rules)} {
		b = binary.LittleEndian.AppendUint64(b, v)
	}
	section := func(tag byte, appendContent func([]byte) []byte) {
		if tagged {
			b = append(b, tag)
		}
		content := len(b) + 4
		b = appendContent(append(b, 0, 0, 0, 0))
		binary.LittleEndian.PutUint32(b[content-4:], uint32(len(b)-content))
	}
	section(sectionConfig, func(b []byte) []byte { return append(b, knownConfigOf(*s.Config).encoded...) })
	section(sectionSessions, s.sessions.AppendTo)
	section(sectionPending, s.appendPending)
	if !tagged {
		return b
	}
	if o := s.Object; o != nil {
		section(sectionObject, func(b []byte) []byte { return append(b, byte(1-min(1, len(o.data)))) })
	}
	if s.Behavior > 0 {
		section(sectionBehavior, func(b []byte) []byte { return binary.AppendUvarint(b, uint64(s.Behavior)) })
	}
	if s.sessions.highest > 0 {
		section(sectionHorizon, s.sessions.appendHorizon)
	}
	if s.Ledger != nil {
		section(sectionLedger, s.Ledger.appendTo)
	}
	if s.Cut != nil {
		section(sectionCut, s.Cut.appendTo)
	}
	if b[0] = taggedSnapshot; s.hasRows() {
		b[0] = rowsSnapshot
	}
	return append(b, sectionEnd)
}

// Capture returns a function that writes what follows the head of a snapshot. If inPlace is true, it must be called before the state changes.
// rules is the newest version that all readers know.
func (s *State) Capture(rules int) (write func(io.Writer) error, inPlace bool, err error) {
	if write, inPlace, err = s.captureMachine(rules); err != nil || !s.hasRows() {
		return write, inPlace, err
	}
	return s.afterRows(write), inPlace && s.Object == nil, nil // no command changes the machine that an object has written
}

func (s *State) captureMachine(rules int) (write func(io.Writer) error, inPlace bool, err error) {
	machine := s.Machine()
	if o := s.Object; o != nil {
		if data := o.data; len(data) > 0 {
			return func(w io.Writer) error { _, err := w.Write(data); return err }, false, nil
		}
		machine = s.Type.NewMachine() // for programs that read the state from an archive or a backup
	}
	if m, ok := Find[interface{ SnapshotUnder(rules int) }](machine); ok {
		m.SnapshotUnder(rules)
	}
	if m, ok := machine.(inPlaceMachine); ok {
		return m.SnapshotInPlace()
	}
	write, err = machine.Snapshot()
	return write, false, err
}

// Restore replaces the state by the one in the snapshot of an index. It reads r to its end. A machine that is large needs r to have a method
// Len, which returns how many bytes are left. After an error or a panic, the state must not be used any more.
func (s *State) Restore(r io.Reader, index uint64) error { return s.RestoreStored(r, index, nil) }

// RestoreStored is Restore for a snapshot whose rows may be on disk.
func (s *State) RestoreStored(r io.Reader, index uint64, open rows.Opener) error {
	s.Drop() // there may be too little memory for the old and the new state together
	o, blank, err := s.readHead(r, true)
	if err != nil {
		return err
	}
	if s.Index != index {
		return fmt.Errorf("the snapshot of index %d holds the state of index %d: %w", index, s.Index, ErrMalformed)
	}
	if err := s.followRules(s.Rules); err != nil {
		return err
	}
	machine := s.Build.adopt(s.Type.NewMachine())
	if err := s.checkBehavior(); err != nil {
		return err
	}
	if err := s.readRows(r, o, open); err != nil {
		return err
	}
	switch {
	case o == nil:
		if err := machine.Restore(r); err != nil {
			return fmt.Errorf("the machine cannot restore it: %w", err)
		}
	case !blank:
		if sized, ok := r.(interface{ Len() int }); ok {
			o.data, err = readBytes(r, min(sized.Len(), maxObjectBytes+1))
		} else {
			o.data, err = io.ReadAll(io.LimitReader(r, maxObjectBytes+1))
		}
		if err != nil {
			return err
		}
		if len(o.data) > maxObjectBytes {
			return fmt.Errorf("an object of more than %d bytes: %w", maxObjectBytes, ErrMalformed)
		}
	}
	if _, err := io.Copy(io.Discard, r); err != nil { // at the end, the store checks the CRC of the body
		return err
	}
	s.Object, s.begun, s.pristine, s.unreadable = o, 0, false, nil
	if o == nil {
		s.machine, s.unreadable = machine, s.findUnreadable(s.Timers.Operations())
		s.pristine = s.awaitsFirstCommand()
		machine.at(s.Meta(index))
	}
	return nil
}

// ReadConfig returns the configuration in a snapshot.
func ReadConfig(snapshot io.Reader) (group.Config, error) {
	var s State
	s.Init(Identity{}, group.Config{}, 0, 0)
	_, _, err := s.readHead(snapshot, true)
	return *s.Config, err
}

// PassInSnapshot does to the snapshot of an index what Pass does to a state: the entries up to a later index have no commands, so nothing else changes.
func PassInSnapshot(snapshot []byte, index, later uint64) error {
	if len(snapshot) < fixedHead || snapshot[0] < plainSnapshot || snapshot[0] > rowsSnapshot || binary.LittleEndian.Uint64(snapshot[1:]) != index {
		return fmt.Errorf("not a snapshot of index %d that this program reads: %w", index, ErrMalformed)
	}
	binary.LittleEndian.PutUint64(snapshot[1:], later)
	return nil
}

// Transplant reads the head of any group's snapshot, and returns it as the head of the first snapshot of another group. That group has s's
// index and configuration, no sessions, and the given seal. Its time continues from the later one of the two. The rest is left in r.
func (s *State) Transplant(r io.Reader, seal uint64) (head []byte, err error) {
	index, now := s.Index, s.Time
	if err := s.readForeignHead(r); err != nil {
		return nil, err
	}
	defer s.Drop()
	s.Index, s.Time, s.Sealed = index, max(s.Time, now), seal
	return s.Head(), s.followRules(s.Rules)
}

// readForeignHead reads enough of any group's snapshot for Head.
func (s *State) readForeignHead(r io.Reader) error {
	o, blank, err := s.readHead(r, false)
	if s.Object = o; o != nil && !blank {
		o.data = []byte{0} // Head only asks whether there is any
	}
	return err
}

// SkipHead reads a snapshot up to the machine's part.
func SkipHead(r io.Reader) error {
	s := State{sessions: new(Sessions)}
	_, _, err := s.readHead(r, false)
	if err == nil && s.rowsFollow {
		err = rows.Skip(r)
	}
	return err
}

// readHead restores what comes before the machine, and returns an object without data if the state is one. Without own, the snapshot may come
// from anywhere: then readHead skips the configuration and the sessions.
func (s *State) readHead(r io.Reader, own bool) (o *Object, blank bool, err error) {
	var fixed [fixedHead]byte
	if _, err := io.ReadFull(r, fixed[:]); err != nil {
		return nil, false, err
	}
	if s.rowsFollow = fixed[0] == rowsSnapshot; fixed[0] < plainSnapshot || fixed[0] > rowsSnapshot {
		return nil, false, fmt.Errorf("snapshot of version %d, this program reads %d to %d: %w", fixed[0], plainSnapshot, rowsSnapshot, ErrUnknownVersion)
	}
	var skipped []byte
	if !own {
		skipped = []byte{sectionConfig, sectionSessions}
	}
	sections, err := readSections(r, fixed[0] >= taggedSnapshot, skipped)
	if err != nil {
		return nil, false, err
	}
	if own {
		config, err := decodeKnownConfig(sections[sectionConfig])
		if err != nil {
			return nil, false, err
		}
		sessions, err := DecodeSessions(sections[sectionSessions], config.SessionTTL, config.MaxSessions)
		if err != nil {
			return nil, false, err
		}
		sessions.tag = uint32(sessionTag(s.Group))
		s.Config, s.sessions = config, sessions
	}
	if err := s.readPending(sections[sectionPending]); err != nil {
		return nil, false, err
	}
	s.Index, s.Time = binary.LittleEndian.Uint64(fixed[1:]), int64(binary.LittleEndian.Uint64(fixed[9:]))
	s.Sealed, s.Rules = binary.LittleEndian.Uint64(fixed[17:]), uint8(min(binary.LittleEndian.Uint64(fixed[25:]), 255))
	if s.rowsFollow && s.Rules < TableRules {
		return nil, false, fmt.Errorf("snapshot: rows under rules of version %d: %w", s.Rules, ErrMalformed)
	}
	s.Behavior = 0
	if b := sections[sectionBehavior]; b != nil {
		version, rest, ok := readBehavior(b)
		if s.Behavior = version; !ok || len(rest) > 0 || s.Rules < DeployRules {
			return nil, false, fmt.Errorf("snapshot: the section of the behavior: %w", ErrMalformed)
		}
	}
	// A group that begins with this state must not apply these commands again, even if it has the same tag.
	if b := sections[sectionHorizon]; b != nil && (s.Rules < DeployRules || !s.sessions.readHorizon(b, own)) {
		return nil, false, fmt.Errorf("snapshot: the section of the horizon: %w", ErrMalformed)
	}
	if s.Cut, err = readCut(sections[sectionCut]); err != nil { // also of another group: it may be recovered during a backup
		return nil, false, err
	}
	if err := s.readLedger(sections[sectionLedger], !own); err != nil {
		return nil, false, err
	}
	if b := sections[sectionObject]; b != nil {
		if len(b) != 1 || s.Rules < DeployRules {
			return nil, false, fmt.Errorf("snapshot: the section of an object: %w", ErrMalformed)
		}
		return new(Object), b[0] == 1, nil
	}
	return nil, false, nil
}

// readSections returns the sections by their tags, without the skipped ones.
func readSections(r io.Reader, tagged bool, skipped []byte) (sections [sectionTags][]byte, err error) {
	var b [4]byte
	for tag := byte(sectionConfig); tagged || tag <= sectionPending; tag++ {
		if tagged {
			if _, err := io.ReadFull(r, b[:1]); err != nil || b[0] == sectionEnd {
				return sections, err
			}
			if b[0] >= sectionTags {
				return sections, fmt.Errorf("snapshot: a section with tag %d: %w", b[0], ErrUnknownVersion)
			}
			if b[0] < tag {
				return sections, fmt.Errorf("snapshot: section %d is out of order: %w", b[0], ErrMalformed)
			}
			tag = b[0]
		}
		if _, err := io.ReadFull(r, b[:]); err != nil {
			return sections, err
		}
		n := binary.LittleEndian.Uint32(b[:])
		if n > MaxHeadBytes || tag >= sectionPending && tag < sectionLedger && n > maxPendingBytes {
			return sections, fmt.Errorf("snapshot: a section of %d bytes: %w", n, ErrMalformed)
		}
		if slices.Contains(skipped, tag) {
			_, err = io.CopyN(io.Discard, r, int64(n))
		} else if whole, ok := r.(*bytes.Buffer); ok && tag < sectionLedger && whole.Len() >= int(n) { // nothing keeps a part of these
			sections[tag] = whole.Next(int(n))
		} else {
			sections[tag], err = readBytes(r, int(n))
		}
		if err != nil {
			return sections, err
		}
	}
	return sections, nil
}

// readBytes reads n bytes. It allocates not much more memory than bytes arrive.
func readBytes(r io.Reader, n int) ([]byte, error) {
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
