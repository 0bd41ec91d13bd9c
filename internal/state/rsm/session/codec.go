package session

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/binfmt"
)

// The session table in a snapshot. All numbers are varints. Sessions and answers are in the table's order, which is the same on all
// members, so equal tables have equal bytes.
//
//	version   3, or 4 if a session has an owner
//	now       newest log time seen
//	first     the session that its next command opens, 0 if it was opened
//	count     sessions, each:
//	  id, now - active, floor, and in version 4 the owner
//	  count   slots: the last sequence of each
//	count     kept answers, each:
//	  session, slot, length, bytes
const (
	sessionTableVersion = 3
	ownersVersion       = 4
)

// AppendTo appends the encoded table to dst.
func (t *Sessions) AppendTo(dst []byte) []byte {
	version := byte(sessionTableVersion)
	if t.hasOwners() {
		version = ownersVersion
	}
	dst = append(dst, version)
	dst = binary.AppendVarint(dst, t.now)
	dst = binary.AppendUvarint(dst, t.first)
	dst = binary.AppendUvarint(dst, uint64(t.count))
	for s := t.oldest; s != nil; s = s.newer {
		dst = binary.AppendUvarint(dst, s.id)
		dst = binary.AppendUvarint(dst, uint64(t.now-s.active))
		dst = binary.AppendUvarint(dst, s.floor)
		if version == ownersVersion {
			dst = binary.AppendUvarint(dst, uint64(s.owner))
		}
		dst = binary.AppendUvarint(dst, uint64(len(s.slots)))
		for _, last := range s.slots {
			dst = binary.AppendUvarint(dst, last.sequence)
		}
	}
	answers := 0
	for last := t.oldestAnswer; last != nil; last = last.newer {
		answers++
	}
	dst = binary.AppendUvarint(dst, uint64(answers))
	for last := t.oldestAnswer; last != nil; last = last.newer {
		dst = binary.AppendUvarint(dst, last.session.id)
		dst = binary.AppendUvarint(dst, uint64(SlotOf(last.sequence)))
		dst = binary.AppendUvarint(dst, uint64(len(last.answer)))
		dst = append(dst, last.answer...)
	}
	return dst
}

// DecodeSessions decodes all of b. It copies the answers. There may be more sessions than limit: they stay until they expire.
func DecodeSessions(b []byte, ttl time.Duration, limit int) (*Sessions, error) {
	if len(b) == 0 {
		return nil, fmt.Errorf("read the session table: no bytes: %w", binfmt.ErrMalformed)
	}
	if b[0] != sessionTableVersion && b[0] != ownersVersion {
		return nil, fmt.Errorf("read the session table: version %d, this program knows %d and %d: %w", b[0], sessionTableVersion, ownersVersion, binfmt.ErrUnknownVersion)
	}
	r := binfmt.Reader{Rest: b[1:]}
	t := NewSessions(ttl, limit)
	t.now, t.first = r.Varint(), r.Uvarint()
	for range r.Uvarint() {
		if t.readSession(&r, b[0]); r.Failed {
			break
		}
	}
	for range r.Uvarint() {
		if t.readAnswer(&r); r.Failed {
			break
		}
	}
	if r.Failed || len(r.Rest) != 0 || b[0] == ownersVersion && !t.hasOwners() {
		return nil, fmt.Errorf("read the session table: byte %d of %d is not as expected: %w", len(b)-len(r.Rest), len(b), binfmt.ErrMalformed)
	}
	return t, nil
}

func (t *Sessions) readSession(r *binfmt.Reader, version byte) {
	id, idle, floor := r.Uvarint(), r.Uvarint(), r.Uvarint()
	s := &session{id: id, active: t.now - int64(idle), floor: floor}
	if version == ownersVersion {
		s.owner = uint32(r.Uvarint())
	}
	slots := r.Uvarint()
	inOrder := int64(idle) >= 0 && s.active <= t.now && (t.newest == nil || s.active >= t.newest.active) // the list is sorted by time
	if r.Failed || !inOrder || slots > SessionSlots || t.find(id) != nil {
		r.Failed = true
		return
	}
	for range slots {
		sequence := r.Uvarint()
		if r.Failed {
			return
		}
		t.addSlot(s, sequence)
	}
	t.insert(s)
}

func (t *Sessions) readAnswer(r *binfmt.Reader) {
	s, at, answer := t.find(r.Uvarint()), r.Uvarint(), r.Next()
	if r.Failed || s == nil || !s.lacksAnswer(at) || len(answer) > t.maxBytes-t.bytes {
		r.Failed = true
		return
	}
	t.keep(s.slots[at], append([]byte{}, answer...))
}

// lacksAnswer reports whether the session has applied a command in a slot, and keeps no answer for it.
func (s *session) lacksAnswer(at uint64) bool {
	return at < uint64(len(s.slots)) && s.slots[at].answer == nil && SlotOf(s.slots[at].sequence) == int(at)
}

// AppendHorizon appends what the table knows about implicit sessions beside the sessions: highest, and highest - horizon.
func (t *Sessions) AppendHorizon(dst []byte) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(dst, t.highest), t.highest-t.horizon)
}

// ReadHorizon reads all of b. If the table is not the one that wrote it, all sessions of that one count as ended.
func (t *Sessions) ReadHorizon(b []byte, own bool) bool {
	r := binfmt.Reader{Rest: b}
	highest, below := r.Uvarint(), r.Uvarint()
	if r.Failed || len(r.Rest) > 0 || highest <= leastImplicit || below > highest {
		return false
	}
	if t.highest, t.horizon = highest, highest; own {
		t.horizon -= below
	}
	return true
}
