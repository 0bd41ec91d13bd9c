package engine

import (
	"context"
	"errors"
	"io"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/state/rsm/rowpatch"
)

// RememberChangedKeys makes the members of large objects remember their changed keys from now on, see package
// changedkeys.
func (h *Snapshots) RememberChangedKeys() { h.appliers.ChangedKeys.Start() }

// OpenForBackup is OpenState for the backup with a cut. A large object in memory takes no snapshot, and gives only the
// version of its rows that the backup needs, so that patches can build on it.
func (h *Snapshots) OpenForBackup(
	ctx context.Context, g ident.GroupID, cut uint64,
) (applier.Origin, io.ReadCloser, error) {
	if m := h.member(g); m != nil && m.applier.IsObject() {
		if large, err := largeAtCut(ctx, m, cut); err == nil && large.State != nil {
			return large.Origin, large.Open(), nil
		}
	}
	info, state, err := h.OpenState(ctx, g)
	return applier.Origin{Info: info}, state, err
}

// OpenPatch returns the state for the backup with a cut, as a patch for the rows with a digest, or
// applier.ErrNoPatch. It loads the member if necessary. The caller closes the stream.
func (h *Snapshots) OpenPatch(
	ctx context.Context, g ident.GroupID, cut uint64, from rowpatch.Digest,
) (applier.Origin, io.ReadCloser, error) {
	wasUnloaded := h.member(g) == nil
	m, err := h.loader.loadedForBackup(ctx, g)
	if err != nil {
		return applier.Origin{}, nil, err
	}
	if wasUnloaded {
		defer m.whileRunning(m.leaveAtOnce)
	}
	large, err := largeAtCut(ctx, m, cut)
	if errors.Is(err, applier.ErrUnloaded) {
		return h.OpenPatch(ctx, g, cut, from)
	}
	if err != nil {
		return applier.Origin{}, nil, err
	}
	patch, err := m.applier.Snapshots.OpenPatch(large, from)
	return large.Origin, patch, err
}

func largeAtCut(ctx context.Context, m *member, cut uint64) (applier.Large, error) {
	ctx, cancel := m.applier.UntilStuck(ctx)
	defer cancel()
	return m.applier.Snapshots.LargeAtCut(ctx, cut)
}
