package releases

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/gossip"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/undo"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/node/deps"
	"github.com/raftfleet/raftfleet/internal/replica/coordinator"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/peers"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/storage/retired"
	"github.com/raftfleet/raftfleet/internal/storage/rowstore"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
	"github.com/raftfleet/raftfleet/internal/transport/wire"
)

var nodeNames = []string{"n1", "n2", "n3"}

// config returns the configuration of a node, for the release and for today's code. Its zone has its name.
func config(dir, name string, join ...string) fleet.Config {
	return fleet.Config{
		DataDir: filepath.Join(dir, name), Name: name, Types: types(), Join: join, Labels: map[string]string{"host": name},
		CallTimeout: patience, StabilizationWindow: 500 * time.Millisecond,
	}
}

// testFleet is three or more nodes in this process. Two things differ from a user's nodes: the test sets the time of
// their groups, so that the date does not matter, and they dial only each other. The addresses in a release's folders
// may be anybody's by now.
type testFleet struct {
	t        *testing.T
	dir      string
	restored bool // from a backup
	nodes    []*fleet.Node
	hosts    []*engine.Host  // of the nodes
	undoers  []*undo.Undoer  // of the nodes
	retired  []*retired.List // of the nodes
	own      sync.Map        // the addresses at which the nodes listen

	// These are optional.
	types       []group.Type                                // in place of those that config gives
	spillBytes  int64                                       // see rowstore.Options
	poster      func(coordinator.Poster) coordinator.Poster // see deps.Node
	name        string                                      // of the fleet
	subscribers []string                                    // further nodes, which get no copy of the catalog
	configure   func(*fleet.Config)                         // changes the configuration of each node
	host        func(*engine.HostConfig)                    // changes that of its engine
}

// start opens the nodes at a time, and waits until they are active.
func (f *testFleet) start(now time.Time) {
	clock := ClockAt(now)
	for _, name := range slices.Concat(nodeNames, f.subscribers) {
		f.open(name, clock)
	}
	f.activate()
}

// activate waits until the nodes that were opened are active.
func (f *testFleet) activate() {
	t := f.t
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	errs := make([]error, len(f.nodes))
	var wait sync.WaitGroup
	for i, node := range f.nodes {
		wait.Go(func() { errs[i] = node.Activate(ctx, node.Name()) })
	}
	wait.Wait()
	must(t, errors.Join(errs...))
}

// open opens one more node, which joins those that run.
func (f *testFleet) open(name string, clock scheduler.Exec) *fleet.Node {
	c := f.config(name)
	node, err := fleet.OpenWith(f.t.Context(), c, f.parts(c, clock))
	must(f.t, err)
	if len(f.nodes) == 0 {
		f.t.Cleanup(f.stop)
	}
	f.nodes = append(f.nodes, node)
	return node
}

func (f *testFleet) config(name string) fleet.Config {
	c := config(f.dir, name)
	for _, node := range f.nodes {
		c.Join = append(c.Join, node.GossipAddr())
	}
	c.Local, c.FleetName = true, f.name
	c.Logger = slog.New(slog.NewTextHandler(f.t.Output(), &slog.HandlerOptions{Level: slog.LevelError}))
	if f.types != nil {
		c.Types = f.types
	}
	if f.configure != nil {
		f.configure(&c)
	}
	return c
}

func (f *testFleet) stop() {
	for _, node := range f.nodes {
		f.own.Delete(node.ListenAddr())
		f.own.Delete(node.GossipAddr())
		if err := node.Close(); err != nil {
			f.t.Error(err)
		}
	}
	f.nodes, f.hosts, f.undoers, f.retired = nil, nil, nil, nil
}

func (f *testFleet) isForeign(addr string) bool {
	_, own := f.own.Load(addr)
	return !own
}

func (f *testFleet) parts(c fleet.Config, clock scheduler.Exec) deps.Node {
	return deps.Node{
		Exec: scheduler.System, Rand: rand.IntN, ID: func() uint64 { return uint64(ident.NewFleetID()) }, Poster: f.poster,
		Holders: len(nodeNames),
		Storage: func() (store.Store, *wal.Log, error) {
			s, err := store.Open(c.DataDir, store.Options{Name: c.Name, Logger: c.Logger})
			if err != nil {
				return nil, nil, err
			}
			log, err := wal.Open(filepath.Join(c.DataDir, "wal"), wal.Options{Checkpoints: s, Logger: c.Logger})
			return s, log, err
		},
		Rows: func(o rowstore.Options) rowstore.Options {
			o.SpillBytes = f.spillBytes
			return o
		},
		Host: func(h engine.HostConfig) (*engine.Host, error) {
			h.Exec, f.retired = clock, append(f.retired, h.Retired)
			if f.host != nil {
				f.host(&h)
			}
			host, err := engine.NewHost(h)
			f.hosts = append(f.hosts, host)
			return host, err
		},
		Undoer: func(u *undo.Undoer) { f.undoers = append(f.undoers, u) },
		Wire: func(w wire.Config) (_ rpc.Wire, err error) {
			if w.Listener, err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
				return nil, err
			}
			f.own.Store(w.Listener.Addr().String(), true)
			resolve := w.Resolve
			w.Resolve = func(node ident.NodeID) (string, bool) {
				addr, ok := resolve(node)
				return addr, ok && !f.isForeign(addr)
			}
			transport, err := wire.New(w)
			if err != nil {
				return nil, errors.Join(err, w.Listener.Close())
			}
			return fencedWire{transport, f}, nil
		},
		Gossip: func(g gossip.Config) (peers.Gossip, error) {
			started, err := gossip.Start(g)
			if err != nil {
				return nil, err
			}
			f.own.Store(started.Addr(), true)
			return fencedGossip{started, f}, nil
		},
	}
}

type fencedWire struct {
	rpc.Wire
	fleet *testFleet
}

func (w fencedWire) CallAddr(ctx context.Context, addr string, body []byte) ([]byte, ident.NodeID, error) {
	if w.fleet.isForeign(addr) {
		return nil, 0, fmt.Errorf("%s is not an address of this test", addr)
	}
	return w.Wire.CallAddr(ctx, addr, body)
}

type fencedGossip struct {
	peers.Gossip
	fleet *testFleet
}

func (g fencedGossip) Seek(addrs []string) {
	g.Gossip.Seek(slices.DeleteFunc(slices.Clone(addrs), g.fleet.isForeign))
}
