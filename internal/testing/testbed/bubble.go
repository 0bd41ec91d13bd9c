package testbed

import (
	"sync"
	"testing"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/internal/node/deps"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/memnet"
)

// A bubble is the network of a test in skipWaits.
type bubble struct {
	*memnet.Network
	parties map[string]int // by data folder and name, so that a node keeps its address
}

var bubbles sync.Map // by *testing.T

// SkipWaits is fleettest.Synctest, also for nodes from openNode. They keep their data folders, and have no admin API. With
// integration.More, the test runs on loopback and in real time.
//
// A test whose command hangs cannot use it: the engine then waits for a mutex, which stops the clock.
func SkipWaits(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	if integration.More() {
		test(t)
		return
	}
	InBubble(t, func(t *testing.T, _ *memnet.Network) { test(t) })
}

// InBubble is skipWaits for a test that disturbs the network. The nodes are its parties, in the order in which they are opened.
func InBubble(t *testing.T, test func(*testing.T, *memnet.Network)) {
	t.Helper()
	fleettest.Synctest(t, func(t *testing.T) {
		b := &bubble{memnet.New(), make(map[string]int)}
		t.Cleanup(b.Close)
		bubbles.Store(t, b)
		defer bubbles.Delete(t)
		test(t, b.Network)
	})
}

// OpenNode opens a node on the network of the test. Call it from the goroutine of the test.
func OpenNode(t *testing.T, cfg fleet.Config) (*fleet.Node, error) {
	var parts deps.Node
	if found, ok := bubbles.Load(t); ok {
		b, key := found.(*bubble), cfg.DataDir+" "+cfg.Name
		if _, known := b.parties[key]; !known {
			b.parties[key] = len(b.parties)
		}
		cfg.Admin, parts.Wire, parts.Gossip = "", b.Wire(b.parties[key]), b.Gossip(b.parties[key])
	}
	return OpenWithSmallLog(t.Context(), cfg, parts)
}
