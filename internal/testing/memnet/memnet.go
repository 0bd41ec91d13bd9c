// Package memnet connects real nodes and their callers in memory, so that they can run in a bubble of testing/synctest.
//
// Connections carry the real protocol. Gossip is replaced by a table that all nodes share. Each node is a party, numbered from 0 on.
package memnet

import (
	"bytes"
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/transport/wire"
)

// A Network connects nodes and their callers in memory. It opens no socket: its addresses are only names.
type Network struct {
	ctx        context.Context
	cancel     func()
	background sync.WaitGroup

	mu        sync.Mutex
	listeners map[string]*listener
	held      map[[2]int]time.Time // what one party sends to another arrives no earlier
	gaps      map[[2]int]bool      // parties that cannot connect to each other
	ofCallers []*callerConn
	ofNodes   map[[2]int][]net.Conn // by the party that has dialed, and the other one
	members   map[string]*rumors    // by address
}

// A callerConn is an open connection of a caller.
type callerConn struct {
	end       net.Conn
	congested time.Time // its bytes arrive no earlier, in both directions
}

// Callers is the party that is no node.
const Callers = -1

// Port numbers of party 0.
const (
	wirePort   = 10000
	gossipPort = 20000
	adminPort  = 30000
)

func address(party, port int) *net.TCPAddr {
	return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port + party}
}

// New returns an empty network. The caller must close it.
func New() *Network {
	n := &Network{listeners: make(map[string]*listener), held: make(map[[2]int]time.Time), members: make(map[string]*rumors)}
	n.gaps, n.ofNodes = make(map[[2]int]bool), make(map[[2]int][]net.Conn)
	n.ctx, n.cancel = context.WithCancel(context.Background())
	return n
}

// Close breaks all connections, and waits for their goroutines. Close the nodes first.
func (n *Network) Close() {
	n.mu.Lock()
	n.cancel()
	n.mu.Unlock()
	n.background.Wait()
}

// Wire returns deps.Node.Wire for a party.
func (n *Network) Wire(party int) func(wire.Config) (rpc.Wire, error) {
	return func(c wire.Config) (rpc.Wire, error) {
		c.Listener = n.listen(party, wirePort)
		c.Dial = func(ctx context.Context, addr string) (net.Conn, error) { return n.Dial(ctx, party, addr) }
		t, err := wire.New(c)
		if err != nil {
			return nil, errors.Join(err, c.Listener.Close())
		}
		return t, nil
	}
}

// ListenAdmin returns a listener for the admin API of a party.
func (n *Network) ListenAdmin(party int) net.Listener { return n.listen(party, adminPort) }

type listener struct {
	addr     *net.TCPAddr
	party    int
	accepted chan net.Conn
	ctx      context.Context
	cancel   func()
}

func (n *Network) listen(party, port int) *listener {
	l := &listener{addr: address(party, port), party: party, accepted: make(chan net.Conn)}
	l.ctx, l.cancel = context.WithCancel(n.ctx)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.listeners[l.addr.String()] = l
	return l
}

func (l *listener) Addr() net.Addr { return l.addr }
func (l *listener) Close() error   { l.cancel(); return nil }

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.accepted:
		return c, nil
	case <-l.ctx.Done():
		return nil, net.ErrClosed
	}
}

var errNobody = errors.New("nobody listens there")

// Dial connects a party to an address.
func (n *Network) Dial(ctx context.Context, from int, addr string) (net.Conn, error) {
	n.mu.Lock()
	l := n.listeners[addr]
	n.mu.Unlock()
	if l == nil {
		return nil, errNobody
	}
	near, nearEnd := net.Pipe()
	far, farEnd := net.Pipe()
	select {
	case l.accepted <- far:
	case <-l.ctx.Done():
		return nil, errNobody
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	link := [2]int{from, l.party}
	if n.gaps[link] || n.ctx.Err() != nil { // Close may be waiting already
		farEnd.Close()
		return nil, errNobody
	}
	c := &callerConn{end: nearEnd}
	n.carry(nearEnd, farEnd, link, &c.congested)
	n.carry(farEnd, nearEnd, [2]int{l.party, from}, &c.congested)
	if from == Callers {
		n.ofCallers = append(n.ofCallers, c)
	} else {
		n.ofNodes[link] = append(n.ofNodes[link], nearEnd, farEnd)
	}
	return near, nil
}

// carry passes on bytes in one direction. As with TCP, what was written still arrives after the writer has closed.
func (n *Network) carry(from, to net.Conn, link [2]int, congested *time.Time) {
	packets := make(chan []byte, 1024)
	stop := context.AfterFunc(n.ctx, func() { to.Close() })
	n.background.Go(func() {
		defer close(packets)
		for b := make([]byte, 32<<10); ; {
			size, err := from.Read(b)
			if err != nil {
				return
			}
			packets <- bytes.Clone(b[:size])
		}
	})
	n.background.Go(func() {
		for p := range packets {
			n.mu.Lock()
			delay := max(time.Until(n.held[link]), time.Until(*congested), 200*time.Microsecond)
			n.mu.Unlock()
			time.Sleep(delay)
			_, _ = to.Write(p) // if the reader has closed, the rest is dropped
		}
		time.Sleep(100 * time.Millisecond)
		stop()
		to.Close()
	})
}

// Hold delays what one party sends to another until d has passed.
func (n *Network) Hold(from, to int, d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.held[[2]int{from, to}] = time.Now().Add(d)
}

// Separate breaks the connections between two nodes for good. Gossip still hears both.
func (n *Network) Separate(a, b int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, link := range [][2]int{{a, b}, {b, a}} {
		n.gaps[link] = true
		for _, end := range n.ofNodes[link] {
			end.Close()
		}
	}
}

// CongestCallers delays all bytes on the open connections of callers until d has passed. New connections work.
func (n *Network) CongestCallers(d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, c := range n.ofCallers {
		c.congested = time.Now().Add(d)
	}
}

// CutCallers breaks all connections of callers.
func (n *Network) CutCallers() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, c := range n.ofCallers {
		c.end.Close()
	}
	n.ofCallers = nil
}
