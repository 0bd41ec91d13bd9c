package main

import (
	"bytes"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/grouptest"
)

const month = 30 * 24 * time.Hour

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// signUp begins the subscription "s" with a provider that has no records.
func signUp(t *testing.T, c group.Caller, card string, every time.Duration) {
	t.Helper()
	payments = newProvider()
	_, err := subscribe.Call(t.Context(), c, "s", Plan{Card: card, Cents: 900, Every: every})
	check(t, err)
}

func expect(t *testing.T, c group.Caller, status string, periods int) {
	t.Helper()
	s, err := show.Call(t.Context(), c, "s")
	check(t, err)
	payments.mu.Lock()
	defer payments.mu.Unlock()
	if s.Status != status || s.Paid != periods || payments.charges != periods {
		t.Errorf("got %+v after %d charges; want %s with %d periods", s, payments.charges, status, periods)
	}
}

func TestRuns(t *testing.T) { check(t, try(t.Context(), 10*time.Millisecond)) }

func TestRenewsUntilCanceled(t *testing.T) {
	g := grouptest.New(t, subscriptions)
	signUp(t, g, "4242", month)
	check(t, g.AdvanceWithEffects(t.Context(), 11*month))
	expect(t, g, "active", 12)

	g.Advance(month) // the next payment is pending
	_, err := cancel.Call(t.Context(), g, "s")
	check(t, err)
	check(t, g.AdvanceWithEffects(t.Context(), 12*month))
	expect(t, g, "canceled", 13)
}

func TestAPeriodCountsOnce(t *testing.T) {
	g := grouptest.New(t, subscriptions)
	signUp(t, g, "4242", month)
	check(t, g.AdvanceWithEffects(t.Context(), time.Hour))
	_, err := paid.Call(t.Context(), g, "s", Payment{Period: 1, Receipt: "again"})
	check(t, err)
	expect(t, g, "active", 1)
}

func TestTriesADeclinedCardAgainWithNewKeys(t *testing.T) {
	g := grouptest.New(t, subscriptions)
	signUp(t, g, "0000", month)
	check(t, g.AdvanceWithEffects(t.Context(), 12*month))
	expect(t, g, "unpaid", 0)
	if len(payments.receipts) != maxDeclines {
		t.Errorf("the provider got %d keys, want %d", len(payments.receipts), maxDeclines)
	}
}

func TestARestoreChargesNoPeriodTwice(t *testing.T) {
	fleettest.Synctest(t, func(t *testing.T) {
		lost := fleettest.Start(t, 1, subscriptions)
		signUp(t, lost.Node(0), "4242", time.Minute)
		var backup bytes.Buffer
		_, err := lost.Node(0).Backup(t.Context(), &backup, view.BackupOptions{})
		check(t, err)
		time.Sleep(130 * time.Second)
		expect(t, lost.Node(0), "active", 3)
		lost.Stop(0)

		node := fleettest.Start(t, 1, subscriptions).Node(0)
		_, err = node.Restore(t.Context(), &backup, view.RestoreOptions{})
		check(t, err)
		time.Sleep(20 * time.Second)
		expect(t, node, "active", 3)
	})
}
