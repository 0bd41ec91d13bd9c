package applier

import (
	"bytes"
	"context"
	"io"

	"github.com/raftfleet/raftfleet/internal/replica/watchdog"
	"github.com/raftfleet/raftfleet/internal/state/rsm/backupcut"
)

// A SmallRead says how a backup wants a state.
type SmallRead struct {
	Cut   uint64
	Limit int64 // about the size of the largest Body
	// NoSessions allows a Body without the sessions, which no restore uses. Its hash then differs from the snapshot's.
	NoSessions bool
}

// A SmallState is a state as it belongs into a backup.
type SmallState struct {
	Index uint64 // that the member has applied
	Saved bool   // Body is from an earlier index, at which it was saved for the backup's cut
	Body  []byte // nil if the state must be read as a stream
}

// EncodeObject returns the state of an object at a cut, and writes nothing to the disk. It has no Body if the group is
// not an object, is too large, or has lost its state for the cut.
func (sn *Snapshots) EncodeObject(ctx context.Context, r SmallRead) (SmallState, error) {
	if err := sn.a.Busy(); err != nil {
		return SmallState{}, err
	}
	return Between(ctx, sn.a, func(*Worker) (SmallState, error) {
		sn.a.guard.slot.Set(watchdog.Snapshot, nil, 0)
		defer sn.a.guard.slot.Wait()
		return sn.encodeObject(new(bytes.Buffer), r)
	})
}

// EncodeIdle is EncodeObject without the trip to the apply worker. It is done only if the worker has nothing to do, no
// code of the program is needed, and nothing fails. The body is in scratch.
func (sn *Snapshots) EncodeIdle(scratch *bytes.Buffer, r SmallRead) (_ SmallState, done bool) {
	a := sn.a
	if a.Busy() != nil || !a.machineMu.TryLock() {
		return SmallState{}, false
	}
	defer a.machineMu.Unlock()
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.scheduled || a.stopped || len(a.queue) > 0 || !a.state.IsObject() || len(a.state.Object.Data()) == 0 {
		return SmallState{}, false
	}
	scratch.Reset()
	s, err := sn.encodeObject(scratch, r)
	return s, err == nil
}

// encodeObject needs the state for itself.
func (sn *Snapshots) encodeObject(b *bytes.Buffer, r SmallRead) (SmallState, error) {
	s := &sn.a.state
	if err := sn.exportable(); err != nil || !sn.isSmallObject(r.Limit) {
		return SmallState{}, err
	}
	switch {
	case s.Cut.Serves(r.Cut):
		err := s.Cut.WriteSaved(b)
		return SmallState{Index: s.Index, Saved: true, Body: b.Bytes()}, err
	case s.Cut.Number() >= r.Cut:
		return SmallState{}, nil
	}
	earlier := s.Cut
	defer func() { s.Cut = earlier }()
	s.Cut = nil
	if r.NoSessions {
		s.WriteHeadWithoutSessions(b)
	} else {
		s.WriteHead(b)
	}
	err := safely("written", func() error { return s.WriteBody(b, sn.a.ReadableRules()) })
	return SmallState{Index: s.Index, Body: b.Bytes()}, err
}

// pendingBytes is about the size of a timer or an effect in a snapshot.
const pendingBytes = 256

func (sn *Snapshots) isSmallObject(limit int64) bool {
	s := &sn.a.state
	if !s.IsObject() || s.Object.RowsOnDisk() != nil || s.CutIsVolatile() {
		return false
	}
	size := int64(len(s.Object.Data())+s.Cut.SavedBytes()) + s.Object.Rows().Total().Bytes
	// Its head may be much larger than the object.
	size += s.Ledger.Footprint() + int64(s.DroppableBytes()) + pendingBytes*int64(s.Timers.Len()+s.Effects.Len())
	if s.Cut.KeepsRowsForBackup() {
		size += s.Cut.Rows().Total().Bytes
	}
	return size <= limit
}

// OpenSaved returns the state that a cut has saved.
func OpenSaved(c *backupcut.Cut) io.ReadCloser { return piped(nil, c.WriteSaved) }
