package testbed

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
)

type Counter struct{ N int64 }

var (
	CounterType = group.Define("counter", func() *Counter { return &Counter{} })
	Add         = group.Command(CounterType, "add", func(c *Counter, by int64) (int64, error) { c.N += by; return c.N, nil })
	Get         = group.Query0(CounterType, "get", func(c *Counter) (int64, error) { return c.N, nil })
)

func Config(t *testing.T, name string, join ...string) fleet.Config {
	level := slog.LevelWarn
	if os.Getenv("FLEET_TEST_DEBUG") != "" {
		level = slog.LevelDebug
	}
	return fleet.Config{
		DataDir: t.TempDir(), Name: name, Types: []group.Type{CounterType}, Join: join, Local: true,
		StabilizationWindow: 300 * time.Millisecond, Admin: "127.0.0.1:0",
		Logger: slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: level})),
	}
}

func Activate(t *testing.T, zone string, cfg fleet.Config) *fleet.Node {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute) // a busy machine may delay it; after a hang, the error says what is missing
	defer cancel()
	n, err := OpenNode(t, cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := n.Close(); err != nil {
			t.Error(err)
		}
	})
	if err := n.Activate(ctx, zone); err != nil {
		t.Fatal(err)
	}
	return n
}

func StartFleet(t *testing.T, nodes, zones int) []*fleet.Node {
	t.Helper()
	var out []*fleet.Node
	for i := range nodes {
		var join []string
		if i > 0 {
			join = []string{out[0].GossipAddr()}
		}
		out = append(out, Activate(t, fmt.Sprintf("zone-%d", i%zones), Config(t, fmt.Sprintf("n%d", i+1), join...)))
	}
	AwaitVoters(t, out)
	return out
}

// AwaitVoters waits until the catalog has as many voters as it will get. Before that, the fleet cannot do without its first node.
func AwaitVoters(t *testing.T, nodes []*fleet.Node) {
	t.Helper()
	Eventually(t, "the catalog has all its voters", func() bool {
		s, err := nodes[0].Status(t.Context())
		return err == nil && len(s.Catalog.Voters) == min(5, (len(nodes)-1)|1)
	})
}

// Open starts a node and activates it in the background, until the test ends.
func Open(t *testing.T, cfg fleet.Config, zone string) *fleet.Node {
	t.Helper()
	n, err := OpenNode(t, cfg)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var done sync.WaitGroup
	if zone != "" {
		done.Go(func() { n.Activate(ctx, zone) }) // the status shows the result
	}
	t.Cleanup(func() {
		cancel()
		done.Wait()
		if err := n.Close(); err != nil {
			t.Error(err)
		}
	})
	return n
}

func ClientOf(t *testing.T, n *fleet.Node) *httpapi.Client {
	t.Helper()
	c, err := httpapi.NewClient(n.AdminAddr(), httpapi.ClientOptions{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func MustAdd(t *testing.T, n *fleet.Node, name string, by, want int64) {
	t.Helper()
	if got, err := Add.Call(t.Context(), n, name, by); err != nil || got != want {
		t.Fatalf("add %d to %s: %d, %v; want %d", by, name, got, err, want)
	}
}
