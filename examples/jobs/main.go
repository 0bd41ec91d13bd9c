// Jobs shows background work with a billing service. Each subscription is an object. A timer renews it, an effect
// charges the card, and Finish hands the receipt back to the object, which then sets the timer for the next period.
//
// No period is charged twice, even if a node fails or the fleet is restored from a backup, because the idempotency key
// of each payment comes from the subscription's own data.
package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
)

// A Plan says what a customer pays, and how often.
type Plan struct {
	Card  string
	Cents int
	Every time.Duration
}

// A Subscription is the state of an object.
type Subscription struct {
	Plan     Plan
	Start    time.Time
	Status   string // active, canceled or unpaid
	Paid     int    // periods
	Declines int    // of the payment for the next period
	Receipt  string // of the last payment
}

// A Payment is the argument of the effect. It returns to the subscription with the provider's receipt.
type Payment struct {
	Plan    Plan
	Period  int // from 1 on
	Receipt string
}

// maxDeclines is how often a card may be declined for one period.
const maxDeclines = 3

var subscriptions = group.DefineObject("subscription", func() *Subscription { return new(Subscription) }).
	OnDemand(group.OnDemand{})

var subscribe = group.CommandWithMeta(subscriptions, "subscribe",
	func(m group.Meta, s *Subscription, p Plan) (group.None, error) {
		if p.Cents <= 0 || p.Every <= 0 {
			return group.None{}, errors.New("a plan needs a price and a period")
		}
		s.Plan, s.Start, s.Status = p, m.Now(), "active"
		return group.None{}, renew.Schedule(m, "next", s.Start)
	}).CreatesNew()

// renew is the command of the timer. It leads to commands that schedule it again, so it gets its value in init.
var renew *group.Operation0[Subscription, group.None]

func init() {
	renew = group.Command0WithMeta(subscriptions, "renew", func(m group.Meta, s *Subscription) (group.None, error) {
		// If this timer fires again after a restore, the key is the same. Another try after a decline needs a new key,
		// or the provider would only repeat its answer.
		key := fmt.Sprintf("period %d, try %d", s.Paid+1, s.Declines+1)
		return group.None{}, charge.Do(m, key, Payment{Plan: s.Plan, Period: s.Paid + 1})
	})
}

// charge calls the payment provider, which a command must not do itself.
var charge = group.Effect(subscriptions, "charge", chargeCard).Timeout(10 * time.Second)

func chargeCard(ctx context.Context, _ group.Caller, _ string, p Payment) (err error) {
	p.Receipt, err = payments.Charge(ctx, group.IdempotencyKeyOf(ctx), p.Plan.Card, p.Plan.Cents)
	switch {
	case errors.Is(err, errDeclined):
		return declined.GiveUp()
	case err != nil:
		return err // the card may have been charged, so the fleet tries again with the same key
	}
	return paid.Finish(p)
}

var paid = group.CommandWithMeta(subscriptions, "paid",
	func(m group.Meta, s *Subscription, p Payment) (group.None, error) {
		if p.Period <= s.Paid { // a rewind has changed the state while the payment was pending
			return group.None{}, nil
		}
		s.Paid, s.Declines, s.Receipt = p.Period, 0, p.Receipt
		if s.Status != "active" {
			return group.None{}, nil
		}
		// Counting from the start keeps a late payment from moving the later ones.
		return group.None{}, renew.Schedule(m, "next", s.Start.Add(time.Duration(s.Paid)*s.Plan.Every))
	})

var declined = group.Command0WithMeta(subscriptions, "declined",
	func(m group.Meta, s *Subscription) (group.None, error) {
		s.Declines++
		switch {
		case s.Status != "active":
		case s.Declines == maxDeclines:
			s.Status = "unpaid"
		default:
			return group.None{}, renew.Schedule(m, "next", m.Now().Add(s.Plan.Every/10))
		}
		return group.None{}, nil
	})

// cancel stops the renewals. It leaves a pending payment alone, because the card may have been charged already.
var cancel = group.Command0WithMeta(subscriptions, "cancel", func(m group.Meta, s *Subscription) (group.None, error) {
	s.Status = "canceled"
	renew.Cancel(m, "next")
	return group.None{}, nil
})

var show = group.Query0(subscriptions, "show", func(s *Subscription) (Subscription, error) { return *s, nil })

func main() {
	if err := try(context.Background(), time.Second); err != nil {
		log.Fatal(err)
	}
}

// try follows a subscription for three periods, and then cancels it.
func try(ctx context.Context, period time.Duration) error {
	node, err := fleet.Activate(ctx, "home", fleet.Config{InMemory: true, Local: true, Types: []group.Type{subscriptions}})
	if err != nil {
		return err
	}
	defer node.Close()
	// The name is part of each idempotency key, so it must never be reused. A counter could repeat after a restore, and
	// the provider would then skip the payments of another customer.
	name := "subscription/" + rand.Text()
	if _, err := subscribe.Call(ctx, node, name, Plan{Card: "4242", Cents: 900, Every: period}); err != nil {
		return err
	}
	for s, err := range show.Watch(ctx, node, name) {
		if err != nil {
			return err
		}
		fmt.Printf("%s, periods paid: %d, last receipt: %q\n", s.Status, s.Paid, s.Receipt)
		if s.Paid >= 3 {
			break
		}
	}
	_, err = cancel.Call(ctx, node, name)
	return err
}
