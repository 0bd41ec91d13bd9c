package rpc

import (
	"context"
	"net"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/transport/wire"
)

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
	Expel(node ident.NodeID, boot uint64)
	Close() error
}
