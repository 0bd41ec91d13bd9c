package fleet

import (
	"context"
	"io"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
	"github.com/raftfleet/raftfleet/internal/node/machine"
	"github.com/raftfleet/raftfleet/internal/storage/rowstore"
)

// NextLink writes one file of a continuous backup.
func NextLink(ctx context.Context, n *Node, w io.Writer, on *backup.Parent) (backup.Link, error) {
	return n.control.Backups.WriteLink(ctx, w, ident.FleetID(n.bootstrap.NewID()).String(), on)
}

// CutOf returns the newest number of a backup that a node knows.
func CutOf(n *Node) uint64 { return n.host.Clock.Cut() }

// OpenSpilling opens a node that moves even the smallest table to its disk.
func OpenSpilling(ctx context.Context, cfg Config) (*Node, error) {
	parts := machine.Parts(cfg.withDefaults().machine(), func(int, int) error { return nil })
	parts.Rows = func(o rowstore.Options) rowstore.Options {
		o.SpillBytes = 1
		return o
	}
	return OpenWith(ctx, cfg, *parts)
}
