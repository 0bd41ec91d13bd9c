package rsm

import (
	"bufio"
	"errors"
	"fmt"
	"io"

	"github.com/raftfleet/raftfleet/internal/data/rows"
)

// Each member decides by itself when its rows go to the disk. That changes only the snapshots that it stores, see CaptureStored.

// ErrUnreadRows marks the error of rows on disk that could not be read.
var ErrUnreadRows = errors.New("the member cannot read its tables")

func (o *Object) ownRows() *rows.Memory {
	if o == nil {
		return nil
	}
	return o.rows
}

// RowsOnDisk returns nil if all rows are in memory.
func (o *Object) RowsOnDisk() rows.Disk { return o.ownRows().Disk() }

// BufferedRows is rows.Memory.Buffered.
func (o *Object) BufferedRows() (top, frozen int64) { return o.ownRows().Buffered() }

// RowsErr must be asked after rows were read. Unless it returns nil, some may have seemed to be missing.
func (o *Object) RowsErr() error {
	if err := o.ownRows().Err(); err != nil {
		return fmt.Errorf("%w: %w", ErrUnreadRows, err)
	}
	return nil
}

// CutIsVolatile reports whether the state keeps rows for a backup that its stored snapshots lack.
func (s *State) CutIsVolatile() bool {
	return s.Cut.KeepsRowsForBackup() && (s.Cut.rows.Disk() != nil || s.Object.RowsOnDisk() != nil)
}

// CaptureStored is Head and Capture for the snapshot that a member stores. If the rows are on disk, or create is not nil, that has only their changes,
// which the caller passes to the disk afterwards. Then no query may run during the call.
func (s *State) CaptureStored(rules int, create func() rows.Disk) (head []byte, write func(io.Writer) error, inPlace bool, changes *rows.Frozen, err error) {
	if o := s.Object; o != nil && o.incomplete != nil {
		return nil, nil, false, nil, o.incomplete
	}
	if s.Object.RowsOnDisk() != nil && s.Object.Rows().Total().Rows == 0 {
		s.Object.rows = new(rows.Memory)
		s.Object.Forget()
	} else if s.Object.RowsOnDisk() != nil || create != nil {
		changes = s.Object.rows.Freeze(create)
	}
	if s.CutIsVolatile() {
		defer func(kept Cut) { *s.Cut = kept }(*s.Cut)
		s.Cut.GiveUp()
	}
	if changes == nil {
		write, inPlace, err = s.Capture(rules)
		return s.Head(), write, inPlace, nil, err
	}
	machine, _, err := s.captureMachine(rules)
	return s.Head(), func(w io.Writer) error {
		if err := changes.WriteDelta(w); err != nil {
			return err
		}
		return machine(w)
	}, false, changes, err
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
