package main

import (
	"context"
	cryptorand "crypto/rand"
	"io"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/cluster/backup/series"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// A ContinuousBuild makes a process back up continuously. The zero value does not.
type ContinuousBuild struct {
	Dir      string
	Interval time.Duration
}

func (b ContinuousBuild) backups() fleet.Backups {
	if b.Dir == "" {
		return fleet.Backups{}
	}
	return fleet.Backups{Store: gatedStore{series.Dir(b.Dir)}, Continuous: b.Interval}
}

// A gatedStore takes no files while the backups are paused. The writer then makes no further increments.
type gatedStore struct{ series.Dir }

func (s gatedStore) Write(ctx context.Context, name string, write func(io.Writer) error) error {
	for continuing.paused.Load() {
		if f, _ := series.Parse(name); f.Kind != series.Base { // increments go on while a base waits
			continuing.waits.Store(true)
		}
		if err := sleep(ctx, 20*time.Millisecond); err != nil {
			return err
		}
	}
	return s.Dir.Write(ctx, name, write)
}

// A subscriber has a balance, and one row with a unique address. A single archive has a large table.
type (
	subscriber struct {
		Cents   int64
		Profile []byte
	}
	address struct {
		Kind  int
		Email string
	}
	document struct {
		ID   int
		Body []byte
	}
)

const documentBytes, documentsAtOnce = 1000, 500

var (
	subscribersType = group.DefineObject("subscriber", func() *subscriber { return new(subscriber) }).
			OnDemand(group.OnDemand{MaxGroups: catalog.MaxGroups})
	addresses = group.Table(subscribersType, "addresses", func(a address) int { return a.Kind })
	_         = group.GlobalIndex(addresses, "email", func(a address) string { return a.Email }).Unique()
	subscribe = group.CommandWithMeta(subscribersType, "subscribe",
		func(m group.Meta, s *subscriber, email string) (group.None, error) {
			s.Profile = noise(200)
			return group.None{}, addresses.In(m).Put(address{Email: email})
		})
	charge = group.Command(subscribersType, "charge", func(s *subscriber, cents int64) (int64, error) {
		s.Cents += cents
		return s.Cents, nil
	})

	archivesType   = group.DefineObject("archive", func() *bool { return new(bool) }).OnDemand(group.OnDemand{})
	documentRows   = group.Table(archivesType, "documents", func(d document) int { return d.ID })
	writeDocuments = group.CommandWithMeta(archivesType, "write",
		func(m group.Meta, _ *bool, ids [2]int) (group.None, error) {
			for id := ids[0]; id < ids[1]; id++ {
				if err := documentRows.In(m).Put(document{id, noise(documentBytes)}); err != nil {
					return group.None{}, err
				}
			}
			return group.None{}, nil
		})
)

// noise returns bytes that cannot be compressed.
func noise(size int) []byte {
	b := make([]byte, size)
	cryptorand.Read(b)
	return b
}

func subscriberName(i int) string { return "subscriber/" + strconv.Itoa(i) }

// continuing is what a child keeps between the calls of continuous.
var continuing struct {
	paused  atomic.Bool
	waits   atomic.Bool // an increment has reached the closed store
	drive   *drive
	callers sync.WaitGroup
	calls   atomic.Int64
}

// A ContinuousLoad has either subscribers or the rows of the archive.
type ContinuousLoad struct {
	Subscribers, Rows int
	Clients           int     // 0 stops the load
	Rate              float64 // 0 for closed loops
}

// FillContinuous creates the objects of a load.
func (c *child) FillContinuous(l ContinuousLoad, _ *bool) error {
	for from := 0; from < l.Rows; from += documentsAtOnce {
		ids := [2]int{from, min(from+documentsAtOnce, l.Rows)}
		if _, err := writeDocuments.Call(c.ctx, c.node, "archive", ids); err != nil {
			return err
		}
	}
	return forEach(l.Subscribers, func(i int) error {
		return onlyError(subscribe.Call(c.ctx, c.node, subscriberName(i), emailOf(int64(i))))
	})
}

// callSubscriber is a transaction in 4% of the calls, and a change of the unique key in 1%.
func (c *child) callSubscriber(ctx context.Context, name string, count int) error {
	switch kind := rand.IntN(100); {
	case kind < 4:
		return group.Transact(ctx, c.node, charge.On(name, -1), charge.On(subscriberName(rand.IntN(count)), 1))
	case kind < 5:
		return onlyError(subscribe.Call(ctx, c.node, name, emailOf(rand.Int64())))
	}
	return onlyError(charge.Call(ctx, c.node, name, 1))
}

// LoadContinuous replaces the callers.
func (c *child) LoadContinuous(l ContinuousLoad, _ *bool) error {
	s := &continuing
	if s.drive != nil {
		s.drive.stop.Store(true)
		s.callers.Wait()
	}
	s.drive = &drive{
		groups: max(l.Subscribers, 1), name: subscriberName, load: load{Clients: l.Clients, Rate: l.Rate, Target: "random"},
	}
	s.drive.call = func(ctx context.Context, name string) (err error) {
		if l.Rows > 0 {
			id := rand.IntN(l.Rows)
			_, err = writeDocuments.Call(ctx, c.node, "archive", [2]int{id, id + 1})
		} else {
			err = c.callSubscriber(ctx, name, l.Subscribers)
		}
		if err == nil {
			s.calls.Add(1)
		}
		return err
	}
	s.drive.start(&s.callers)
	return nil
}

// ContinuousCalls returns the calls so far. Errors count from the last LoadContinuous.
func (c *child) ContinuousCalls(_ bool, t *Turns) error {
	*t = Turns{continuing.calls.Load(), continuing.drive.errors.Load()}
	return nil
}

// PauseBackups closes or opens the gatedStore, and reports whether an increment waits for it.
func (c *child) PauseBackups(paused bool, waits *bool) error {
	if !continuing.paused.Swap(paused) {
		continuing.waits.Store(false)
	}
	*waits = continuing.waits.Load()
	return nil
}
