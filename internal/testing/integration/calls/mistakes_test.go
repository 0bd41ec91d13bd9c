package calls_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/grouptest"
)

func TestAQuerySeesTheCurrentTime(t *testing.T) {
	t.Parallel()
	objects := group.DefineObject("login", func() *time.Time { return new(time.Time) }).KeepHistory(time.Hour)
	machines := group.Define("login", func() *time.Time { return new(time.Time) })
	for kind, d := range map[string]*group.Definition[time.Time]{"object": objects, "machine": machines} {
		d.OnDemand(group.OnDemand{})
		login := group.Command0WithMeta(d, "login", func(m group.Meta, at *time.Time) (time.Time, error) {
			*at = m.Now()
			return m.Time, nil
		})
		minutes := group.Query0WithMeta(d, "minutes", func(m group.Meta, at *time.Time) (int, error) {
			return int(m.Now().Sub(*at).Minutes()), nil
		})
		check := func(t *testing.T, c group.Caller, wait func(time.Duration)) {
			ctx := t.Context()
			at, err := login.Call(ctx, c, "ann")
			noErrors(t, err)
			for want := range 3 { // the earlier watchers stay
				gives(t, want)(minutes.Call(ctx, c, "ann"))
				gives(t, want)(minutes.Call(ctx, c, "ann", group.AnyMember()))
				next, stop := iter.Pull2(minutes.Watch(ctx, c, "ann"))
				defer stop()
				first, err, _ := next()
				gives(t, want)(first, err)
				wait(61 * time.Second)
			}
			if d == objects {
				gives(t, 3)(group.Atomically(ctx, c, func(tx group.Caller) (int, error) { return minutes.Call(ctx, tx, "ann") }))
				gives(t, 1)(minutes.Call(ctx, c, "ann", group.AsOf(at.Add(90*time.Second))))
			}
		}
		t.Run(kind+" in grouptest", func(t *testing.T) {
			f := grouptest.NewFleet(t, d)
			check(t, f, f.Advance)
		})
		t.Run(kind, func(t *testing.T) {
			fleettest.Synctest(t, func(t *testing.T) { check(t, fleettest.Start(t, 3, d).Node(0), time.Sleep) })
			fleettest.Synctest(t, func(t *testing.T) {
				f := fleettest.Start(t, 3, d)
				check(t, f.Node(0), f.Advance)
			})
		})
	}
}

func TestAFunctionThatConflictsWithItsOwnCallsStops(t *testing.T) {
	t.Parallel()
	s := newSavings()
	strays := map[string]func(ctx context.Context, c group.Caller, name string) error{
		"command": func(ctx context.Context, c group.Caller, name string) error {
			_, err := s.credit.Call(ctx, c, name, 1)
			return err
		},
		"function": func(ctx context.Context, c group.Caller, name string) error {
			_, err := group.Atomically(ctx, c, func(tx group.Caller) (int, error) { return s.credit.Call(ctx, tx, name, 1) })
			return err
		},
	}
	check := func(t *testing.T, c group.Caller) {
		ctx := t.Context()
		// creditUpTo reads an object through tx, and credits it outside the transaction while it has too little.
		creditUpTo := func(kind, name string, enough int) (int, error) {
			gives(t, 0)(s.open.Call(ctx, c, name, 0))
			return group.Atomically(ctx, c, func(tx group.Caller) (int, error) {
				cents, err := s.balance.Call(ctx, tx, name)
				if err != nil || cents >= enough {
					return cents, err
				}
				return cents, strays[kind](ctx, c, name)
			})
		}
		for kind := range strays {
			_, err := creditUpTo(kind, "endless-"+kind, 1000)
			failsWith(t, group.ErrInvalidArgument)(0, err)
			if text := fmt.Sprint(err); !strings.Contains(text, "pass tx") || strings.Contains(text, "safe to send again") {
				t.Errorf("%s: the error is %v", kind, err)
			}
			if cents, _ := s.balance.Call(ctx, c, "endless-"+kind); cents > 10 {
				t.Errorf("%s: the object is credited %d times", kind, cents)
			}
			gives(t, 6)(creditUpTo(kind, "converging-"+kind, 6))
		}
	}
	t.Run("grouptest", func(t *testing.T) { check(t, grouptest.NewFleet(t, s)) })
	fleettest.Synctest(t, func(t *testing.T) { check(t, fleettest.Start(t, 3, s).Node(0)) })
}

func TestAFunctionIsNotBlamedForTheCallsOfOthers(t *testing.T) {
	t.Parallel()
	s := newSavings()
	fleettest.Synctest(t, func(t *testing.T) {
		ctx, node, runs := t.Context(), fleettest.Start(t, 3, s).Node(0), 0
		gives(t, 0)(s.open.Call(ctx, node, "busy", 0))
		gives(t, 14)(group.Atomically(ctx, node, func(tx group.Caller) (int, error) {
			cents, err := s.balance.Call(ctx, tx, "busy")
			if runs++; runs < 15 {
				done := make(chan error)
				go func() { _, err := s.credit.Call(ctx, node, "busy", 1); done <- err }()
				_, audited := s.topUp.Call(ctx, node, "audit", 1)
				_, once := s.credit.Call(ctx, node, "busy", 0, group.WithKey("once"))
				err = errors.Join(err, audited, once, <-done)
			}
			return cents, err
		}))
	})
}

// complaints is a test that collects its errors.
type complaints struct {
	testing.TB
	all []string
}

func (c *complaints) Errorf(format string, args ...any) {
	c.all = append(c.all, fmt.Sprintf(format, args...))
}

func TestRequireTxReportsEachCallThatBypassesTheTransaction(t *testing.T) {
	s, test := newSavings(), &complaints{TB: t}
	byCents := group.GlobalStateIndex(s.Definition, "cents", func(cents int) int { return cents }).Unique()
	grouptest.RequireTx(test)
	onEveryCaller(t, s, func(t *testing.T, c group.Caller, _ *fleet.Node) {
		ctx := t.Context()
		gives(t, 0)(s.open.Call(ctx, c, "ann", 0))
		noErrors(t, byCents.CatchUp(ctx, c))
		for name, call := range map[string]func(group.Caller) error{
			"command": func(c group.Caller) error { _, err := s.credit.Call(ctx, c, "ann", 0); return err },
			"query":   func(c group.Caller) error { _, err := s.balance.Call(ctx, c, "ann"); return err },
			"lookup":  func(c group.Caller) error { _, _, err := byCents.Get(ctx, c, 0); return err },
			"each": func(through group.Caller) (err error) {
				if through == c { // a tx cannot list objects
					for _, err = range s.balance.Each(ctx, c, group.Filter{}) {
					}
				}
				return err
			},
			"function": func(c group.Caller) error {
				_, err := group.Atomically(ctx, c, func(group.Caller) (int, error) { return 0, nil })
				return err
			},
		} {
			for _, bypasses := range []bool{false, true} {
				test.all = nil
				_, err := group.Atomically(ctx, c, func(tx group.Caller) (int, error) {
					if bypasses {
						tx = c
					}
					return 0, call(tx)
				})
				if err != nil || bypasses != strings.Contains(fmt.Sprint(test.all), "mistakes_test.go") {
					t.Errorf("%s, bypasses %v: %v, and the reports %q", name, bypasses, err, test.all)
				}
			}
		}
	})
}

func TestAQueryOfATypeThatNoNodeHasFails(t *testing.T) {
	t.Parallel()
	d := group.DefineObject("late", func() *int { return new(int) }).OnDemand(group.OnDemand{})
	get := group.Query0(d, "get", func(n *int) (int, error) { return *n, nil })
	fleettest.Synctest(t, func(t *testing.T) {
		ctx, s := t.Context(), newSavings()
		f := fleettest.Start(t, 3, s)
		eventually(t, "the query fails", func() bool {
			_, err := get.Call(ctx, f.Node(0), "ann")
			return errors.Is(err, group.ErrUnknownType)
		})
		for n, err := range get.Watch(ctx, f.Node(0), "ann") {
			failsWith(t, group.ErrUnknownType)(n, err)
			break
		}
		f.Deploy(2, s, d)
		eventually(t, "a node without the type answers during the deploy", func() bool {
			_, err := get.Call(ctx, f.Node(0), "ann")
			return err == nil
		})
	})
}

func TestAnEmptyUniqueKeyIsExplainedAndARangeIsCounted(t *testing.T) {
	t.Parallel()
	d := group.DefineObject("user", func() *string { return new(string) }).OnDemand(group.OnDemand{})
	byEmail := group.GlobalStateIndex(d, "email", func(email string) string { return email }).Unique()
	set := group.Command(d, "set", func(email *string, to string) (int, error) { *email = to; return 0, nil })
	onEveryCaller(t, d, func(t *testing.T, c group.Caller, _ *fleet.Node) {
		ctx := t.Context()
		noErrors(t, byEmail.CatchUp(ctx, c))
		for i, email := range []string{"", "a@x", "b@x"} {
			gives(t, 0)(set.Call(ctx, c, fmt.Sprint("user/", i), email))
			_, err := set.Call(ctx, c, "twin", email)
			if !byEmail.Taken(err) || strings.Contains(err.Error(), "Where") != (email == "") {
				t.Errorf("the second %q: %v", email, err)
			}
		}
		gives(t, 3)(byEmail.Count(ctx, c))
		gives(t, 2)(byEmail.From("a").Count(ctx, c))
		gives(t, 0)(byEmail.Prefix("c").Count(ctx, c))
	})
}

func TestAnEffectFinishesWithACommand(t *testing.T) {
	t.Parallel()
	d := group.DefineObject("order", func() *[]string { return new([]string) }).OnDemand(group.OnDemand{})
	paid := group.Command(d, "paid", func(receipts *[]string, receipt string) (int, error) {
		*receipts = append(*receipts, receipt)
		return 0, nil
	})
	var attempts atomic.Int32
	charge := group.Effect(d, "charge", func(ctx context.Context, _ group.Caller, _ string, cents int) error {
		if attempts.Add(1) == 1 {
			return errors.New("the bank is down")
		}
		return paid.Finish(fmt.Sprint(group.NameOf(ctx), ":", cents))
	})
	buy := group.Command0WithMeta(d, "buy", func(m group.Meta, _ *[]string) (int, error) {
		return 0, charge.Do(m, "card", 5)
	})
	receipts := group.Query0(d, "receipts", func(receipts *[]string) ([]string, error) { return *receipts, nil })
	fleettest.Synctest(t, func(t *testing.T) {
		ctx, node := t.Context(), fleettest.Start(t, 3, d).Node(0)
		gives(t, 0)(buy.Call(ctx, node, "order/7"))
		time.Sleep(2 * time.Minute)
		got, err := receipts.Call(ctx, node, "order/7")
		if fmt.Sprint(got) != "[order/7:5]" || err != nil || attempts.Load() != 2 {
			t.Errorf("after %d attempts, the receipts are %q: %v", attempts.Load(), got, err)
		}
	})
}
