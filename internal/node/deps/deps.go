// Package deps says what a node depends on, so that a simulator can give it a network, gossip, disk and clock of its own
// and run the code that ships.
package deps

import (
	"context"
	"net/http"

	"github.com/raftfleet/raftfleet/cache"
	"github.com/raftfleet/raftfleet/gossip"
	"github.com/raftfleet/raftfleet/internal/admin/scan"
	"github.com/raftfleet/raftfleet/internal/admin/undo"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/replica/coordinator"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/peers"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/storage/rowstore"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
	"github.com/raftfleet/raftfleet/internal/transport/wire"
)

// Node is what a node is made of. For a field that is nil, the node uses the part of this machine.
type Node struct {
	// RunsTwice makes the callers of this node run each function of group.Atomically twice.
	RunsTwice bool
	// Holders is optional. It lowers how many nodes hold the catalog's table, so that small fleets have subscribers.
	Holders int
	// Routes is optional. It replaces the cache of leaders, for example by a tiny one.
	Routes *cache.Table
	// Exec is what the node runs on.
	Exec scheduler.Exec
	// Rand returns a number in [0,n): it spreads retries and picks whom to ask.
	Rand func(n int) int
	// ID draws what names a fleet, or one run of the node, forever; never zero.
	ID func() uint64

	// Each of these is called once, in this order. What it returns is the node's, which
	// closes it, also when the node cannot be opened.
	Storage func() (store.Store, *wal.Log, error)
	Wire    func(wire.Config) (rpc.Wire, error) // Config.Listener is left open
	Host    func(engine.HostConfig) (*engine.Host, error)
	Gossip  func(gossip.Config) (peers.Gossip, error)

	// Rows is optional. It replaces where and from which size on tables go to the disk.
	Rows func(defaults rowstore.Options) rowstore.Options
	// Admin is optional. It gets the admin API of a node with a Registerer, to serve it on a network of its own.
	Admin func(http.Handler)
	// AdminAddr is optional. It is the address on that network, which the node announces.
	AdminAddr string
	// Scanner is optional. It gets what scans the fleet, which programs reach only through the admin API.
	Scanner func(*scan.Scanner)
	// Undoer is optional. It likewise gets what rewinds objects.
	Undoer func(*undo.Undoer)
	// Poster is optional. It wraps what carries the requests between groups.
	Poster func(coordinator.Poster) coordinator.Poster
	// AsksItself is optional. It is called before the node serves a request of its own, which passes no network, and may delay it.
	AsksItself func(ctx context.Context, request []byte)
}

// Or returns the parts of n, and the defaults for those that it lacks. n may be nil.
func (n *Node) Or(defaults *Node) *Node {
	if n == nil {
		return defaults
	}
	all := *n
	if all.Exec == nil {
		all.Exec = defaults.Exec
	}
	if all.Rand == nil {
		all.Rand = defaults.Rand
	}
	if all.ID == nil {
		all.ID = defaults.ID
	}
	if all.Storage == nil {
		all.Storage = defaults.Storage
	}
	if all.Wire == nil {
		all.Wire = defaults.Wire
	}
	if all.Host == nil {
		all.Host = defaults.Host
	}
	if all.Gossip == nil {
		all.Gossip = defaults.Gossip
	}
	return &all
}
