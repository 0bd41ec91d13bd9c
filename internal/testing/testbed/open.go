package testbed

import (
	"context"
	"os"
	"path/filepath"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/internal/node/deps"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// OpenWithSmallLog is OpenWith, but the log in an empty data folder gets small segments. A log fills each segment with zeros first, which
// costs more than most tests. Such a node does not record which group kills its process. With integration.More, the log is as usual.
func OpenWithSmallLog(ctx context.Context, cfg fleet.Config, parts deps.Node) (*fleet.Node, error) {
	if files, err := os.ReadDir(cfg.DataDir); err != nil || len(files) > 0 || cfg.Name == "" || integration.More() {
		return fleet.OpenWith(ctx, cfg, parts)
	}
	parts.Storage = func() (store.Store, *wal.Log, error) {
		kept, err := store.Open(cfg.DataDir, store.Options{Name: cfg.Name, Logger: cfg.Logger})
		if err != nil {
			return nil, nil, err
		}
		log, err := wal.Open(filepath.Join(cfg.DataDir, "wal"),
			wal.Options{Logger: cfg.Logger, Checkpoints: kept, SegmentBytes: 512 << 10})
		return kept, log, err
	}
	return fleet.OpenWith(ctx, cfg, parts)
}
