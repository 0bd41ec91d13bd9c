package calls_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/client"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/node/deps"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/testing/memnet"
	"github.com/raftfleet/raftfleet/internal/testing/testbed"
)

var errAddressTaken = errors.New("the address is taken")

// signUps is a node with a type that has room for three lingering objects.
type signUps struct {
	*fleet.Node
	t        *testing.T
	network  *memnet.Network
	admin    string
	registry *prometheus.Registry
	taken    atomic.Bool // all sign-ups are rejected
	clock    pausedClock

	signUp, leave, exists, invite *group.Operation0[int, int]
}

// A pausedClock moves on without firing any timer, as it does for a process that was paused. Its wall clock stays with
// that of package context.
type pausedClock struct {
	scheduler.Exec
	paused atomic.Int64
}

func (c *pausedClock) Monotonic() int64 { return c.Exec.Monotonic() + c.paused.Load() }

func withSignUps(t *testing.T, rules uint8, test func(s *signUps)) {
	s := &signUps{registry: prometheus.NewRegistry()}
	s.clock.Exec = scheduler.System
	d := group.DefineObject("member", func() *int { return new(int) }).Errors(errAddressTaken).
		OnDemand(group.OnDemand{Replicas: 1, MaxGroups: 3, MaxLingering: 3})
	s.signUp = group.Command0(d, "signUp", func(*int) (int, error) {
		if s.taken.Load() {
			return 0, errAddressTaken
		}
		return 1, nil
	}).CreatesNew()
	s.leave = group.Command0WithMeta(d, "leave", func(m group.Meta, _ *int) (int, error) { group.End(m); return 2, nil })
	s.exists = group.Query0(d, "exists", func(*int) (int, error) { return 3, nil })
	s.invite = group.Command0WithMeta(d, "invite", func(m group.Meta, _ *int) (int, error) {
		return 4, s.signUp.Send(m, "guest")
	})
	fleettest.Synctest(t, func(t *testing.T) {
		s.t, s.network = t, memnet.New()
		defer s.network.Close()
		cfg, listener, server := testConfig(t, "n1"), s.network.ListenAdmin(0), new(http.Server)
		cfg.Types, cfg.Admin, cfg.Registerer, s.admin = []group.Type{d}, "", s.registry, listener.Addr().String()
		var err error
		s.Node, err = testbed.OpenWithSmallLog(t.Context(), cfg, deps.Node{
			Wire: s.network.Wire(0), Gossip: s.network.Gossip(0), Admin: func(h http.Handler) { server.Handler = h },
			Exec: &s.clock,
			Host: func(c engine.HostConfig) (*engine.Host, error) { c.Rules = rules; return engine.NewHost(c) },
		})
		noErrors(t, err)
		defer s.Close()
		go server.Serve(listener)
		defer server.Close()
		noErrors(t, s.Activate(t.Context(), "z"))
		time.Sleep(15 * time.Second) // the cluster version rises
		test(s)
	})
}

// connect returns a client, whose connections go through wrap.
func (s *signUps) connect(wrap func(net.Conn) net.Conn) *client.Client {
	dial := func(ctx context.Context, _, address string) (net.Conn, error) {
		conn, err := s.network.Dial(ctx, memnet.Callers, address)
		if err != nil {
			return nil, err
		}
		return wrap(conn), nil
	}
	c, err := client.New(client.Config{Addresses: []string{s.admin}, Dial: dial, CallTimeout: time.Minute})
	noErrors(s.t, err)
	return c
}

// join signs up with the name as the key, and lets the catalog hear of the outcome.
func (s *signUps) join(name string, want error) {
	s.t.Helper()
	if _, err := s.signUp.Call(s.t.Context(), s, name, group.WithKey(name)); !errors.Is(err, want) {
		s.t.Fatalf("%s signs up: %v, want %v", name, err, want)
	}
	time.Sleep(time.Second)
}

func (s *signUps) reject(names ...string) {
	s.t.Helper()
	s.taken.Store(true)
	defer s.taken.Store(false)
	for _, name := range names {
		s.join(name, errAddressTaken)
	}
}

func (s *signUps) expectForgotten(want int) {
	s.t.Helper()
	families, err := s.registry.Gather()
	noErrors(s.t, err)
	for _, f := range families {
		if f.GetName() == "raftfleet_rejections_forgotten_total" {
			gives(s.t, want)(int(f.Metric[0].GetCounter().GetValue()), nil)
			return
		}
	}
	s.t.Fatal("the metric is missing")
}

func TestHazard485_AFullTypeForgetsItsOldestRejections(t *testing.T) {
	t.Parallel()
	withSignUps(t, feature.Newest, func(s *signUps) {
		t, ctx := s.t, s.t.Context()
		s.join("gone", nil)
		gives(t, 2)(s.leave.Call(ctx, s, "gone"))
		s.reject("retried", "old")
		time.Sleep(rsm.RejectionTime - 10*time.Second)
		s.join("ann", group.ErrTooManyGroups)
		s.join("retried", errAddressTaken)

		time.Sleep(30 * time.Second)
		s.expectForgotten(0) // nobody has needed room since
		s.join("ann", nil)
		s.expectForgotten(1)
		s.join("retried", errAddressTaken)
		s.join("gone", nil)
		failsWith(t, group.ErrNotFound)(s.exists.Call(ctx, s, "gone")) // that was the stored result
		s.join("old", nil)                                             // it runs again
		s.join("bob", nil)                                             // the forgotten group has taken no room
		s.expectForgotten(1)
	})
}

func TestHazard485_AnyCallerMakesRoom(t *testing.T) {
	t.Parallel()
	withSignUps(t, feature.Newest, func(s *signUps) {
		t, ctx := s.t, s.t.Context()
		c := s.connect(func(conn net.Conn) net.Conn { return conn })
		defer c.Close()
		s.join("host", nil)
		s.taken.Store(true)
		for name, err := range map[string]error{
			"one object":     group.TransactWithKey(ctx, s, "k", s.signUp.On("a")),
			"two objects":    group.TransactWithKey(ctx, s, "k", s.signUp.On("b"), s.exists.On("host")),
			"a client's key": group.Transact(ctx, c, s.signUp.On("c")),
		} {
			if !errors.Is(err, errAddressTaken) {
				t.Fatalf("%s: %v", name, err)
			}
		}
		s.taken.Store(false)
		awaitListed(ctx, t, s.Node, 3, "host")
		time.Sleep(rsm.RejectionTime + 15*time.Second)

		gives(t, 1)(s.signUp.Call(ctx, c, "ann"))
		gives(t, 2)(s.leave.Call(ctx, c, "ann", group.WithKey("lingers")))
		awaitListed(ctx, t, s.Node, 3, "host")
		noErrors(t, group.Transact(ctx, s, s.signUp.On("bob"), s.exists.On("host")))
		gives(t, 2)(s.leave.Call(ctx, s, "bob", group.WithKey("lingers")))
		awaitListed(ctx, t, s.Node, 3, "host")
		gives(t, 4)(s.invite.Call(ctx, s, "host"))
		time.Sleep(10 * time.Second)
		gives(t, 3)(s.exists.Call(ctx, s, "guest"))
		s.expectForgotten(3)
	})
}

func TestRejectionsAreKeptUnderTheRulesOfRelease7(t *testing.T) {
	t.Parallel()
	withSignUps(t, feature.Release7, func(s *signUps) {
		s.reject("a", "b", "c")
		time.Sleep(rsm.RejectionTime + 15*time.Second)
		s.join("ann", group.ErrTooManyGroups)
		s.join("a", errAddressTaken)
	})
}

// A detainedConn keeps the client's next request once it is told to, and stays open after the client has left.
type detainedConn struct {
	net.Conn
	detains atomic.Bool
	kept    atomic.Pointer[[]byte]
}

func (c *detainedConn) Write(b []byte) (int, error) {
	if !c.detains.Load() {
		return c.Conn.Write(b)
	}
	c.kept.CompareAndSwap(nil, new(bytes.Clone(b))) // the end of the stream would cancel it
	return len(b), nil
}

// Read fails once a request was kept, so that the client repeats it on another connection.
func (c *detainedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.kept.Load() != nil {
		return 0, net.ErrClosed
	}
	return n, err
}

func (c *detainedConn) Close() error {
	if c.detains.Load() {
		go io.Copy(io.Discard, c.Conn) // until the node closes it
		return nil
	}
	return c.Conn.Close()
}

func TestHazard485_ALateAttemptIsNotAppliedAfterItsRejectionIsForgotten(t *testing.T) {
	t.Parallel()
	for name, call := range map[string]func(*signUps, group.Caller) error{
		"command": func(s *signUps, c group.Caller) error {
			_, err := s.signUp.Call(s.t.Context(), c, "late", group.WithKey("k"))
			return err
		},
		"transaction": func(s *signUps, c group.Caller) error {
			return group.Transact(s.t.Context(), c, s.signUp.On("late"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			withSignUps(t, feature.Newest, func(s *signUps) {
				t, ctx, first := s.t, s.t.Context(), new(detainedConn)
				c := s.connect(func(conn net.Conn) net.Conn {
					if first.Conn != nil {
						return conn
					}
					first.Conn = conn
					return first
				})
				defer c.Close()
				failsWith(t, group.ErrNotFound)(s.exists.Call(ctx, c, "late"))
				first.detains.Store(true)
				s.taken.Store(true)
				if err := call(s, c); !errors.Is(err, errAddressTaken) || group.OutcomeOf(err) != group.Final {
					t.Fatalf("the second attempt gets %v", err)
				}
				s.reject("b", "c")
				time.Sleep(rsm.RejectionTime + 15*time.Second)
				s.join("ann", nil)
				s.expectForgotten(1)

				_, err := first.Conn.Write(*first.kept.Load())
				noErrors(t, err)
				time.Sleep(10 * time.Second)
				failsWith(t, group.ErrNotFound)(s.exists.Call(ctx, s, "late"))
				noErrors(t, call(s, c)) // a new call runs again
			})
		})
	}
}

// The node reads the attempt before its first tick after the pause.
func TestHazard485_AnAttemptIsNotAppliedAfterALongPauseOfItsNode(t *testing.T) {
	t.Parallel()
	withSignUps(t, feature.Newest, func(s *signUps) {
		t, ctx, first := s.t, s.t.Context(), new(detainedConn)
		c := s.connect(func(conn net.Conn) net.Conn {
			if first.Conn != nil {
				conn.Close()
				return conn
			}
			first.Conn = conn
			return first
		})
		defer c.Close()
		failsWith(t, group.ErrNotFound)(s.exists.Call(ctx, c, "late"))
		first.detains.Store(true)
		if _, err := s.signUp.Call(ctx, c, "late", group.WithKey("k")); group.OutcomeOf(err) != group.Unknown {
			t.Fatalf("the call returns %v", err)
		}

		synctest.Wait()
		s.clock.paused.Store(int64(rsm.RejectionTime))
		_, err := first.Conn.Write(*first.kept.Load())
		noErrors(t, err)
		time.Sleep(10 * time.Second)
		failsWith(t, group.ErrNotFound)(s.exists.Call(ctx, s, "late"))
	})
}
