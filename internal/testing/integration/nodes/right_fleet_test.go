package nodes_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/gossip"
	"github.com/raftfleet/raftfleet/internal/node/deps"
	"github.com/raftfleet/raftfleet/internal/routing/peers"
	"github.com/raftfleet/raftfleet/internal/testing/memnet"
	"github.com/raftfleet/raftfleet/internal/testing/testbed"
)

// seeker is a node with a data directory that records at which addresses it looks for other nodes.
type seeker struct {
	*fleet.Node
	t       *testing.T
	network *memnet.Network
	party   int
	cfg     fleet.Config

	mu         sync.Mutex
	last, ever []string // in its present process
}

type seekerGossip struct {
	peers.Gossip
	s *seeker
}

func (g seekerGossip) Seek(addrs []string) {
	g.s.mu.Lock()
	defer g.s.mu.Unlock()
	g.s.last, g.s.ever = slices.Clone(addrs), append(g.s.ever, addrs...)
}

func newSeeker(t *testing.T, network *memnet.Network, party int, join ...string) *seeker {
	return &seeker{
		t: t, network: network, party: party,
		cfg: fleet.Config{Name: fmt.Sprint("n", party), DataDir: t.TempDir(), Join: join},
	}
}

func (s *seeker) seeks(addr string) (now, ever bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Contains(s.last, addr), slices.Contains(s.ever, addr)
}

// start starts or restarts the node with a fleet name, and activates it.
func (s *seeker) start(name string) error {
	if s.Node != nil {
		s.Close()
	}
	s.cfg.FleetName, s.ever = name, nil
	n, err := testbed.OpenWithSmallLog(s.t.Context(), s.cfg,
		deps.Node{Wire: s.network.Wire(s.party), Gossip: func(c gossip.Config) (peers.Gossip, error) {
			g, err := s.network.Gossip(s.party)(c)
			return seekerGossip{g, s}, err
		}})
	if s.Node = n; err != nil {
		return err
	}
	s.t.Cleanup(func() { n.Close() })
	ctx, cancel := context.WithTimeout(s.t.Context(), 20*time.Second)
	defer cancel()
	return n.Activate(ctx, "z")
}

func (s *seeker) joins(name string) *seeker {
	s.t.Helper()
	if err := s.start(name); err != nil {
		s.t.Fatal(err)
	}
	time.Sleep(3 * time.Second)
	return s
}

func (s *seeker) waits(name, reason string) {
	s.t.Helper()
	if err := s.start(name); !errors.Is(err, fleet.ErrNoFleet) || !strings.Contains(err.Error(), reason) {
		s.t.Fatalf("got %v, want %q", err, reason)
	}
	if p, _ := problemOf(currentStatus(s.t, s.Node), "not_joined"); !strings.Contains(p.Reason, reason) {
		s.t.Fatalf("the status says %q, want %q", p.Reason, reason)
	}
}

func TestAFleetGetsItsNameInARollingRestart(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T, network *memnet.Network) {
		a := newSeeker(t, network, 0)
		a.cfg.JoinOnly = true
		a.waits("", "may only join")
		a.cfg.JoinOnly = false
		a.joins("")
		b, c := newSeeker(t, network, 1, a.GossipAddr()).joins(""), newSeeker(t, network, 2, a.GossipAddr())
		c.cfg.JoinOnly = true
		c.waits("prod", "has no name")
		c.Close()

		a.joins("prod")
		b.joins("prdo")
		if _, ok := problemOf(currentStatus(t, a.Node), "fleet_name_differs"); !ok {
			t.Error("the typo is not reported")
		}
		b.joins("prod")
		c.waits("test", `belongs to the fleet "prod"`)
		c.joins("prod")
		s := currentStatus(t, a.Node)
		if _, differs := problemOf(s, "fleet_name_differs"); differs || s.FleetName != "prod" || len(s.Nodes) != 3 {
			t.Errorf("the status is %+v", s)
		}

		if err := b.start("test"); err == nil || !strings.Contains(err.Error(), `belongs to the fleet "prod"`) {
			t.Fatalf("a start with another name: %v", err)
		}
		b.joins("")
		b.joins("renamed")
	})
}

func TestHazard422_NobodyLooksForAForgottenNode(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T, network *memnet.Network) {
		old := newSeeker(t, network, 0).joins("")
		addr := old.GossipAddr()
		n := newSeeker(t, network, 1, addr).joins("")
		if err := old.Shutdown(t.Context(), nil); err != nil {
			t.Fatal(err)
		}
		time.Sleep(15 * time.Second)
		if now, _ := n.seeks(addr); !now {
			t.Error("it does not look for a node that may return")
		}
		if p, ok := problemOf(currentStatus(t, n.Node), "join_list_outdated"); ok {
			t.Errorf("a warning although the listed node may return: %+v", p)
		}
		// The node is forgotten while it runs, as one that leaves for good.
		old.joins("")
		if err := errors.Join(old.Deactivate(t.Context(), nil), n.Forget(t.Context(), "n0", true), old.Close()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		if now, _ := n.seeks(addr); now {
			t.Error("it still looks for the forgotten node")
		}
		n.joins("")
		time.Sleep(15 * time.Second)
		if _, ever := n.seeks(addr); ever {
			t.Error("it looks for the forgotten node after a restart")
		}
		if _, ok := problemOf(currentStatus(t, n.Node), "join_list_outdated"); !ok {
			t.Error("no warning although the join list leads nowhere")
		}
	})
}
