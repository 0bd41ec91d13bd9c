package rsm

import (
	"bytes"
	"fmt"
	"io"

	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/base/bufpool"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/state/rsm/backupcut"
	"github.com/raftfleet/raftfleet/internal/state/rsm/object"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
	"github.com/raftfleet/raftfleet/internal/state/rsm/schedule"
	"github.com/raftfleet/raftfleet/internal/state/rsm/snaphead"
)

// Capture returns a function that writes what follows the head of a snapshot. If inPlace is true, it must be called before the state changes.
// rules is the newest version that all readers know.
func (s *State) Capture(rules int) (write func(io.Writer) error, inPlace bool, err error) {
	if write, inPlace, err = s.CaptureMachine(rules); err != nil || !s.hasRows() {
		return write, inPlace, err
	}
	return s.afterRows(write), inPlace && s.Object == nil, nil // no command changes the machine that an object has written
}

// WriteBody writes what Capture would, but at once. That saves a copy of the rows, which must not be on disk.
func (s *State) WriteBody(w io.Writer, rules int) error {
	write, _, err := s.CaptureMachine(rules)
	if err == nil && s.hasRows() {
		err = rows.Write(w, s.Cut.Rows(), s.Object.Store())
	}
	if err != nil {
		return err
	}
	return write(w)
}

// Restore replaces the state by the one in the snapshot of an index. It reads r to its end. A machine that is large needs r to have a method
// Len, which returns how many bytes are left. After an error or a panic, the state must not be used any more.
func (s *State) Restore(r io.Reader, index uint64) error { return s.RestoreStored(r, index, nil) }

// CutIsVolatile reports whether the state keeps rows for a backup that its stored snapshots lack.
func (s *State) CutIsVolatile() bool {
	return s.Cut.KeepsRowsForBackup() && (s.Cut.Rows().Disk() != nil || s.Object.RowsOnDisk() != nil)
}

// CaptureMachine is Capture without the rows.
func (s *State) CaptureMachine(rules int) (write func(io.Writer) error, inPlace bool, err error) {
	if s.Object == nil {
		return program.Capture(s.Machine(), rules)
	}
	if data := s.Object.Data(); len(data) > 0 {
		return func(w io.Writer) error { _, err := w.Write(data); return err }, false, nil
	}
	return program.Capture(s.Type.NewMachine(), rules) // for programs that read the state from an archive or a backup
}

// CaptureStored is Head and Capture for the snapshot that a member stores. If the rows are on disk, or create is not nil, that has only their changes,
// which the caller passes to the disk afterwards. Then no query may run during the call.
func (s *State) CaptureStored(rules int, create func() rows.Disk) (head []byte, write func(io.Writer) error, inPlace bool, changes *rows.Frozen, err error) {
	if o := s.Object; o != nil && o.Incomplete != nil {
		return nil, nil, false, nil, o.Incomplete
	}
	changes = s.Object.FreezeChanges(create)
	if s.CutIsVolatile() {
		defer func(kept backupcut.Cut) { *s.Cut = kept }(*s.Cut)
		s.Cut.GiveUp()
	}
	if changes == nil {
		write, inPlace, err = s.Capture(rules)
		return s.Head(), write, inPlace, nil, err
	}
	machine, _, err := s.CaptureMachine(rules)
	return s.Head(), func(w io.Writer) error {
		if err := changes.WriteDelta(w); err != nil {
			return err
		}
		return machine(w)
	}, false, changes, err
}

// hasRows reports whether rows follow the head of the state's snapshot.
func (s *State) hasRows() bool {
	return s.rowsFollow || s.Object.Rows().Total().Rows > 0 || s.Cut.KeepsRowsForBackup()
}

// afterRows returns a function that writes the rows as they are now, and then calls write.
func (s *State) afterRows(write func(io.Writer) error) func(io.Writer) error {
	earlier, present := s.Cut.Rows(), s.Object.PinnedRows()
	return func(w io.Writer) error {
		if err := rows.Write(w, earlier, present); err != nil {
			return err
		}
		return write(w)
	}
}

// savedScratchBytes is the size up to which a saved state is made without garbage.
const savedScratchBytes = 64 << 10

// save returns a snapshot for a backup, and the rows that it leaves out. It returns nil if the machine cannot write one, or it is too large.
func (s *State) save() (saved []byte, savedRows *rows.Memory) {
	defer func() {
		if recover() != nil {
			saved, savedRows = nil, nil
		}
	}()
	write, _, err := s.CaptureMachine(int(s.Rules))
	if err != nil {
		return nil, nil
	}
	scratch := bufpool.New(savedScratchBytes)
	defer scratch.Release()
	b := bytes.NewBuffer(scratch.Bytes)
	s.WriteHead(b)
	if write(io.MultiWriter(&program.LimitedWriter{Left: backupcut.MaxSavedBytes}, b)) != nil {
		return nil, nil
	}
	if saved = b.Bytes(); b.Cap() == cap(scratch.Bytes) { // it has not outgrown the scratch memory
		saved = bytes.Clone(saved)
	}
	return saved, s.Object.FrozenRows()
}

// RestoreStored is Restore for a snapshot whose rows may be on disk.
func (s *State) RestoreStored(r io.Reader, index uint64, open rows.Opener) error {
	s.Drop() // there may be too little memory for the old and the new state together
	h, err := s.readHead(r, true)
	if err != nil {
		return err
	}
	if s.Index != index {
		return fmt.Errorf("the snapshot of index %d holds the state of index %d: %w", index, s.Index, binfmt.ErrMalformed)
	}
	if err := s.followRules(s.Rules); err != nil {
		return err
	}
	machine := s.Build.Adopt(s.Type.NewMachine())
	if err := s.checkBehavior(); err != nil {
		return err
	}
	store, err := s.readRows(r, open) // a state machine can only have those of an earlier life
	if err != nil {
		return err
	}
	var data []byte
	if !h.isObject {
		if err := machine.Restore(r); err != nil {
			return fmt.Errorf("the machine cannot restore it: %w", err)
		}
	} else if !h.blank {
		if data, err = readObjectData(r); err != nil {
			return err
		}
	}
	if _, err := io.Copy(io.Discard, r); err != nil { // at the end, the store checks the CRC of the body
		return err
	}
	s.begun, s.unreadable = 0, nil
	s.BecomeActive()
	if h.isObject {
		s.Object = object.Restored(data, store)
		return nil
	}
	s.machine, s.unreadable = machine, schedule.FindUnreadable(&s.Timers, &s.Build, s.Timers.Operations())
	if s.awaitsFirstCommand() {
		s.BecomeNew()
	} else if s.awaitsCreation() {
		s.SeemNew()
	}
	machine.At(s.present(s.Meta(index)))
	return nil
}

// readRows reads what follows the head, if that announces rows. Otherwise it returns nil.
func (s *State) readRows(r io.Reader, open rows.Opener) (*rows.Memory, error) {
	if !s.rowsFollow {
		return nil, nil
	}
	store := new(rows.Memory)
	earlier, err := store.Read(r, open, nil)
	if s.rowsFollow = false; err != nil {
		return nil, fmt.Errorf("snapshot: %w", err)
	}
	s.Cut.RestoreRows(earlier)
	return store, nil
}

func readObjectData(r io.Reader) (data []byte, err error) {
	if sized, ok := r.(interface{ Len() int }); ok {
		data, err = snaphead.ReadBytes(r, min(sized.Len(), object.MaxObjectBytes+1))
	} else {
		data, err = io.ReadAll(io.LimitReader(r, object.MaxObjectBytes+1))
	}
	if err == nil && len(data) > object.MaxObjectBytes {
		err = fmt.Errorf("an object of more than %d bytes: %w", object.MaxObjectBytes, binfmt.ErrMalformed)
	}
	return data, err
}
