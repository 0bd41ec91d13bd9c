// Package deps says what a node depends on, so that a simulator can give it a network, gossip, disk and clock of its own
// and run the code that ships.
package deps

import (
	"context"
	"net"
	"net/http"
	"time"

	"github.com/raftfleet/raftfleet/gossip"
	"github.com/raftfleet/raftfleet/internal/courier"
	"github.com/raftfleet/raftfleet/internal/engine"
	"github.com/raftfleet/raftfleet/internal/exec"
	"github.com/raftfleet/raftfleet/internal/ident"
	"github.com/raftfleet/raftfleet/internal/rowstore"
	"github.com/raftfleet/raftfleet/internal/store"
	"github.com/raftfleet/raftfleet/internal/wal"
	"github.com/raftfleet/raftfleet/internal/wire"
)

// Node is what a node is made of. For a field that is nil, the node uses the part of this machine.
type Node struct {
	// Exec is what the node runs on.
	Exec exec.Exec
	// Rand returns a number in [0,n): it spreads retries and picks whom to ask.
	Rand func(n int) int
	// ID draws what names a fleet, or one run of the node, forever; never zero.
	ID func() uint64

	// Each of these is called once, in this order. What it returns is the node's, which
	// closes it, also when the node cannot be opened.
	Storage func() (store.Store, *wal.Log, error)
	Wire    func(wire.Config) (Wire, error) // Config.Listener is left open
	Host    func(engine.HostConfig) (*engine.Host, error)
	Gossip  func(gossip.Config) (Gossip, error)

	// Rows is optional. It replaces where and from which size on tables go to the disk.
	Rows func(defaults rowstore.Options) rowstore.Options
	// Admin is optional. It gets the admin API of a node with a Registerer, to serve it on a network of its own.
	Admin func(http.Handler)
	// Poster is optional. It wraps what carries the requests between groups.
	Poster func(courier.Poster) courier.Poster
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

// Wire carries bytes between nodes; *wire.Transport is the real one and says what the
// methods promise.
type Wire interface {
	engine.Transport
	Start() error
	SetFleet(ident.FleetID)
	Addr() net.Addr
	Peers() []wire.PeerStatus
	Call(ctx context.Context, to ident.NodeID, body []byte) ([]byte, error)
	CallAsync(to ident.NodeID, body []byte, deadline time.Time, done func([]byte, error))
	CallAddr(ctx context.Context, addr string, body []byte) ([]byte, ident.NodeID, error)
	Close() error
}

// Gossip tells who is there; *gossip.Gossip is the real one and says what the methods
// promise.
type Gossip interface {
	Addr() string
	AddrError() error
	WithoutUDP() []ident.NodeID
	Self() gossip.Meta
	Members() []gossip.Member
	Member(ident.NodeID) (gossip.Member, bool)
	Processes(ident.NodeID) []gossip.Member
	ForeignNodes() []gossip.ForeignNode
	Seeds() []gossip.Seed
	Seek(addrs []string)
	UpdateMeta(change func(*gossip.Meta)) error
	SetKeys([][]byte) error
	Forget(ident.NodeID) bool
	Leave(timeout time.Duration) error
	Close() error
}
