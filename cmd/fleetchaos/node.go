//go:build linux

package main

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"syscall"
	"time"

	"github.com/spf13/pflag"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/daemon/builtin"
	"github.com/raftfleet/raftfleet/internal/node/deps"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/storage/rollback"
	"github.com/raftfleet/raftfleet/internal/storage/rowstore"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/vfs"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
	"github.com/raftfleet/raftfleet/internal/testing/bank"
	"github.com/raftfleet/raftfleet/internal/testing/probe"
)

// spillBytes sends the few rows of the bank to the disk. Node n5 keeps them in memory.
var spillBytes = map[string]int64{"n1": 1000, "n2": 2000, "n3": 1500, "n4": 2000}

// runNode runs a node as "fleetd run" does, but with a clock and a disk that the test can disturb.
func runNode(args []string) error {
	c := fleet.Config{Types: builtin.Types(), Insecure: true, Logger: slog.New(slog.NewTextHandler(os.Stderr, nil))}
	c.Defaults.SleepAfter, c.Defaults.UnloadAfter = sleepAfter, unloadAfter
	f := pflag.NewFlagSet("run", pflag.ContinueOnError)
	zone := f.String("zone", "", "")
	f.StringVar(&c.Name, "name", "", "")
	f.StringVar(&c.DataDir, "data", "", "")
	f.StringVar(&c.Gossip, "gossip", "", "")
	f.StringVar(&c.Listen, "listen", "", "")
	f.StringVar(&c.Admin, "admin", "", "")
	f.StringSliceVar(&c.Join, "join", nil, "")
	f.BoolVar(&c.Local, "local", false, "")
	f.DurationVar(&c.PurgeAfter, "purge-after", 0, "")
	f.DurationVar(&c.StabilizationWindow, "stabilization-window", 0, "")
	f.Duration("drain-timeout", 0, "")         // a node that is stopped keeps its members
	vitalsEvery := f.Duration("vitals", 0, "") // in a soak
	if err := f.Parse(args); err != nil {
		return err
	}
	if c.Name == "n2" || c.Name == "n5" { // with very many groups, their members leave early, and before their snapshots are durable
		c.MemberMemory = 2 << 20
	}
	c.Types = append(c.Types, installedBuild(c.DataDir), bank.Type, fullType(), probe.Type)
	d := new(disturbed)
	var exec scheduler.Exec = clock{scheduler.System, d}
	if *vitalsEvery > 0 {
		exec = scheduler.System // with any other, calls take paths that no user's program takes
		c.Types = append(c.Types, shops, carts)
		runtime.MemProfileRate = 64 << 10
		catalog.GroupConfig.SnapshotLeast, catalog.GroupConfig.SnapshotFactor = 16<<10, 1 // only a snapshot shows its size
		go publishVitals(c.DataDir, *vitalsEvery, c.Logger)
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	go d.follow(disturbanceFile(c.DataDir))
	rows := func(o rowstore.Options) rowstore.Options {
		o.SpillBytes = spillBytes[c.Name]
		return o
	}
	node, err := fleet.OpenWith(ctx, c, deps.Node{Exec: exec, Rows: rows, Storage: func() (store.Store, *wal.Log, error) {
		kept, err := store.Open(c.DataDir, store.Options{Name: c.Name, Logger: c.Logger})
		if err != nil {
			return nil, nil, err
		}
		log, err := wal.Open(filepath.Join(c.DataDir, "wal"), wal.Options{
			Logger: c.Logger, Checkpoints: kept, OnMismatch: rollback.Mismatch(kept, false), FS: disk{vfs.OS{}, d},
		})
		return kept, log, err
	}})
	if err != nil {
		return err
	}
	activated := make(chan error, 1)
	go func() { activated <- node.Activate(ctx, *zone) }()
	for {
		select {
		case err := <-activated:
			if err != nil {
				return errors.Join(err, node.Close())
			}
		case <-node.Done():
			return errors.Join(node.Err(), node.Close())
		case <-ctx.Done():
			return node.Close()
		}
	}
}

// disturbanceInterval is how often a node reads what its clock and disk should do.
const disturbanceInterval = 50 * time.Millisecond
