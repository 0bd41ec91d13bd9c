package wire

import (
	"context"
	"fmt"
	"maps"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/loglimit"
	"github.com/raftfleet/raftfleet/internal/transport/hostdial"
)

// Transport manages all connections of a node. Its methods may be called from any
// goroutine. All but Close may also be called from the Handler.
type Transport struct {
	cfg     Config
	fleet   atomic.Uint64
	shakes  atomic.Uint64 // handshakes so far
	started time.Time     // base of clock
	limited *loglimit.Log
	names   hostdial.Dialer

	sendsHeartbeats atomic.Bool // SendHeartbeat has been called

	ctx    context.Context // ends at Close
	cancel context.CancelFunc
	wg     sync.WaitGroup // every goroutine of the transport

	// peers is replaced as a whole under mu, so that Send finds a peer without
	// a lock.
	peers atomic.Pointer[map[ident.NodeID]*peer]

	named atomics.Map // ident.NodeID → the node's name in its last handshake

	mu      sync.Mutex
	running bool
	closed  bool
	conns   map[net.Conn]process    // all accepted connections
	inbound map[inboundKey]net.Conn // the newest one of each node and class
	shaking chan struct{}           // semaphore for handshakes of accepted connections

	waiters sync.Pool // of *waiter. It is not global, because a channel belongs to its bubble of testing/synctest
}

// process identifies the process on the other side of a connection. It is zero during the
// handshake.
type process struct {
	node ident.NodeID
	boot uint64
}

// peer has the outgoing connections to one node.
type peer struct {
	node    ident.NodeID
	links   [2]atomic.Pointer[link] // Consensus, Calls
	streams streamPool
}

const (
	// maxHandshakes limits the accepted connections whose handshake is not complete.
	maxHandshakes = 128

	// maxAccepted limits all accepted connections. It is far more than a fleet of a
	// thousand nodes needs, and less than a process can have.
	maxAccepted = 16 << 10
)

// New checks the configuration and creates a Transport that does nothing yet. After an
// error the listener is still open.
func New(cfg Config) (*Transport, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	cfg.withDefaults()
	t := &Transport{
		cfg:     cfg,
		started: time.Now(),
		limited: loglimit.New(cfg.Logger),
		conns:   make(map[net.Conn]process),
		inbound: make(map[inboundKey]net.Conn),
		shaking: make(chan struct{}, maxHandshakes),
	}
	t.names.Hint, t.names.Verified = cfg.HeardAt, true
	t.names.DialIP = func(ctx context.Context, _, addr string) (net.Conn, error) { return dialTCP(ctx, addr) }
	if cfg.Dial == nil {
		t.cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) { return t.names.DialContext(ctx, "tcp", addr) }
	}
	t.fleet.Store(uint64(cfg.Fleet))
	t.peers.Store(&map[ident.NodeID]*peer{})
	t.ctx, t.cancel = context.WithCancel(context.Background())
	return t, nil
}

// Start begins to accept connections. It must be called once.
func (t *Transport) Start() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return ErrClosed
	}
	if t.running {
		return fmt.Errorf("wire: Start was called before")
	}
	t.running = true
	t.wg.Go(t.acceptAll)
	return nil
}

// Close ends all connections, calls (with ErrNotSent or ErrLost) and streams. It waits for
// all goroutines, including those of Handler.Snapshot, so the Handler must not call it.
// Closing again does nothing.
func (t *Transport) Close() error {
	t.mu.Lock()
	if t.closed {
		t.mu.Unlock()
		t.wg.Wait()
		return nil
	}
	t.closed = true
	t.cancel()
	defer t.names.Close()
	err := t.cfg.Listener.Close()
	for c := range t.conns {
		c.Close()
	}
	t.mu.Unlock()
	t.wg.Wait()
	if err != nil {
		return fmt.Errorf("wire: close listener: %w", err)
	}
	return nil
}

// SetFleet sets the fleet when a node has created or joined one.
func (t *Transport) SetFleet(id ident.FleetID) { t.fleet.Store(uint64(id)) }

// Addr returns the address of the listener.
func (t *Transport) Addr() net.Addr { return t.cfg.Listener.Addr() }

// Send queues one consensus message for a node. encode appends the message to its argument
// and returns the result. It is called at most once, before Send returns, and must not call the
// Transport. Send never blocks.
//
// After a nil error the message may still be lost. The error matches ErrNotSent and the cause:
// ErrOverloaded if the queue is full, ErrUnknownNode if no address is known, or the reason of the
// last failed dial, because nothing is queued for a node that cannot be reached.
func (t *Transport) Send(to ident.NodeID, encode func(dst []byte) []byte) error {
	l, err := t.link(to, Consensus)
	if err != nil {
		return err
	}
	return l.out.add(kindMessages, encode)
}

// SendHeartbeat sends payload to a node, ahead of all queued messages. It replaces a heartbeat
// that was not sent yet, and does nothing if the node cannot be reached.
// An empty heartbeat replaces none.
func (t *Transport) SendHeartbeat(to ident.NodeID, payload []byte) {
	t.sendsHeartbeats.Store(true)
	if l, err := t.link(to, Consensus); err == nil && len(payload) <= l.out.maxMessage {
		l.out.setBeat(payload)
	}
}

// link returns the outgoing connection of a class to a node, and creates it at the first use.
func (t *Transport) link(to ident.NodeID, class Class) (*link, error) {
	if l := t.existingLink(to, class); l != nil {
		return l, nil
	}
	if _, ok := t.cfg.Resolve(to); !ok {
		return nil, notSent(to, ErrUnknownNode)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return nil, notSent(to, ErrClosed)
	}
	p := t.peerLocked(to)
	l := p.links[class-1].Load()
	if l == nil {
		l = t.newLink(to, class)
		l.home = &p.links[class-1]
		l.home.Store(l)
		t.wg.Go(l.run)
	}
	return l, nil
}

// existingLink returns nil if the link has not been used.
func (t *Transport) existingLink(to ident.NodeID, class Class) *link {
	if p := (*t.peers.Load())[to]; p != nil {
		return p.links[class-1].Load()
	}
	return nil
}

func (t *Transport) peerLocked(node ident.NodeID) *peer {
	old := *t.peers.Load()
	p := old[node]
	if p == nil {
		p = &peer{node: node}
		p.streams.places = make(chan struct{}, maxStreams)
		peers := maps.Clone(old)
		peers[node] = p
		t.peers.Store(&peers)
	}
	return p
}

// clock returns the time since the transport was created, in nanoseconds. It is monotonic.
func (t *Transport) clock() int64 { return int64(time.Since(t.started)) }

// silence is how long a connection may be silent before it is closed.
func (t *Transport) silence() time.Duration { return 4 * t.cfg.keepAlive }

// largestFrame is the largest payload that is accepted. A frame is closed when it has reached
// frameTarget bytes, so its last message may be the largest one allowed.
func (t *Transport) largestFrame() int {
	return t.cfg.maxFrameBytes + frameTarget + answerHead
}
