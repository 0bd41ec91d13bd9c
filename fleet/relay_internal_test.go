package fleet

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/node/machine"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/transport/wire"
)

// gap is a network that can fail between two nodes only.
type gap struct {
	mu    sync.Mutex
	cut   map[[2]string]bool // from the name of a node to an address
	conns map[[2]string][]net.Conn
}

func (g *gap) open(t *testing.T, cfg Config) *Node {
	t.Helper()
	parts := machine.Parts(cfg.withDefaults().machine(), nil)
	openWire := parts.Wire
	parts.Wire = func(w wire.Config) (rpc.Wire, error) {
		w.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			link := [2]string{cfg.Name, addr}
			conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
			g.mu.Lock()
			defer g.mu.Unlock()
			if err == nil && g.cut[link] {
				conn.Close()
				return nil, errors.New("there is a gap in the network")
			}
			g.conns[link] = append(g.conns[link], conn)
			return conn, err
		}
		return openWire(w)
	}
	n, err := OpenWith(t.Context(), cfg, *parts)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.Close() })
	if err := n.Activate(t.Context(), "z-"+cfg.Name); err != nil {
		t.Fatal(err)
	}
	return n
}

func (g *gap) between(a, b *Node) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, link := range [][2]string{{a.Name(), b.ListenAddr()}, {b.Name(), a.ListenAddr()}} {
		g.cut[link] = true
		for _, conn := range g.conns[link] {
			if conn != nil {
				conn.Close()
			}
		}
	}
}

// A node that cannot reach a group's leader calls the group through a third node, and every
// node's status says that the two do not reach each other.
func TestCallsGoAroundAGapInTheNetwork(t *testing.T) {
	integration.Only(t)
	g := &gap{cut: make(map[[2]string]bool), conns: make(map[[2]string][]net.Conn)}
	var nodes []*Node
	for _, name := range []string{"n1", "n2", "n3"} {
		cfg := Config{InMemory: true, Name: name, Types: []group.Type{tallyType}, Local: true}
		if len(nodes) > 0 {
			cfg.Join = []string{nodes[0].GossipAddr()}
		}
		nodes = append(nodes, g.open(t, cfg))
	}
	if err := nodes[0].AddConsensusGroup(t.Context(), "g", 3, tallyType); err != nil {
		t.Fatal(err)
	}
	for i, n := range nodes { // they are connected, and know the leader
		if got, err := tallyAdd.Call(t.Context(), n, "g", 1); err != nil || got != i+1 {
			t.Fatalf("add at %s: %d, %v", n.Name(), got, err)
		}
	}
	route, err := nodes[0].router.Locate(t.Context(), "g")
	if err != nil {
		t.Fatal(err)
	}
	leader := slices.IndexFunc(nodes, func(n *Node) bool { return n.ID() == route.Leader })
	apart, third := nodes[(leader+1)%3], nodes[(leader+2)%3]
	g.between(nodes[leader], apart)

	for want := 4; want < 14; want++ {
		if got, err := tallyAdd.Call(t.Context(), apart, "g", 1); err != nil || got != want {
			t.Fatalf("add at %s, which does not reach the leader: %d, %v; want %d", apart.Name(), got, err, want)
		}
	}
	if s, err := third.GroupStatus(t.Context(), "g"); err != nil || s.Leader != nodes[leader].Name() {
		t.Fatalf("the leader is %s, %v: it should have stayed, and was asked through another node", s.Leader, err)
	}
	for {
		s, err := third.Status(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if slices.ContainsFunc(s.Problems, func(p view.Problem) bool { return p.Kind == "link_broken" && strings.Contains(p.Reason, apart.Name()) }) {
			return
		}
		time.Sleep(20 * time.Millisecond) // each check asks all nodes
	}
}
