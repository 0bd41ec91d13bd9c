package rsm

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/raftfleet/raftfleet/internal/data/rows"
)

// A backup reads one group after another, while messages and transactions go on. To get a consistent cut, it first gives all nodes a new number, as in the
// algorithm of Lai and Yang. Every request between groups has the newest number that its nodes know. Before a group serves the first request with a new
// number, it saves its state, and the backup takes that instead of the present one. So the backup has the effect of no request whose cause it lacks.
//
// The number of a backup that runs is odd. The next one says that it is over.

const (
	// maxSavedBytes limits the state of a state machine that is saved for a backup.
	maxSavedBytes = 256 << 20
	// savedTime is the longest that a group that has ended lingers for a backup. After each cutPause its leader looks whether that is over.
	savedTime = 24 * time.Hour
	cutPause  = 30 * time.Second
)

// Cut is nil in a group that has seen no backup. It is the section of a snapshot: number since until saved(rest).
type Cut struct {
	number uint64
	since  uint64 // the number before. The saved state belongs to all backups in between
	until  int64
	saved  []byte       // a snapshot, nil if there is none. Those of state machines may differ between members
	rows   *rows.Memory // of that snapshot, which leaves them out. nil if it has none
}

// Number returns the newest number that the group has seen.
func (c *Cut) Number() uint64 {
	if c == nil {
		return 0
	}
	return c.number
}

// passesCut reports whether moveCut must come before a request. What callers ask concerns only one group.
func (c *Cut) passesCut(t Terms, r *Request) bool {
	return t.Cut > c.Number() && r.Kind != RequestCommand && r.Kind != RequestCollect
}

func (s *State) moveCut(number uint64) {
	next := &Cut{number: number, since: s.Cut.Number(), until: s.Time + int64(savedTime)}
	if s.Cut = nil; number%2 == 1 {
		if next.saved = s.save(); next.savesRows() {
			next.rows = s.Object.frozenRows()
		}
	}
	s.Cut = next
}

// save returns a snapshot, or nil if the machine cannot write one, or it is too large.
func (s *State) save() (saved []byte) {
	defer func() {
		if recover() != nil {
			saved = nil
		}
	}()
	write, _, err := s.captureMachine(int(s.Rules))
	b := bytes.NewBuffer(s.Head())
	if err != nil || write(io.MultiWriter(&limitedWriter{maxSavedBytes}, b)) != nil {
		return nil
	}
	return b.Bytes()
}

// GiveUp drops the saved state, so that AtCut fails at this member.
func (c *Cut) GiveUp() {
	if c != nil {
		c.since, c.saved, c.rows = c.number, nil, nil
	}
}

func (c *Cut) appendTo(dst []byte) []byte {
	return append(appendNumbers(dst, c.number, c.since, uint64(c.until)), c.saved...)
}

// readCut returns nil for a snapshot without the section.
func readCut(b []byte) (*Cut, error) {
	if b == nil {
		return nil, nil
	}
	in := reader{rest: b}
	c := &Cut{number: in.uvarint(), since: in.uvarint(), until: int64(in.uvarint())}
	if in.failed {
		return nil, fmt.Errorf("snapshot: the section of the cut: %w", ErrMalformed)
	}
	if len(in.rest) > 0 {
		c.saved = in.rest
	}
	return c, nil
}

// ErrCutOvertaken is returned by AtCut if the group has seen a later backup.
var ErrCutOvertaken = errors.New("another backup began meanwhile, the node of this one was out of reach, or a member with rows on disk was restarted or moved, so the group has not kept its state for it: try again")

// AtCut returns what belongs into the backup with a number: the given snapshot, or the one that is saved in it. newest is the group's number.
func AtCut(snapshot io.Reader, number uint64) (state io.Reader, saved bool, newest uint64, err error) {
	var read bytes.Buffer
	in := io.TeeReader(snapshot, &read)
	var fixed [fixedHead]byte
	if _, err := io.ReadFull(in, fixed[:]); err != nil {
		return nil, false, 0, err
	}
	var c *Cut
	if fixed[0] == taggedSnapshot || fixed[0] == rowsSnapshot {
		sections, err := readSections(in, true, []byte{sectionConfig, sectionSessions, sectionPending, sectionLedger})
		if err == nil {
			c, err = readCut(sections[sectionCut])
		}
		if err != nil {
			return nil, false, 0, err
		}
	}
	switch {
	case c == nil || c.number < number:
		return io.MultiReader(&read, snapshot), false, 0, nil
	case c.since >= number || c.number%2 == 0:
		return nil, false, c.number, ErrCutOvertaken
	case c.saved == nil:
		return nil, false, c.number, fmt.Errorf("it exchanges messages, so it must keep a copy of its state during a backup, and that cannot be encoded in %d MiB: split it", maxSavedBytes>>20)
	case c.savesRows():
		state, err = c.savedWithRows(snapshot)
		return state, true, c.number, err
	}
	_, err = io.Copy(io.Discard, snapshot) // at the end, the store checks the CRC
	return bytes.NewReader(c.saved), true, c.number, err
}
