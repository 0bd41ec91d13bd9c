package fleettest_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
)

// bulk is the size of what a cramped user holds, so that a few dozen of them overfill a node.
const bulk = 400 << 10

type crampedUser struct {
	Notes   int
	Profile string
}

// A cramped is a node with 1 MiB for its groups. The mail of its users fails until mailWorks is set.
type cramped struct {
	t *testing.T
	*fleettest.Fleet
	metrics *prometheus.Registry
	carts   *notebook

	// These take a size in bytes. fill keeps that much in the state, and order in an effect. remind orders a minute later.
	note, fill, order, remind, send *group.Operation[crampedUser, int, group.None]
	forget                          *group.Operation0[crampedUser, group.None]
	read                            *group.Operation0[crampedUser, int]

	mailWorks atomic.Bool
	mails     atomic.Int64
}

// declare replaces the type of the users. If exports is set, a consumer mails each of their notes.
func (c *cramped) declare(exports bool) []group.Type {
	type none = group.None
	d := group.DefineObject("user", func() *crampedUser { return new(crampedUser) }).OnDemand(group.OnDemand{})
	notes := group.Table(d, "notes", func(n note) int { return n.ID })
	changes := group.Changes(d, "changes", notes)
	deliver := func() error {
		if !c.mailWorks.Load() {
			return errors.New("the mail server is down")
		}
		c.mails.Add(1)
		return nil
	}
	if exports {
		group.Consume(changes, "export", func(context.Context, group.Caller, string, []group.Item[group.Change[note]]) error {
			return deliver()
		})
	}
	c.read = group.Query0(d, "read", func(u *crampedUser) (int, error) { return u.Notes, nil })
	c.note = group.CommandWithMeta(d, "note", func(m group.Meta, u *crampedUser, size int) (none, error) {
		u.Notes++
		return none{}, notes.In(m).Insert(note{u.Notes, strings.Repeat("n", size)})
	})
	c.forget = group.Command0WithMeta(d, "forget", func(m group.Meta, _ *crampedUser) (none, error) {
		_, _, err := notes.In(m).DeleteFirst(1)
		return none{}, err
	})
	c.fill = group.Command(d, "fill", func(u *crampedUser, size int) (none, error) {
		u.Profile = strings.Repeat("p", size)
		return none{}, nil
	})
	mail := group.Effect(d, "mail", func(context.Context, group.Caller, string, string) error {
		if err := deliver(); err != nil {
			return err
		}
		return c.note.Finish(10)
	})
	c.order = group.CommandWithMeta(d, "order", func(m group.Meta, _ *crampedUser, size int) (none, error) {
		return none{}, mail.Do(m, "receipt", strings.Repeat("m", size))
	})
	c.remind = group.CommandWithMeta(d, "remind", func(m group.Meta, u *crampedUser, size int) (none, error) {
		return none{}, c.order.Schedule(m, "", m.Time.Add(time.Minute), size)
	})
	ledgers := group.DefineObject("ledger", func() *int { return new(int) }) // nobody adds one
	book := group.Command(ledgers, "book", func(*int, string) (none, error) { return none{}, nil })
	c.send = group.CommandWithMeta(d, "send", func(m group.Meta, _ *crampedUser, size int) (none, error) {
		return none{}, book.Send(m, "ledger", strings.Repeat("s", size))
	})
	return []group.Type{d, ledgers, c.carts}
}

func whenCramped(t *testing.T, test func(*testing.T, *cramped)) {
	fleettest.Synctest(t, func(t *testing.T) {
		c := &cramped{t: t, metrics: prometheus.NewRegistry(), carts: newNotebook(10)}
		c.Fleet = fleettest.StartWith(t, fleet.Config{
			Registerer: c.metrics,
			Types:      c.declare(false), MemberMemory: 1 << 20, CallTimeout: 2 * time.Second,
			Logger: slog.New(slog.DiscardHandler),
		})
		test(t, c)
	})
}

func (c *cramped) call(o *group.Operation[crampedUser, int, group.None], user, size int) error {
	_, err := o.Call(c.t.Context(), c.Node(0), fmt.Sprint("user/", user), size)
	return err
}

func (c *cramped) must(what string, err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatalf("%s: %v", what, err)
	}
}

// untilRefused calls f for one user after another, and returns the first that is refused as overloaded.
func (c *cramped) untilRefused(f func(user int) error) int {
	c.t.Helper()
	for user := range 150 {
		if err := f(user); errors.Is(err, group.ErrOverloaded) && user > 10 {
			return user
		} else if err != nil {
			c.t.Fatalf("user %d: %v", user, err)
		}
		time.Sleep(100 * time.Millisecond)
	}
	c.t.Fatal("nothing limits the memory")
	return 0
}

// expectRoomForOthers checks that tables still grow, and that doctor names a cause of the shortage.
func (c *cramped) expectRoomForOthers(cause string) {
	c.t.Helper()
	_, err := c.carts.add.Call(c.t.Context(), c.Node(0), "cart", 1)
	c.must("an insert of another type", err)
	time.Sleep(35 * time.Second)
	status, err := c.Node(0).Status(c.t.Context())
	c.must("status", err)
	if !slices.ContainsFunc(status.Problems, func(p view.Problem) bool {
		return p.Kind == "memory_short" && strings.Contains(p.Reason, "of type user with "+cause)
	}) {
		c.t.Errorf("no problem names %s: %+v", cause, status.Problems)
	}
}

func (c *cramped) memoryUsed() int {
	families, err := c.metrics.Gather()
	c.must("metrics", err)
	for _, family := range families {
		if family.GetName() == "raftfleet_member_memory_bytes" {
			return int(family.Metric[0].GetGauge().GetValue())
		}
	}
	c.t.Fatal("the metric is missing")
	return 0
}

func (c *cramped) pending() int {
	list, err := c.Node(0).Effects(c.t.Context(), view.EffectFilter{}, 1)
	c.must("effects", err)
	return list.Total
}

// expectMails lets the mail server return, and waits until it has got so many mails and no effect is left.
func (c *cramped) expectMails(want int) {
	c.t.Helper()
	c.mailWorks.Store(true)
	for range 600 {
		time.Sleep(time.Second)
		if c.mails.Load() >= int64(want) && c.pending() == 0 {
			break
		}
	}
	if c.mails.Load() != int64(want) || c.pending() != 0 {
		c.t.Errorf("%d mails were sent and %d are pending, want %d and none", c.mails.Load(), c.pending(), want)
	}
}

func TestPendingEffectsStopOnlyFurtherEffects(t *testing.T) {
	whenCramped(t, func(t *testing.T, c *cramped) {
		refused := c.untilRefused(func(user int) error { return c.call(c.order, user, bulk) })
		c.must("an insert of the refused user", c.call(c.note, refused, 10))
		c.must("an insert of a waiting user", c.call(c.note, 0, 10))
		c.expectRoomForOthers("pending effects")
		c.expectMails(refused)
		c.must("an order after the outage", c.call(c.order, refused, bulk))
	})
}

func TestUndeliveredMessagesStopOnlyFurtherMessages(t *testing.T) {
	whenCramped(t, func(t *testing.T, c *cramped) {
		refused := c.untilRefused(func(user int) error { return c.call(c.send, user, bulk/2) })
		c.must("an insert of the refused user", c.call(c.note, refused, 10))
		c.expectRoomForOthers("undelivered messages")
	})
}

func TestTheRowsOfWaitingObjectsStopGrowing(t *testing.T) {
	whenCramped(t, func(t *testing.T, c *cramped) {
		const users = 20
		for user := range users {
			c.must("order", c.call(c.order, user, 10))
		}
		c.untilRefused(func(i int) error { return c.call(c.note, i%users, bulk) })
		_, err := c.forget.Call(t.Context(), c.Node(0), "user/0")
		c.must("a delete", err)
		c.must("an insert of a user that can be unloaded", c.call(c.note, users, 10))
		c.expectMails(users)
	})
}

func TestTimersWaitWhileTheirEffectsPileUp(t *testing.T) {
	whenCramped(t, func(t *testing.T, c *cramped) {
		const users = 150
		for user := range users {
			c.must("remind", c.call(c.remind, user, bulk))
			time.Sleep(200 * time.Millisecond)
		}
		time.Sleep(2 * time.Minute)
		if c.pending() == 0 || c.pending() == users {
			t.Errorf("%d of %d timers have fired", c.pending(), users)
		}
		c.expectMails(users)
	})
}

func TestObjectsAreLoadedAheadOfTheirTimersOnlyWhileThereIsRoom(t *testing.T) {
	whenCramped(t, func(t *testing.T, c *cramped) {
		const users = 100
		for user := range users {
			c.must("fill", c.call(c.fill, user, bulk/4))
		}
		began := time.Now()
		for user := range users { // all timers are due within the two seconds by which objects are loaded early
			c.must("remind", c.call(c.remind, user, 10))
			time.Sleep(15 * time.Millisecond)
		}
		time.Sleep(time.Minute - 100*time.Millisecond - time.Since(began))
		if used := c.memoryUsed(); used > users*bulk/2 {
			t.Errorf("the objects wait for their timers in %d MiB", used>>20)
		}
		c.expectMails(users)
	})
}

func TestTheVisitsForANewConsumerWaitForItsBatches(t *testing.T) {
	whenCramped(t, func(t *testing.T, c *cramped) {
		const users = 100
		for user := range users {
			c.must("note", c.call(c.note, user, bulk/8))
			time.Sleep(100 * time.Millisecond)
		}
		c.Deploy(0, c.declare(true)...)
		time.Sleep(time.Minute)
		if c.pending() == 0 || c.pending() == users {
			t.Errorf("%d of %d objects wait for the consumer", c.pending(), users)
		}
		c.expectMails(users)
	})
}

func TestAnEffectFinishesInTablesThatDoNotFit(t *testing.T) {
	whenCramped(t, func(t *testing.T, c *cramped) {
		c.must("order", c.call(c.order, 0, 10))
		var err error
		for i := 0; err == nil && i < 100; i++ {
			err = c.call(c.note, 0, bulk)
			time.Sleep(time.Second)
		}
		if !errors.Is(err, group.ErrNoMemory) {
			t.Fatalf("the last insert: %v", err)
		}
		c.must("an insert of another user", c.call(c.note, 1, 10))
		c.expectRoomForOthers("tables that do not fit")
		c.expectMails(1)
	})
}

func TestStateMachinesWithPendingEffectsStopOnlyTheirOwnType(t *testing.T) {
	fleettest.Synctest(t, func(t *testing.T) {
		d := group.Define("user", func() *crampedUser { return new(crampedUser) }).OnDemand(group.OnDemand{})
		mail := group.Effect(d, "mail", func(context.Context, group.Caller, string, string) error {
			return errors.New("down")
		})
		order := group.CommandWithMeta(d, "order", func(m group.Meta, _ *crampedUser, size int) (group.None, error) {
			return group.None{}, mail.Do(m, "receipt", strings.Repeat("m", size))
		})
		c := &cramped{t: t, carts: newNotebook(10)}
		c.Fleet = fleettest.StartWith(t, fleet.Config{
			Types: []group.Type{d, c.carts}, MemberMemory: 1 << 20, Logger: slog.New(slog.DiscardHandler),
		})
		c.untilRefused(func(user int) error { return c.call(order, user, bulk) })
		c.must("a command of a waiting user", c.call(order, 0, 10))
		c.expectRoomForOthers("pending effects")
	})
}
