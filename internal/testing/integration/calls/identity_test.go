package calls_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/testbed"
)

// A checkout has one name whose orders pay with an effect and log with a stream. Payments and the consumer of the log
// wait until settle.
type checkout struct {
	*testing.T
	fleet      *fleettest.Fleet
	node       *fleet.Node
	registries []*prometheus.Registry

	order *group.Operation[[]string, string, group.None]
	end   *group.Operation0[[]string, group.None]
	show  *group.Operation0[[]string, []string]
	log   *group.StreamOf[string]

	open              chan struct{}
	mu                sync.Mutex
	charged, consumed []string
}

func withCheckout(t *testing.T, test func(*checkout)) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		c := &checkout{T: t, open: make(chan struct{})}
		d := group.DefineObject("order", func() *[]string { return new([]string) }).OnDemand(group.OnDemand{})
		d.KeepHistory(time.Hour)
		c.log = group.Stream[string](d, "log")
		paid := group.Command(d, "paid", func(notes *[]string, by string) (group.None, error) {
			*notes = append(*notes, by+" paid")
			return group.None{}, nil
		})
		charge := group.Effect(d, "charge", func(ctx context.Context, _ group.Caller, _, by string) error {
			if err := c.note(ctx, &c.charged, by); err != nil {
				return err
			}
			return paid.Finish(by)
		})
		export := func(ctx context.Context, _ group.Caller, _ string, items []group.Item[string]) error {
			return c.note(ctx, &c.consumed, valuesOf(items)...)
		}
		group.Consume(c.log, "export", export)
		c.order = group.CommandWithMeta(d, "order", func(m group.Meta, notes *[]string, by string) (group.None, error) {
			*notes = append(*notes, by)
			return group.None{}, errors.Join(charge.Do(m, "payment", by), errorIn(c.log.In(m).Append(by)))
		}).Creates()
		c.end = group.Command0WithMeta(d, "end", func(m group.Meta, _ *[]string) (group.None, error) {
			group.End(m)
			return group.None{}, nil
		})
		c.show = group.Query0(d, "show", func(notes *[]string) ([]string, error) { return *notes, nil })
		configs := make([]fleet.Config, 3)
		for i := range configs {
			c.registries = append(c.registries, prometheus.NewRegistry())
			configs[i] = fleet.Config{Types: []group.Type{d}, Registerer: c.registries[i]}
		}
		c.fleet = fleettest.StartWith(t, configs...)
		c.node = c.fleet.Node(0)
		test(c)
	})
}

func valuesOf(items []group.Item[string]) (values []string) {
	for _, item := range items {
		values = append(values, item.Value)
	}
	return values
}

func (c *checkout) note(ctx context.Context, in *[]string, values ...string) error {
	select {
	case <-c.open:
	case <-ctx.Done():
		return ctx.Err()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	*in = append(*in, values...)
	return nil
}

func (c *checkout) orders(by string) {
	noErrors(c.T, errorIn(c.order.Call(c.Context(), c.node, "o", by)))
}
func (c *checkout) ends() { noErrors(c.T, errorIn(c.end.Call(c.Context(), c.node, "o"))) }

func (c *checkout) moment() time.Time {
	time.Sleep(time.Second)
	defer time.Sleep(time.Second)
	return c.fleet.Now()
}

func (c *checkout) rewinds(to time.Time) {
	if r := testbed.Rewind(c.T, c.node, view.RewindOptions{Type: "order", To: to}); r.Failure != "" {
		c.Fatal(r.Failure)
	}
}

// settle lets all payments and batches succeed. It checks that each customer was charged and exported once.
func (c *checkout) settle(customers string) {
	c.Helper()
	close(c.open)
	time.Sleep(2 * time.Minute)
	pending, err := c.node.Effects(c.Context(), view.EffectFilter{}, 0)
	noErrors(c.T, err)
	c.mu.Lock()
	defer c.mu.Unlock()
	slices.Sort(c.charged)
	slices.Sort(c.consumed)
	want := strings.Fields(customers)
	if !slices.Equal(c.charged, want) || !slices.Equal(c.consumed, want) || pending.Total > 0 {
		c.Errorf("charged %q and exported %q, want %q; %d effects are pending", c.charged, c.consumed, want, pending.Total)
	}
}

func (c *checkout) has(notes, log string) {
	c.Helper()
	got, err := c.show.Call(c.Context(), c.node, "o")
	page, failed := c.log.Read(c.Context(), c.node, "o", group.Position{}, 10)
	noErrors(c.T, err, failed)
	if strings.Join(got, ", ") != notes || strings.Join(valuesOf(page.Items), ", ") != log {
		c.Errorf("it has the notes %q and the log %q, want %q and %q", got, valuesOf(page.Items), notes, log)
	}
}

func TestHazard482_TheNextObjectGetsNothingOfARewoundOne(t *testing.T) {
	withCheckout(t, func(c *checkout) {
		before := c.moment()
		c.orders("ann")
		seen, err := c.log.Read(c.Context(), c.node, "o", group.Position{}, 10)
		noErrors(c.T, err)
		c.rewinds(before)
		c.orders("bob") // its payment has the same key
		c.settle("ann bob")
		c.has("bob, bob paid", "bob")
		if _, err := c.log.Read(c.Context(), c.node, "o", seen.Next, 10); !errors.Is(err, group.ErrStreamBroken) {
			c.Errorf("a reader of the first order goes on: %v", err)
		}
	})
}

func TestHazard482_ARevivedObjectGetsOnlyItsOwnResult(t *testing.T) {
	withCheckout(t, func(c *checkout) {
		c.orders("ann")
		alive := c.moment()
		c.ends()
		c.orders("bob")
		c.rewinds(alive)
		c.settle("ann bob")
		c.has("ann, ann paid", "")
	})
}

func TestHazard482_UndoingARewindReturnsEffectsAndStreams(t *testing.T) {
	withCheckout(t, func(c *checkout) {
		before := c.moment()
		c.orders("ann")
		alive := c.moment()
		c.rewinds(before)
		c.rewinds(alive)
		c.settle("ann")
		c.has("ann, ann paid", "ann")
	})
}

// The payment is pending both in the backup and in the group that lingers.
func TestHazard482_ARestoredObjectGetsTheResultOfItsPayment(t *testing.T) {
	withCheckout(t, func(c *checkout) {
		c.orders("ann")
		c.moment() // the consumer has its batch
		file, _ := testbed.BackUp(c.T, c.node, view.BackupOptions{})
		c.ends()
		time.Sleep(time.Minute)
		testbed.Restored(c.T, c.node, view.RestoreOptions{Selection: view.Selection{Names: []string{"o"}}}, file)
		c.settle("ann")
		c.has("ann, ann paid", "ann")
	})
}

func TestAResultThatIsTooLargeWaitsForAnOperator(t *testing.T) {
	t.Parallel()
	t.Run("for a command", func(t *testing.T) { fetchTooMuch(t, 2<<20) })
	t.Run("for the state", func(t *testing.T) { fetchTooMuch(t, 2<<10) })
}

func fetchTooMuch(t *testing.T, bytes int) {
	fleettest.Synctest(t, func(t *testing.T) {
		d := group.DefineObject("page", func() *[]byte { return new([]byte) }).OnDemand(group.OnDemand{})
		d.MaxStateBytes(1 << 10)
		store := group.Command(d, "store", func(page *[]byte, body []byte) (int, error) { *page = body; return 0, nil })
		size := group.Query0(d, "size", func(page *[]byte) (int, error) { return len(*page), nil })
		sizes := make(chan int, 2)
		sizes <- bytes
		sizes <- 100
		fetch := group.Effect(d, "fetch", func(context.Context, group.Caller, string, group.None) error {
			return store.Finish(make([]byte, <-sizes))
		})
		begin := group.Command0WithMeta(d, "begin", func(m group.Meta, _ *[]byte) (int, error) {
			return 0, fetch.Do(m, "", group.None{})
		})
		node, ctx := fleettest.Start(t, 3, d).Node(0), t.Context()
		gives(t, 0)(begin.Call(ctx, node, "p"))
		time.Sleep(5 * time.Minute)
		if len(sizes) != 1 {
			t.Fatalf("it has run %d times", 2-len(sizes))
		}
		if p := testbed.AwaitProblem(t, node, "effect_failing"); !strings.Contains(p.Reason, "too large") {
			t.Fatalf("%+v", p)
		}
		noErrors(t, errorIn(node.RetryEffects(ctx, view.EffectFilter{})))
		time.Sleep(time.Second)
		gives(t, 100)(size.Call(ctx, node, "p"))
	})
}
