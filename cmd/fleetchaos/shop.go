//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/group"
)

// The application of a soak. Its live data stays constant: shops stay and overwrite a fixed number of orders, carts come and go, and everything else
// expires within a minute. So whatever keeps growing is a leak.

const (
	shopCount, ordersOfShop = 8, 25
	// remembered is how long keys and history stay, and carts that nobody uses.
	remembered = 30 * time.Second
)

// A shop counts what has happened in the background, so that the soak notices if something stops.
type shop struct {
	Open                                   bool
	Coins                                  int // the sum of all shops is 0
	Reminders, Sweeps, Checkouts, Consumed int
}

type order struct {
	Slot       int
	Code, Text string // no code is used twice
}

type cart struct{ Items int }

var (
	shops = group.DefineObject("shop", func() *shop { return new(shop) }).OnDemand(group.OnDemand{}).KeepKeys(remembered, 0).KeepHistory(remembered)
	carts = group.DefineObject("cart", func() *cart { return new(cart) }).OnDemand(group.OnDemand{RemoveAfter: remembered}).KeepKeys(remembered, 0).KeepHistory(remembered)

	orders      = group.Table(shops, "orders", func(o order) int { return o.Slot })
	orderByCode = group.GlobalIndex(orders, "code", func(o order) string { return o.Code }).Unique()
	changes     = group.Changes(shops, "changes", orders).KeepLast(ordersOfShop)
	items       = group.Table(carts, "items", func(o order) int { return o.Slot })
	itemByCode  = group.GlobalIndex(items, "code", func(o order) string { return o.Code })

	remind   = group.Command0(shops, "remind", func(s *shop) (int, error) { s.Reminders++; return s.Reminders, nil })
	sweep    = group.Command0(shops, "sweep", func(s *shop) (int, error) { s.Sweeps++; return s.Sweeps, nil })
	checkout = group.Command0(shops, "checkout", func(s *shop) (int, error) { s.Checkouts++; return s.Checkouts, nil })
	consumed = group.Command(shops, "consumed", func(s *shop, n int) (int, error) { s.Consumed += n; return s.Consumed, nil })
	pay      = group.Command(shops, "pay", func(s *shop, n int) (int, error) { s.Coins += n; return s.Coins, nil })
	totals   = group.Query0(shops, "totals", func(s *shop) (shop, error) { return *s, nil })

	place = group.CommandWithMeta(shops, "place", func(m group.Meta, s *shop, o order) (group.None, error) {
		err := errors.Join(orders.In(m).Put(o), remind.Schedule(m, fmt.Sprint(o.Slot), m.Time.Add(2*time.Second)))
		if err == nil && !s.Open {
			s.Open, err = true, sweep.ScheduleEvery(m, "sweep", m.Time, 5*time.Second)
		}
		return group.None{}, err
	})
	list = group.Query0WithMeta(shops, "list", func(m group.Meta, _ *shop) ([]order, error) {
		page, err := orders.In(m).Page("", 5)
		return page.Rows, err
	})
	newest = group.Query0WithMeta(shops, "newest", func(m group.Meta, _ *shop) (group.Position, error) { return changes.In(m).Last() })

	_ = group.Consume(changes, "count", func(ctx context.Context, c group.Caller, name string, items []group.Item[group.Change[order]]) error {
		_, err := consumed.Call(ctx, c, name, len(items))
		return err
	})

	pick = group.CommandWithMeta(carts, "pick", func(m group.Meta, c *cart, o order) (int, error) { c.Items++; return c.Items, items.In(m).Put(o) })
	buy  = group.CommandWithMeta(carts, "buy", func(m group.Meta, _ *cart, at string) (group.None, error) {
		group.End(m)
		return group.None{}, checkout.Send(m, at)
	})
)

func shopName(i int) string { return fmt.Sprint("shop-", i%shopCount) }

// A visit is what a customer does next.
type visit struct {
	through     group.Caller
	random      *rand.Rand
	shop, other string
	id          string // unique, and always of the same length
}

func (v visit) order() order {
	return order{Slot: v.random.IntN(ordersOfShop), Code: v.id, Text: strings.Repeat(v.id, 12)}
}

// visitKinds is the mix of a soak. A kind with weight 2 happens twice as often as one with weight 1.
var visitKinds = []struct {
	name   string
	weight int
	do     func(visit, context.Context) error
}{
	{"command", 5, visit.command},
	{"query", 5, visit.query},
	{"transaction", 2, visit.transaction},
	{"function", 2, visit.function},
	{"index", 2, visit.lookUp},
	{"history", 1, visit.readPast},
	{"watch", 1, visit.watch},
	{"stream", 1, visit.follow},
	{"cart", 1, visit.fillCart},
}

func (v visit) command(ctx context.Context) error {
	_, err := place.Call(ctx, v.through, v.shop, v.order(), group.WithKey(v.id))
	return err
}

func (v visit) query(ctx context.Context) error {
	_, err := list.Call(ctx, v.through, v.shop)
	return err
}

func (v visit) transaction(ctx context.Context) error {
	return group.TransactWithKey(ctx, v.through, v.id, pay.On(v.shop, -1), pay.On(v.other, 1))
}

func (v visit) function(ctx context.Context) error {
	_, err := group.AtomicallyWithKey(ctx, v.through, shops.KeyIn(v.shop, v.id), func(tx group.Caller) (int, error) {
		s, err := totals.Call(ctx, tx, v.shop)
		if err == nil {
			_, err = pay.Call(ctx, tx, v.shop, -s.Coins)
		}
		if err != nil {
			return 0, err
		}
		return pay.Call(ctx, tx, v.other, s.Coins)
	})
	return err
}

func (v visit) lookUp(ctx context.Context) error {
	_, _, err := orderByCode.Get(ctx, v.through, v.id)
	if err == nil {
		_, err = itemByCode.Page(ctx, v.through, "", 5)
	}
	return err
}

func (v visit) readPast(ctx context.Context) error {
	_, err := list.Call(ctx, v.through, v.shop, group.AsOf(time.Now().Add(-3*time.Second)))
	return err
}

// watch makes a command, and waits until a watch shows that the consumer has gone on.
func (v visit) watch(ctx context.Context) error {
	want := 0
	for s, err := range totals.Watch(ctx, v.through, v.shop) {
		if err == nil && want == 0 {
			want, err = s.Consumed+1, v.command(ctx)
		}
		if err != nil || s.Consumed >= want {
			return err
		}
	}
	return ctx.Err()
}

// follow waits until the stream shows a command.
func (v visit) follow(ctx context.Context) error {
	at, err := newest.Call(ctx, v.through, v.shop)
	if err = errors.Join(err, v.command(ctx)); err != nil {
		return err
	}
	for _, err := range changes.Follow(ctx, v.through, v.shop, at) {
		return err
	}
	return ctx.Err()
}

// fillCart creates a cart. Half of them end with a message to a shop, and the others because nobody uses them.
func (v visit) fillCart(ctx context.Context) error {
	name := "cart-" + v.id
	_, err := pick.Call(ctx, v.through, name, v.order(), group.WithKey(v.id))
	if err == nil && v.random.IntN(2) == 0 {
		_, err = buy.Call(ctx, v.through, name, v.shop)
	}
	return err
}

// sumShops adds up all shops in one transaction.
func sumShops(ctx context.Context, through group.Caller) (shop, error) {
	return group.Atomically(ctx, through, func(tx group.Caller) (sum shop, err error) {
		for i := range shopCount {
			s, err := totals.Call(ctx, tx, shopName(i))
			if err != nil {
				return sum, err
			}
			sum = shop{true, sum.Coins + s.Coins, sum.Reminders + s.Reminders, sum.Sweeps + s.Sweeps, sum.Checkouts + s.Checkouts, sum.Consumed + s.Consumed}
		}
		return sum, nil
	})
}
