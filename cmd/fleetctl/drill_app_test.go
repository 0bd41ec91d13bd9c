package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleets3"
	"github.com/raftfleet/raftfleet/group"
)

// The application of the drill has tills. Each payment books two entries that add up to zero.
type (
	till struct{ Cents, Version int }

	booking struct {
		ID     int // twice the number of its payment, plus one at the receiver
		Cents  int
		Handle string // unique in the fleet, unless it is empty
	}

	payment struct {
		Number, Cents int
		To            string
		Delay         time.Duration
	}

	statement struct {
		Till     till
		Bookings []booking
	}
)

func (p payment) debit() booking  { return booking{ID: 2 * p.Number, Cents: -p.Cents} }
func (p payment) credit() booking { return booking{ID: 2*p.Number + 1, Cents: p.Cents} }

type tills struct {
	group.Type
	book     *group.Operation[till, booking, group.None]
	send     *group.Operation[till, payment, group.None]
	read     *group.Operation0[till, statement]
	byHandle *group.GlobalIndexOf[string, booking]
}

func defineTills(version int) tills {
	d := group.DefineObject("till", func() *till { return &till{Version: version} }).OnDemand(group.OnDemand{})
	if version == 2 {
		group.Migrate(d, 1, func(p *till) (*till, error) { return &till{Cents: p.Cents, Version: 2}, nil })
	}
	bookings := group.Table(d, "bookings", func(b booking) int { return b.ID })
	book := func(m group.Meta, p *till, b booking) (group.None, error) {
		p.Cents += b.Cents
		return group.None{}, bookings.In(m).Put(b)
	}
	app := tills{Type: d, book: group.CommandWithMeta(d, "book", book)}
	deliver := group.CommandWithMeta(d, "deliver", func(m group.Meta, _ *till, pay payment) (group.None, error) {
		return group.None{}, app.book.Send(m, pay.To, pay.credit())
	})
	app.send = group.CommandWithMeta(d, "send", func(m group.Meta, p *till, pay payment) (group.None, error) {
		if _, err := book(m, p, pay.debit()); err != nil {
			return group.None{}, err
		}
		if pay.Delay > 0 {
			return group.None{}, deliver.Schedule(m, fmt.Sprint(pay.Number), m.Now().Add(pay.Delay), pay)
		}
		return group.None{}, app.book.Send(m, pay.To, pay.credit())
	})
	app.read = group.Query0WithMeta(d, "read", func(m group.Meta, p *till) (s statement, err error) {
		s.Till = *p
		for b, unread := range bookings.In(m).All() {
			s.Bookings, err = append(s.Bookings, b), errors.Join(err, unread)
		}
		return s, err
	})
	app.byHandle = group.GlobalIndex(bookings, "handle", func(b booking) string { return b.Handle }).
		Unique().Where(func(b booking) bool { return b.Handle != "" }).Shards(2).SameKeysSince(1)
	return app
}

// drillNode has the settings of one process.
type drillNode struct {
	Name, Dir, Gossip, Listen, Admin, Bucket string
	Join                                     []string
	Version                                  int
	Interval                                 time.Duration
	S3                                       fleets3.Options
}

const drillVariable = "RAFTFLEET_DRILL_NODE"

// runAsDrillNode makes the test program a node until its input is closed, if the drill has started it for that.
func runAsDrillNode() {
	if settings := os.Getenv(drillVariable); settings != "" {
		fmt.Fprintln(os.Stderr, "the node has ended:", runDrillNode(settings))
		os.Exit(0)
	}
}

func runDrillNode(settings string) error {
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		defer cancel()
		io.Copy(io.Discard, os.Stdin)
	}()
	var n drillNode
	if err := json.Unmarshal([]byte(settings), &n); err != nil {
		return err
	}
	store, err := fleets3.New(n.Bucket, n.S3)
	if err != nil {
		return err
	}
	node, err := fleet.Open(ctx, fleet.Config{
		Name: n.Name, DataDir: n.Dir, Gossip: n.Gossip, Listen: n.Listen, Admin: n.Admin, Join: n.Join, Local: true,
		Types: []group.Type{defineTills(n.Version).Type}, Backups: fleet.Backups{Store: store, Continuous: n.Interval},
		Logger: slog.New(slog.NewTextHandler(os.Stderr, nil)),
	})
	if err != nil {
		return err
	}
	if err = node.Activate(ctx, n.Name); err == nil {
		<-ctx.Done()
	}
	return errors.Join(err, node.Close())
}
