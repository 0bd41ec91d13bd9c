// Package machine is what a node finds on the machine that it runs on: its disk, network addresses, memory and program.
package machine

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"path/filepath"

	"github.com/raftfleet/raftfleet/gossip"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/cluster/bootstrap"
	"github.com/raftfleet/raftfleet/internal/node/deps"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/peers"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/storage/rollback"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/vfs"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
	"github.com/raftfleet/raftfleet/internal/transport/wire"
)

// Config has the fields of fleet.Config that say where a node keeps its data and where it listens.
type Config struct {
	Name, DataDir, Restored, Listen string
	InMemory                        bool
	Logger                          *slog.Logger
}

// Parts returns the parts of a node that use the clock, disk and network of this machine. reading is called with
// the progress of reading the log, see wal.Options.Progress.
func Parts(c Config, reading func(read, total int) error) *deps.Node {
	return &deps.Node{
		Exec:    scheduler.System,
		Rand:    rand.IntN,
		ID:      func() uint64 { return uint64(ident.NewFleetID()) },
		Storage: func() (store.Store, *wal.Log, error) { return c.openStorage(reading) },
		Wire:    c.openWire,
		Host:    engine.NewHost,
		Gossip: func(g gossip.Config) (peers.Gossip, error) {
			started, err := gossip.Start(g)
			if errors.Is(err, gossip.ErrNoAddress) {
				return nil, fmt.Errorf("fleet: Config.Gossip %q: %w: set Config.AdvertiseGossip", g.Bind, err)
			}
			if err != nil {
				return nil, err // not started, which would be a non-nil interface with a nil pointer
			}
			return started, nil
		},
	}
}

// openStorage opens the store and the log of a node, on disk or in memory.
func (c Config) openStorage(reading func(read, total int) error) (store.Store, *wal.Log, error) {
	options := wal.Options{Logger: c.Logger, Progress: reading}
	var kept store.Store
	var err error
	dir := "wal"
	if c.InMemory {
		kept = store.OpenMemory(c.Name)
		options.FS, options.SegmentBytes, options.IndexEvery = vfs.NewMemory(), 4<<20, -1
	} else {
		if kept, err = store.Open(c.DataDir, store.Options{Name: c.Name, Logger: c.Logger}); err != nil {
			return nil, nil, err
		}
		dir = filepath.Join(c.DataDir, "wal")
	}
	restored := bootstrap.IsRestored(kept, c.Restored)
	options.Checkpoints, options.OnMismatch, options.OnDamage = kept, rollback.Mismatch(kept, restored), rollback.Damage(kept, restored)
	log, err := wal.Open(dir, options)
	if err == nil && !c.InMemory {
		c.tellSpace(log)
	}
	return kept, log, err
}

// tellSpace logs how much disk space a node needs.
func (c Config) tellSpace(log *wal.Log) {
	s, err := log.Space()
	if err != nil {
		c.Logger.Warn("the free space of the data folder is not known", "error", err)
		return
	}
	level, text := slog.LevelInfo, "the data folder has enough space: a node needs this much, and three times the size of all states"
	if s.Free+s.Log < s.Least {
		level, text = slog.LevelWarn, "the volume of the data folder is too small: it needs this much space, and three times the size of all states"
	}
	c.Logger.Log(context.Background(), level, text, "dir", c.DataDir, "needed_mib", s.Least>>20, "free_mib", (s.Free+s.Log)>>20)
}

// openWire starts to listen for other nodes.
func (c Config) openWire(w wire.Config) (rpc.Wire, error) {
	l, err := net.Listen("tcp", c.Listen)
	if err != nil {
		return nil, fmt.Errorf("fleet: Config.Listen: %w; choose a free port of this machine, or port 0", err)
	}
	w.Listener = l
	t, err := wire.New(w)
	if err != nil {
		l.Close()
		return nil, err
	}
	return t, nil
}
