package applier

import (
	"context"
	"errors"
	"io"

	"github.com/raftfleet/raftfleet/internal/state/rsm/rowpatch"
)

// ErrNoPatch says that a backup must read the whole state, because the keys that have changed are unknown or too many.
var ErrNoPatch = errors.New("the member has no patch for the backup")

// Large is the state of an object with large tables, as it belongs into a backup.
type Large struct {
	*rowpatch.State
	Origin
}

// Origin says from when a state in a backup is.
type Origin struct {
	Info  StateInfo
	Saved bool // for the cut. Then Info is zero
}

// LargeAtCut returns the state for the backup with a cut, with all that was committed before. It writes nothing to
// the disk. The State is nil unless the group is an object with large tables, and the member has its state for that
// backup.
func (sn *Snapshots) LargeAtCut(ctx context.Context, cut uint64) (Large, error) {
	return Between(ctx, sn.a, func(*Worker) (l Large, err error) {
		if kept := sn.a.node.LongCut.Find(sn.a.spec.Group, cut); kept != nil {
			return Large{kept.Large(cut), Origin{Saved: true}}, nil
		}
		if err := sn.exportable(); err != nil {
			return l, err
		}
		err = safely("captured", func() error {
			l.State, l.Saved = sn.a.state.LargeAtCut(cut, sn.a.ReadableRules())
			return nil
		})
		if !l.Saved {
			l.Info = StateInfo{Index: sn.a.state.Index, Term: sn.a.term, Time: sn.a.time.Load(), Sealed: sn.a.sealed.Load()}
		}
		return l, err
	})
}

// Open returns the whole state.
func (l Large) Open() io.ReadCloser { return piped(nil, l.Write) }

// OpenPatch returns the patch that leads from the rows with a digest to a state of this member, or ErrNoPatch.
func (sn *Snapshots) OpenPatch(l Large, from rowpatch.Digest) (io.ReadCloser, error) {
	if l.State == nil {
		return nil, ErrNoPatch
	}
	total := l.Rows.Total()
	keys, known := sn.a.node.ChangedKeys.Between(sn.a.spec.Group, from, total.Sum)
	// A scan is faster than very many lookups, and spares the restore a merge.
	if !known || keys.Count(l.Rows) > total.Rows/2 {
		return nil, ErrNoPatch
	}
	return piped(nil, func(w io.Writer) error { return l.WritePatch(w, from, keys) }), nil
}
