// Package backupcut keeps the state of a group for a backup. It has a section of the snapshot, and changes only when an entry is applied.
//
// A backup reads one group after another, while messages and transactions go on. To get a consistent cut, it first gives all nodes a new number, as in the
// algorithm of Lai and Yang. Every request between groups has the newest number that its nodes know. Before a group serves the first request with a new
// number, it saves its state, and the backup takes that instead of the present one. So the backup has the effect of no request whose cause it lacks.
//
// The number of a backup that runs is odd. The next one says that it is over.
package backupcut

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/snaphead"
)

const (
	// MaxSavedBytes limits the state of a state machine that is saved for a backup.
	MaxSavedBytes = 256 << 20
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

// GiveUp drops the saved state, so that AtCut fails at this member.
func (c *Cut) GiveUp() {
	if c != nil {
		c.since, c.saved, c.rows = c.number, nil, nil
	}
}

// AppendTo appends the section of a snapshot.
func (c *Cut) AppendTo(dst []byte) []byte {
	return append(binfmt.AppendNumbers(dst, c.number, c.since, uint64(c.until)), c.saved...)
}

// ReadCut returns nil for a snapshot without the section.
func ReadCut(b []byte) (*Cut, error) {
	if b == nil {
		return nil, nil
	}
	in := binfmt.Reader{Rest: b}
	c := &Cut{number: in.Uvarint(), since: in.Uvarint(), until: int64(in.Uvarint())}
	if in.Failed {
		return nil, fmt.Errorf("snapshot: the section of the cut: %w", binfmt.ErrMalformed)
	}
	if len(in.Rest) > 0 {
		c.saved = in.Rest
	}
	return c, nil
}

// ErrCutOvertaken is returned by AtCut if the group has seen a later backup.
var ErrCutOvertaken = errors.New("another backup began meanwhile, the node of this one was out of reach, or a member with rows on disk was restarted or moved, so the group has not kept its state for it: try again")

// KeepsRowsForBackup reports whether the state has an earlier version of its rows. See Stage for how that ends.
func (c *Cut) KeepsRowsForBackup() bool { return c != nil && c.rows != nil }

// AtCut returns what belongs into the backup with a number: the given snapshot, or the one that is saved in it. newest is the group's number.
func AtCut(snapshot io.Reader, number uint64) (state io.Reader, saved bool, newest uint64, err error) {
	var read bytes.Buffer
	c, err := In(io.TeeReader(snapshot, &read))
	if err != nil {
		return nil, false, 0, err
	}
	switch {
	case c == nil || c.number < number:
		return io.MultiReader(&read, snapshot), false, 0, nil
	case c.since >= number || c.number%2 == 0:
		return nil, false, c.number, ErrCutOvertaken
	case c.saved == nil:
		return nil, false, c.number, fmt.Errorf("it exchanges messages, so it must keep a copy of its state during a backup, and that cannot be encoded in %d MiB: split it", MaxSavedBytes>>20)
	case c.savesRows():
		state, err = c.savedWithRows(snapshot)
		return state, true, c.number, err
	}
	_, err = io.Copy(io.Discard, snapshot) // at the end, the store checks the CRC
	return bytes.NewReader(c.saved), true, c.number, err
}

// Passes reports whether the cut must move before a request. What callers ask concerns only one group.
func (c *Cut) Passes(number uint64, kind protocol.RequestKind) bool {
	return number > c.Number() && kind != protocol.RequestCommand && kind != protocol.RequestCollect
}

// Next returns the cut with a higher number. If that is the number of a backup that runs, it keeps the snapshot and the rows that save returns.
func (c *Cut) Next(number uint64, now int64, save func() ([]byte, *rows.Memory)) *Cut {
	next := &Cut{number: number, since: c.Number(), until: now + int64(savedTime)}
	if next.runs() {
		next.saved, next.rows = save()
	}
	return next
}

func (c *Cut) runs() bool { return c.Number()%2 == 1 }

// OwedUntil returns until when a group that has ended must linger for a backup, 0 if it need not.
func (c *Cut) OwedUntil() int64 {
	if c.runs() {
		return c.until
	}
	return 0
}

// NextLook returns when the leader of a group that lingers only for this backup looks whether it is over.
func (c *Cut) NextLook(now int64) int64 { return min(c.until, now+int64(cutPause)) }

// SavedBytes returns the size of the saved snapshot without its rows.
func (c *Cut) SavedBytes() int {
	if c == nil {
		return 0
	}
	return len(c.saved)
}

// Rows returns the rows of the saved snapshot, nil if it has none.
func (c *Cut) Rows() *rows.Memory {
	if c == nil {
		return nil
	}
	return c.rows
}

// RestoreRows takes the earlier version of the rows in a snapshot, which may be nil.
func (c *Cut) RestoreRows(earlier *rows.Memory) {
	if !c.savesRows() { // a copy of the group has dropped the cut, and left the rows as they were
		return
	}
	if c.rows = earlier; earlier == nil {
		c.GiveUp()
	}
}

func (c *Cut) savesRows() bool { return c != nil && snaphead.AnnouncesRows(c.saved) }

// savedWithRows returns the saved snapshot. rest is what follows the head of the present one.
func (c *Cut) savedWithRows(rest io.Reader) (io.Reader, error) {
	machine := bytes.NewReader(c.saved)
	if err := snaphead.SkipToRows(machine); err != nil {
		return nil, err
	}
	return io.MultiReader(bytes.NewReader(c.saved[:len(c.saved)-machine.Len()]), rows.Earlier(rest), machine), nil
}
