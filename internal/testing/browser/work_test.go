package browser

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/testbed"
)

type customer struct {
	Plan    string `json:"plan"`
	Renewed int    `json:"renewed"`
}

// openBilling starts a node on which a timer, an effect, a consumer and a message fail until fixed is set.
func openBilling(t *testing.T, fixed *atomic.Bool) (*fleet.Node, group.Type) {
	fails := func(text string) error {
		if fixed.Load() {
			return nil
		}
		return errors.New(text)
	}
	books := group.DefineObject("books", func() *int { return new(int) })
	book := group.Command0(books, "book", func(*int) (group.None, error) { return group.None{}, nil })
	customers := group.DefineObject("customer", func() *customer { return new(customer) }).
		OnDemand(group.OnDemand{Replicas: 1})
	renew := group.Command0(customers, "renew", func(c *customer) (group.None, error) {
		c.Renewed++
		return group.None{}, fails(`there is no plan "gold"`)
	})
	remind := group.Command0(customers, "remind", func(*customer) (group.None, error) { return group.None{}, nil })
	charge := group.Effect(customers, "charge", func(context.Context, group.Caller, string, int) error {
		return fails("the payment provider answers 503")
	})
	greet := group.Effect(customers, "greet", func(ctx context.Context, _ group.Caller, _ string, _ int) error {
		<-ctx.Done() // it is pending, and does not fail
		return ctx.Err()
	}).Timeout(time.Hour)
	events := group.Stream[string](customers, "events")
	group.Consume(events, "export", func(context.Context, group.Caller, string, []group.Item[string]) error {
		return fails("the warehouse is down")
	})
	signUp := group.Command0WithMeta(customers, "signUp", func(m group.Meta, c *customer) (group.None, error) {
		c.Plan = "gold"
		_, err := events.In(m).Append("signed up")
		return group.None{}, errors.Join(err, charge.Do(m, "invoice-1", 0), greet.Do(m, "mail", 0), book.Send(m, "books"),
			renew.Schedule(m, "next", m.Now()), remind.Schedule(m, "card", m.Now().AddDate(0, 1, 0)))
	})
	f := fleettest.StartWith(t, fleet.Config{Types: []group.Type{customers, books}, Admin: "127.0.0.1:0"})
	for _, name := range []string{"customer/ann", "customer/bob"} {
		_, err := signUp.Call(t.Context(), f.Node(0), name)
		testbed.NoErrors(t, err)
	}
	testbed.Eventually(t, "the timers have failed", func() bool {
		f.Advance(10 * time.Minute)
		list, err := f.Node(0).FailingTimers(t.Context(), "", "", 0)
		return err == nil && list.Failed == 2
	})
	return f.Node(0), books
}

func TestFailingWorkIsShown(t *testing.T) {
	integration.Only(t)
	var fixed atomic.Bool
	node, books := openBilling(t, &fixed)
	p := browse(t, "http://"+node.AdminAddr()+"/#/work")
	says := func(panel string, texts ...string) {
		t.Helper()
		for _, text := range texts {
			p.await(text, fmt.Sprintf(`document.querySelector('[aria-label=%q]').innerText.includes(%q)`, panel, text))
		}
	}
	says("Timers", "customer/ann", "customer/bob", "there is no plan")
	says("Effects and consumers", "answers 503", "the warehouse is down")
	p.await("only what fails", `document.querySelectorAll('[aria-label="Effects and consumers"] tbody tr').length === 4`)
	says("Messages", "customer/ann", "books")
	p.picture("console-work", 1240, 760, "light")
	p.picture("console-work-phone", 390, 780, "dark")

	p.run(`document.querySelector('[aria-label=Timers] a').click()`)
	says("State", `"plan": "gold"`)
	says("Timers", "failed", "there is no plan", "remind")
	says("Effects", "charge", "greet")
	p.await("Raft after the work", `[...document.querySelectorAll('section.panel')].map((e) => e.ariaLabel).join()
		.match(/^State,Query,Timers,Effects,Messages,.*Members/)`)
	p.picture("console-object", 1240, 1400, "light")

	fixed.Store(true)
	_, timersErr := node.RetryTimers(t.Context(), view.FailingTimerFilter{})
	_, effectsErr := node.RetryEffects(t.Context(), view.EffectFilter{})
	testbed.NoErrors(t, timersErr, effectsErr, node.AddConsensusGroup(t.Context(), "books", 1, books))
	p.run(`document.querySelector("nav a[href='#/work']").click()`)
	says("Timers", "none has failed")
	says("Effects and consumers", "No effect or consumer is failing")
	says("Messages", "No message is failing")
	p.check()
}
