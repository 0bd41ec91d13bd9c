package calls_test

import (
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
)

func TestATypeChoosesTheLeaseOfItsNewGroups(t *testing.T) {
	t.Parallel()
	const drift = 70 * time.Millisecond
	d := group.DefineObject("leased", func() *int { return new(int) }).OnDemand(group.OnDemand{Replicas: 1}).LeaseDrift(drift)
	add := group.Command0(d, "add", func(n *int) (int, error) { *n++; return *n, nil })
	cfg := testConfig(t, "n1")
	cfg.Types = append(cfg.Types, d)
	n, ctx := activate(t, "z", cfg), patiently(t)
	_, err := add.Call(ctx, n, "on demand")
	noErrors(t, err, n.AddConsensusGroup(ctx, "added", 1, d), n.AddConsensusGroup(ctx, "other type", 1, counterType),
		n.AddConsensusGroup(ctx, "own config", 1, d, fleet.WithConfig(group.Config{MaxSessions: 7})))
	for name, want := range map[string]time.Duration{"on demand": drift, "added": drift, "other type": 0, "own config": 0} {
		if got, err := n.GroupConfig(ctx, name); err != nil || got.LeaseDrift != want {
			t.Errorf("%s: LeaseDrift is %v (%v), want %v", name, got.LeaseDrift, err, want)
		}
	}
}

func TestATypeMustLeaveTimeForItsLease(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	for _, c := range []struct {
		drift    time.Duration // of the type
		defaults group.Config
		valid    bool
	}{
		{drift: 849 * ms, valid: true},
		{drift: 850 * ms},
		{drift: 30 * time.Second},
		{drift: 850 * ms, defaults: group.Config{ElectionTimeout: 2 * time.Second}, valid: true},
		{drift: ms, defaults: group.Config{HeartbeatInterval: 50 * ms, ElectionTimeout: 150 * ms}},
		// Release 4 accepted these configurations.
		{defaults: group.Config{LeaseDrift: 999 * ms}, valid: true},
		{defaults: group.Config{HeartbeatInterval: 50 * ms, ElectionTimeout: 150 * ms}, valid: true},
	} {
		d := group.DefineObject("leased", func() *int { return new(int) })
		if c.drift > 0 {
			d.LeaseDrift(c.drift)
		}
		cfg := testConfig(t, "n1")
		cfg.Types, cfg.Defaults = append(cfg.Types, d), c.defaults
		if err := cfg.Validate(); (err == nil) != c.valid || err != nil && !strings.Contains(err.Error(), `LeaseDrift of type "leased"`) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestADefaultDriftThatGivesNoLeaseIsLogged(t *testing.T) {
	t.Parallel()
	for drift, want := range map[time.Duration]bool{100 * time.Millisecond: false, 900 * time.Millisecond: true} {
		var log syncBuffer
		cfg := testConfig(t, "n1")
		cfg.Defaults, cfg.Logger = group.Config{ElectionTimeout: time.Second, LeaseDrift: drift}, slog.New(slog.NewTextHandler(&log, nil))
		activate(t, "z", cfg)
		if got := strings.Contains(log.String(), "no time for a lease"); got != want {
			t.Errorf("a drift of %v is logged: %v", drift, got)
		}
	}
}

// watchedContext notes whether somebody waits for it.
type watchedContext struct {
	context.Context
	awaited atomic.Bool
}

func (c *watchedContext) Done() <-chan struct{} { c.awaited.Store(true); return c.Context.Done() }

// The admin API relies on this to answer such queries without a timer and without a worker.
func TestAQueryUnderALeaseWaitsForNothing(t *testing.T) {
	t.Parallel()
	d := group.DefineObject("leased", func() *int { return new(int) }).LeaseDrift(time.Millisecond)
	get := group.Query0(d, "get", func(n *int) (int, error) { return *n, nil })
	cfg := testConfig(t, "n1")
	cfg.Types = append(cfg.Types, d)
	n, ctx := activate(t, "z", cfg), patiently(t)
	noErrors(t, n.AddConsensusGroup(ctx, "g", 1, d))
	for awaited := true; awaited; {
		watched := &watchedContext{Context: ctx}
		if _, err := get.Call(watched, n, "g"); err != nil {
			t.Fatal(err)
		}
		awaited = watched.awaited.Load()
	}
}
