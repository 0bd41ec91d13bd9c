package applier

import (
	"bytes"
	"context"
	"io"

	"github.com/raftfleet/raftfleet/internal/state/rsm/backupcut"
)

// EncodeObject returns the state of an object with all that was committed before, and writes nothing to the disk. The
// state is nil if the group is not an object, or has more than about limit bytes.
func (sn *Snapshots) EncodeObject(ctx context.Context, limit int64) (index uint64, state []byte, err error) {
	if err := sn.a.Busy(); err != nil {
		return 0, nil, err
	}
	type encoded struct {
		index uint64
		state []byte
	}
	e, err := Between(ctx, sn.a, func(*Worker) (encoded, error) {
		if err := sn.exportable(); err != nil || !sn.isSmallObject(limit) {
			return encoded{}, err
		}
		write, _, err := sn.capture()
		if err != nil {
			return encoded{}, err
		}
		b := bytes.NewBuffer(sn.a.state.Head())
		_, err = sn.encode(sn.a.guard.slot, true, b, func(w *snapshotWriter) error { return write(w) })
		return encoded{sn.a.state.Index, b.Bytes()}, err
	})
	return e.index, e.state, err
}

func (sn *Snapshots) isSmallObject(limit int64) bool {
	s := &sn.a.state
	if !s.IsObject() || s.Object.RowsOnDisk() != nil || s.CutIsVolatile() {
		return false
	}
	size := int64(len(s.Object.Data())+s.Cut.SavedBytes()) + s.Object.Rows().Total().Bytes
	if s.Cut.KeepsRowsForBackup() {
		size += s.Cut.Rows().Total().Bytes
	}
	return size <= limit
}

// OpenSaved returns the state that a cut has saved.
func OpenSaved(c *backupcut.Cut) io.ReadCloser { return piped(nil, c.WriteSaved) }
