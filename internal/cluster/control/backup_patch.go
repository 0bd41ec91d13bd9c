package control

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// patchPatience is how long a backup waits for a leader before it gives up on a patch. The whole state costs far more.
const patchPatience = 3 * hurriedTimeout

// readPatch reads the patch that g.PatchFrom asks for. It asks each member, since one that has restarted or moved
// does not know which keys have changed. After any error, the backup reads the whole state, and gets the reason if
// that fails too.
func (s *states) readPatch(ctx context.Context, g *backup.Group, use func(io.Reader) error) error {
	c := s.table.latest()
	if c == nil {
		return applier.ErrNoPatch
	}
	record, ok := c.GroupByID(g.ID)
	if !ok || record.Phase == catalog.Archived {
		return applier.ErrNoPatch
	}
	nodes, least := s.patchNodes(record), lastIndex(record, s.ends)
	for try := range catchUpTries {
		// An entry at the end of a log may never be committed, so the leader has the last word.
		if least == 0 || try == 1 {
			asking, cancel := s.Exec.WithTimeout(ctx, patchPatience)
			index, err := s.committed(asking, record)
			cancel()
			if err != nil {
				return err
			}
			least = index
		}
		var behind []ident.NodeID
		for _, node := range nodes {
			switch err := s.patchFrom(ctx, node, g, least, use); {
			case err == nil:
				return nil
			case errors.Is(err, errBehind):
				behind = append(behind, node)
			}
		}
		nodes = behind
		if len(nodes) == 0 || (try > 0 && !s.Exec.Sleep(ctx, catchUpPause)) {
			break
		}
	}
	return applier.ErrNoPatch
}

// patchNodes returns the nodes with members that can be asked. Those that have all entries come first.
func (s *states) patchNodes(record *catalog.Group) (nodes []ident.NodeID) {
	for _, node := range slices.Concat(s.complete(record), record.ConfiguredNodes(), record.TargetNodes()) {
		if s.Peers.Hears(node) && !slices.Contains(nodes, node) {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

func (s *states) patchFrom(
	ctx context.Context, node ident.NodeID, g *backup.Group, least uint64, use func(io.Reader) error,
) error {
	r := readRequest{Group: g.ID, Behind: true, Cut: s.cut, PatchFrom: g.PatchFrom}
	return s.States.read(ctx, node, r, func(h StateHead, patch io.Reader) error {
		switch {
		case h.Index < least && !h.Saved:
			return errBehind
		case !h.Patch:
			return applier.ErrNoPatch
		}
		g.Index = h.Index
		return use(&pacedState{ctx: ctx, ctl: s.States, state: patch})
	})
}

// openPatch answers a request with PatchFrom. Without a patch the stream is empty, and the head says whether the
// member is behind.
func (ctl *States) openPatch(ctx context.Context, r readRequest) (StateHead, io.ReadCloser, error) {
	origin, patch, err := ctl.Snapshots.OpenPatch(ctx, r.Group, r.Cut, r.PatchFrom)
	head := StateHead{StateInfo: origin.Info, Saved: origin.Saved, Ticket: r.Ticket, Patch: err == nil}
	if errors.Is(err, applier.ErrNoPatch) {
		return head, io.NopCloser(strings.NewReader("")), nil
	}
	return head, patch, err
}
