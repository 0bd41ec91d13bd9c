package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleets3"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/seaweed"
	"github.com/raftfleet/raftfleet/internal/testing/seed"
	"github.com/raftfleet/raftfleet/internal/testing/testbed"
)

var (
	drillRounds   = flag.Int("drill-rounds", 1, "how many fleets TestDisasterDrill destroys and restores")
	drillFaults   = flag.String("drill-faults", "", "what happens before each disaster: any of writer,deploy,outage")
	drillPayments = flag.Int("drill-payments", 120, "how many payments are acknowledged before the faults, and after each")
	drillInterval = flag.Duration("drill-interval", 500*time.Millisecond, "the interval of the drill's backup")
)

const drillTills, drillCallers = 12, 4

func tillName(i int) string { return fmt.Sprint("till/", i) }

// Under a load with transactions, messages, timers and a unique index, all nodes are killed and lose their disks. New
// nodes get the newest point, and in every third round an earlier one.
func TestDisasterDrill(t *testing.T) {
	server := seaweed.Start(t)
	random := seed.Rand(t)
	for round := range *drillRounds {
		d := &drill{server: server, random: random, goesBack: round%3 == 2}
		d.bucket = fmt.Sprintf("s3://%s/round%d", seaweed.Bucket, round)
		if *drillRounds == 1 {
			d.run(t)
		} else if !t.Run(fmt.Sprint(round), d.run) {
			return
		}
	}
}

type drill struct {
	server   *seaweed.Server
	random   *rand.Rand
	bucket   string
	goesBack bool
	store    fleet.Backups
	app      tills

	mu           sync.Mutex
	attempts     []attempt // by the number of the payment
	acknowledged int
}

// An attempt is what a caller knows of a payment.
type attempt struct {
	way                string
	sent, acknowledged time.Time
	rejected           bool
}

func (d *drill) run(t *testing.T) {
	store, err := fleets3.New(d.bucket, d.server.Options())
	testbed.NoErrors(t, err)
	d.store, d.app = fleet.Backups{Store: store}, defineTills(1)
	gateway := newGateway(t, d.server)
	settings := drillNode{Bucket: d.bucket, S3: gateway.options, Interval: *drillInterval, Version: 1}
	lost := startDrillFleet(t, d.server, settings)

	stop := d.startLoad(t.Context(), lost.client)
	defer stop()
	first := d.awaitProgress(lost)
	faults := strings.FieldsFunc(*drillFaults, func(r rune) bool { return r == ',' })
	d.random.Shuffle(len(faults), func(i, j int) { faults[i], faults[j] = faults[j], faults[i] })
	newest := first
	for _, fault := range faults {
		began := time.Now()
		switch fault {
		case "writer":
			writer := lost.writer()
			lost.kill(writer)
			d.awaitPoint(lost)
			t.Logf("another node has made a point %s after the writer was killed", time.Since(began).Round(time.Millisecond))
			lost.start(writer)
			lost.awaitNodes()
		case "deploy":
			settings.Version = 2
			lost.deploy(settings.Version)
		case "outage":
			gateway.down.Store(true)
			time.Sleep(*drillInterval + time.Duration(d.random.Int64N(int64(5*time.Second))))
			gateway.down.Store(false)
		default:
			t.Fatalf("-drill-faults has the unknown word %q", fault)
		}
		newest = d.awaitProgress(lost)
	}
	time.Sleep(time.Duration(d.random.Int64N(int64(2 * *drillInterval))))
	disaster := time.Now()
	lost.destroy()
	stop()

	replacement := startDrillFleet(t, d.server, settings)
	args := []string{"backup", "restore", d.bucket}
	if d.goesBack {
		newest = first
		args = append(args, "--at", exactTime(first.End.Add(time.Duration(d.random.Int64N(int64(disaster.Sub(first.End)))))))
	}
	point := d.restore(replacement, args)
	if point.Start.Before(newest.Start) {
		t.Errorf("point %+v was restored, although %+v is newer", point, newest)
	}
	d.app = defineTills(settings.Version)
	bookings := d.awaitBalance(replacement)
	d.checkPayments(t, point, bookings)
	d.checkHandles(replacement, bookings)
	t.Logf("%d bookings of %d payments are back, from a point that began %s before the disaster",
		len(bookings), len(d.attempts), disaster.Sub(point.Start).Round(time.Millisecond))
}

func (d *drill) startLoad(ctx context.Context, c group.Caller) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var callers sync.WaitGroup
	for range drillCallers {
		random := rand.New(rand.NewPCG(d.random.Uint64(), 0))
		callers.Go(func() {
			for ctx.Err() == nil {
				d.pay(ctx, c, random)
				time.Sleep(time.Duration(random.IntN(60)) * time.Millisecond)
			}
		})
	}
	return func() {
		cancel()
		callers.Wait()
	}
}

func (d *drill) pay(ctx context.Context, c group.Caller, random *rand.Rand) {
	from := random.IntN(drillTills)
	a := attempt{way: []string{"transaction", "handle", "message", "timer"}[random.IntN(4)], sent: time.Now()}
	d.mu.Lock()
	p := payment{Number: len(d.attempts), Cents: 1 + random.IntN(100)}
	p.To = tillName((from + 1 + random.IntN(drillTills-1)) % drillTills)
	d.attempts = append(d.attempts, a)
	d.mu.Unlock()
	var err error
	switch debit := p.debit(); a.way {
	case "handle":
		debit.Handle = fmt.Sprint("handle-", p.Number/8) // so that payments compete for it
		fallthrough
	case "transaction":
		err = group.Transact(ctx, c, d.app.book.On(tillName(from), debit), d.app.book.On(p.To, p.credit()))
	case "timer":
		p.Delay = time.Duration(1+random.IntN(1500)) * time.Millisecond
		fallthrough
	case "message":
		_, err = d.app.send.Call(ctx, c, tillName(from), p)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if a.rejected = d.app.byHandle.Taken(err); err == nil {
		a.acknowledged = time.Now()
		d.acknowledged++
	}
	d.attempts[p.Number] = a
}

// awaitProgress waits for more payments, and returns a point that has them.
func (d *drill) awaitProgress(f *drillFleet) view.BackupPoint {
	count := func() int {
		d.mu.Lock()
		defer d.mu.Unlock()
		return d.acknowledged
	}
	wanted := count() + *drillPayments
	f.await("payments", func() error {
		if n := count(); n < wanted {
			return fmt.Errorf("%d of %d are acknowledged", n, wanted)
		}
		return nil
	})
	return d.awaitPoint(f)
}

func (d *drill) awaitPoint(f *drillFleet) (newest view.BackupPoint) {
	since := time.Now()
	f.call("a new point", func(ctx context.Context) error {
		points, err := d.store.Points(ctx)
		if len(points) > 0 {
			newest = points[len(points)-1]
		}
		if !newest.Start.After(since) {
			return errors.Join(err, fmt.Errorf("the newest one is %+v", newest))
		}
		return nil
	})
	return newest
}

// restore runs fleetctl, and returns the point that it says it has chosen.
func (d *drill) restore(f *drillFleet, args []string) (point view.BackupPoint) {
	code, out, errs := f.ctl.run(args...)
	points, err := d.store.Points(f.t.Context())
	testbed.NoErrors(f.t, err)
	for _, p := range points {
		if code == 0 && strings.Contains(errs, "using point "+p.ID) {
			return p
		}
	}
	f.t.Fatalf("%q: exit %d\n%s%s", args, code, out, errs)
	return point
}

// awaitBalance returns all bookings by ID, once the restored timers and messages have completed every payment.
func (d *drill) awaitBalance(f *drillFleet) (all map[int]booking) {
	f.call("the money to add up", func(ctx context.Context) error {
		all = make(map[int]booking)
		total := 0
		for i := range drillTills {
			s, err := d.app.read.Call(ctx, f.client, tillName(i))
			if err != nil && !errors.Is(err, group.ErrNoGroup) {
				return err
			}
			booked := 0
			for _, b := range s.Bookings {
				all[b.ID], booked = b, booked+b.Cents
			}
			if total += s.Till.Cents; booked != s.Till.Cents {
				f.t.Fatalf("%s has %d cents, and bookings of %d", tillName(i), s.Till.Cents, booked)
			}
		}
		for id := range all {
			_, complete := all[id^1]
			if way := d.attempts[id/2].way; !complete && (id%2 == 1 || way == "transaction" || way == "handle") {
				f.t.Fatalf("only booking %d of payment %d by %s is back", id, id/2, way)
			} else if !complete {
				return fmt.Errorf("payment %d by %s has not arrived", id/2, way)
			}
		}
		if total != 0 {
			f.t.Fatalf("all tills together have %d cents", total)
		}
		return nil
	})
	return all
}

func (d *drill) checkPayments(t *testing.T, point view.BackupPoint, bookings map[int]booking) {
	for number, a := range d.attempts {
		switch _, has := bookings[2*number]; {
		case !has && !a.acknowledged.IsZero() && a.acknowledged.Before(point.Start):
			t.Errorf("payment %d by %s is lost: it was acknowledged %s before the point",
				number, a.way, point.Start.Sub(a.acknowledged))
		case has && a.sent.After(point.End):
			t.Errorf("payment %d by %s is back: it was sent %s after the point", number, a.way, a.sent.Sub(point.End))
		case has && a.rejected:
			t.Errorf("payment %d is back, although its handle was taken", number)
		}
	}
}

// checkHandles checks that each handle has one owner, and that the restored index defends it.
func (d *drill) checkHandles(f *drillFleet, bookings map[int]booking) {
	owners := make(map[string]int)
	for id, b := range bookings {
		if other, taken := owners[b.Handle]; taken {
			f.t.Errorf("bookings %d and %d have %s", id, other, b.Handle)
		} else if b.Handle != "" {
			owners[b.Handle] = id
		}
	}
	for handle := range owners {
		f.call("a claim of "+handle, func(ctx context.Context) error {
			_, err := d.app.book.Call(ctx, f.client, "till/thief", booking{ID: -1, Handle: handle})
			if err == nil {
				f.t.Errorf("%s could be taken again", handle)
			} else if !d.app.byHandle.Taken(err) {
				return err
			}
			return nil
		})
	}
}
