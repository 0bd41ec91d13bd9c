// Command ledgernode is a node that hosts package ledger. It takes the arguments that localfleet gives to fleetd.
package main

import (
	"context"
	"flag"
	"log"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/harness/ledger"
)

func main() {
	c := fleet.Config{Types: []group.Type{ledger.Type}, Logger: slog.Default()}
	f := flag.NewFlagSet("run", flag.ExitOnError)
	f.StringVar(&c.Name, "name", "", "")
	f.StringVar(&c.DataDir, "data", "", "")
	f.StringVar(&c.Gossip, "gossip", "", "")
	f.StringVar(&c.Listen, "listen", "", "")
	f.StringVar(&c.Admin, "admin", "", "")
	f.DurationVar(&c.StabilizationWindow, "stabilization-window", 0, "")
	f.DurationVar(&c.PurgeAfter, "purge-after", 0, "")
	f.Duration("drain-timeout", 0, "")
	f.BoolVar(&c.Local, "local", false, "")
	f.BoolVar(&ledger.Build.Bug, "bug", false, "")
	f.StringVar(&ledger.Build.Gate, "gate", "", "")
	zone, join := f.String("zone", "", ""), f.String("join", "", "")
	f.Parse(os.Args[2:]) // after "run"
	c.Join = strings.Split(*join, ",")

	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	node, err := fleet.Activate(ctx, *zone, c)
	if err != nil {
		log.Fatal(err)
	}
	select {
	case <-ctx.Done():
	case <-node.Done():
		log.Fatal(node.Err())
	}
	if err := node.Close(); err != nil {
		log.Fatal(err)
	}
}
