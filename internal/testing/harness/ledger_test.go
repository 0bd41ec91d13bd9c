package harness

import (
	"context"
	"errors"
	"flag"
	"log"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/daemon/localfleet"
)

// The ledger is an application with history, for which the test binary is the node. Its flags stand for different builds.
var ledgerBuild struct {
	bug  bool   // deposits damage rows
	gate string // a directory, see awaitGate
}

const (
	ledgerRows = 20
	gateRow    = ledgerRows - 1
)

type (
	ledger    struct{ Deposits int }
	ledgerRow struct {
		ID, Cents int
		Owner     string
	}
	ledgerContents struct {
		ledger
		Rows []ledgerRow
	}
	deposit struct{ Row, Cents int }
	receipt struct {
		Time    time.Time
		Damaged bool
	}
)

var (
	ledgers  = group.DefineObject("ledger", func() *ledger { return new(ledger) }).OnDemand(group.OnDemand{}).KeepHistory(time.Hour)
	accounts = group.Table(ledgers, "accounts", func(r ledgerRow) int {
		if r.ID == gateRow && r.Owner == "" {
			awaitGate()
		}
		return r.ID
	})

	openLedger = group.CommandWithMeta(ledgers, "open", func(m group.Meta, _ *ledger, rows []ledgerRow) (_ group.None, err error) {
		for _, r := range rows {
			err = errors.Join(err, accounts.In(m).Put(r))
		}
		return group.None{}, err
	})
	makeDeposit = group.CommandWithMeta(ledgers, "deposit", func(m group.Meta, l *ledger, d deposit) (receipt, error) {
		l.Deposits++
		rows, r := accounts.In(m), receipt{m.Time, ledgerBuild.bug}
		if ledgerBuild.bug { // it overwrites one row, deletes another and inserts a third
			_, err := rows.Delete((d.Row + 1) % gateRow)
			return r, errors.Join(err, rows.Put(ledgerRow{ID: d.Row, Cents: d.Cents}), rows.Put(ledgerRow{ID: ledgerRows + d.Row}))
		}
		row, _, err := rows.Get(d.Row)
		row.ID, row.Cents = d.Row, row.Cents+d.Cents
		return r, errors.Join(err, rows.Put(row))
	})
	readLedger = group.Query0WithMeta(ledgers, "read", func(m group.Meta, l *ledger) (ledgerContents, error) {
		page, err := accounts.In(m).Page("", 2*ledgerRows)
		return ledgerContents{*l, page.Rows}, err
	})
)

// awaitGate creates a file in the gate's directory, if that exists, and blocks until the test has removed the file. A rewind needs the key of
// each row that it replaces, so one damaged row can hold it up.
func awaitGate() {
	f, err := os.CreateTemp(ledgerBuild.gate, "")
	if err != nil {
		return
	}
	f.Close()
	for ; err == nil; _, err = os.Stat(f.Name()) {
		time.Sleep(localfleet.Poll)
	}
}

// runLedgerNode takes the flags that localfleet gives to fleetd run.
func runLedgerNode(args []string) {
	c := fleet.Config{Types: []group.Type{ledgers}, Logger: slog.Default()}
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
	f.BoolVar(&ledgerBuild.bug, "bug", false, "")
	f.StringVar(&ledgerBuild.gate, "gate", "", "")
	zone, join := f.String("zone", "", ""), f.String("join", "", "")
	f.Parse(args)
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
