package gossip

import (
	"bytes"
	"context"
	"errors"
	"log"
	"maps"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/memberlist"
)

// transport extends memberlist's transport:
//
//   - It sends nothing to processes of other fleets, so that two fleets that met through a
//     new node separate again.
//   - Shutdown ends dials and open connections.
//   - Unknown clients can use little memory, see stream and uncompressed.
type transport struct {
	*memberlist.NetTransport
	encrypted bool                         // this node has keys
	refused   func(host string, why error) // called for each refused stream

	streams     chan net.Conn
	packets     chan *memberlist.Packet
	open, large *places
	relayed     sync.WaitGroup
	ctx         context.Context // ends at Shutdown
	cancel      context.CancelFunc

	mu      sync.Mutex
	blocked map[string]struct{}  // names of processes
	muted   map[string]time.Time // since when, by name of the process
	conns   map[net.Conn]struct{}
}

var _ memberlist.NodeAwareTransport = (*transport)(nil)

// bindAttempts is how often listen tries to bind port 0. The system chooses a free TCP port, but the
// UDP port with the same number may be in use.
const bindAttempts = 10

func listen(ip net.IP, port int, encrypted bool, logger *log.Logger, refused func(host string, why error)) (*transport, error) {
	attempts := 1
	if port == 0 {
		attempts = bindAttempts
	}
	var inner *memberlist.NetTransport
	var err error
	for range attempts {
		inner, err = memberlist.NewNetTransport(&memberlist.NetTransportConfig{
			BindAddrs: []string{ip.String()},
			BindPort:  port,
			Logger:    logger,
		})
		if err == nil {
			break
		}
	}
	if err != nil {
		return nil, err
	}
	t := &transport{
		NetTransport: inner,
		encrypted:    encrypted,
		refused:      refused,
		streams:      make(chan net.Conn),
		packets:      make(chan *memberlist.Packet),
		open:         newPlaces(openStreams, openStreamsEach),
		large:        newPlaces(largeStates, largeStatesEach),
		blocked:      make(map[string]struct{}),
		muted:        make(map[string]time.Time),
		conns:        make(map[net.Conn]struct{}),
	}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	t.relayed.Go(t.relayStreams)
	t.relayed.Go(t.relayPackets)
	return t, nil
}

// relayStreams passes on incoming connections within the limits.
func (t *transport) relayStreams() {
	for {
		select {
		case conn := <-t.NetTransport.StreamCh():
			host, _, _ := net.SplitHostPort(conn.RemoteAddr().String())
			if ok, _ := t.open.take(host); !ok {
				conn.Close() // its dialer tries again
				continue
			}
			tracked, err := t.track(conn, host)
			if err != nil {
				continue
			}
			select {
			case t.streams <- tracked:
			case <-t.ctx.Done():
			}
		case <-t.ctx.Done():
			return
		}
	}
}

// relayPackets passes on valid packets, without the buffers of 64 KiB into which they were read,
// because memberlist may queue thousands.
func (t *transport) relayPackets() {
	for {
		select {
		case p := <-t.NetTransport.PacketCh():
			if len(p.Buf) > maxPacket || !t.encrypted && !uncompressed(p.Buf, 0) {
				continue
			}
			p.Buf = bytes.Clone(p.Buf)
			select {
			case t.packets <- p:
			case <-t.ctx.Done():
			}
		case <-t.ctx.Done():
			return
		}
	}
}

func (t *transport) PacketCh() <-chan *memberlist.Packet { return t.packets }

func (t *transport) StreamCh() <-chan net.Conn { return t.streams }

func (t *transport) WriteTo(b []byte, addr string) (time.Time, error) {
	return t.WriteToAddress(b, memberlist.Address{Addr: addr})
}

func (t *transport) WriteToAddress(b []byte, to memberlist.Address) (time.Time, error) {
	if t.isBlocked(to.Name) {
		return time.Time{}, refusal("write", "udp")
	}
	if t.isMuted(to.Name) {
		return time.Now(), nil
	}
	return t.NetTransport.WriteToAddress(b, to)
}

func (t *transport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	return t.DialAddressTimeout(memberlist.Address{Addr: addr}, timeout)
}

func (t *transport) DialAddressTimeout(to memberlist.Address, timeout time.Duration) (net.Conn, error) {
	if t.isBlocked(to.Name) {
		return nil, refusal("dial", "tcp")
	}
	dialer := net.Dialer{Timeout: timeout}
	conn, err := dialer.DialContext(t.ctx, "tcp", to.Addr)
	if err != nil {
		return nil, err
	}
	if conn.LocalAddr().String() == conn.RemoteAddr().String() {
		// This happens only on loopback: nobody listens on the dialed port, so the system could
		// choose it as the local port, and TCP connected the socket to itself.
		conn.Close()
		return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: conn.RemoteAddr(), Err: syscall.ECONNREFUSED}
	}
	return t.track(conn, "")
}

// refusal returns the kind of error that memberlist attributes to the peer, so that the peer is
// suspected and finally removed.
func refusal(op, network string) error {
	return &net.OpError{Op: op, Net: network, Err: ErrForeignFleet}
}

// block stops sending to a process.
func (t *transport) block(name string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.blocked[name] = struct{}{}
}

// unblock is called when memberlist considers the process dead. From then on its alive messages are
// refused.
func (t *transport) unblock(name string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.blocked, name)
}

func (t *transport) isBlocked(name string) bool {
	if name == "" {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	_, blocked := t.blocked[name]
	return blocked
}

// mutedFor is longer than memberlist keeps sending news to a dead process.
const mutedFor = time.Minute

// mute drops the packets for a process that was forgotten. They would lead a fresh node at its address to this fleet.
func (t *transport) mute(name string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.muted, func(_ string, since time.Time) bool { return time.Since(since) > mutedFor })
	t.muted[name] = time.Now()
}

func (t *transport) unmute(name string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.muted, name)
}

func (t *transport) isMuted(name string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	since, muted := t.muted[name]
	return muted && time.Since(since) <= mutedFor
}

// Shutdown frees the port and closes all connections.
func (t *transport) Shutdown() error {
	t.cancel()
	t.mu.Lock()
	open := t.conns
	t.conns = nil
	t.mu.Unlock()
	errs := make([]error, 0, len(open)+1)
	for conn := range open {
		errs = append(errs, ignoreClosed(conn.Close()))
	}
	// The listeners of NetTransport block until what they received is read.
	drained := make(chan struct{})
	stop := make(chan struct{})
	go func() {
		defer close(drained)
		for {
			select {
			case conn := <-t.NetTransport.StreamCh():
				conn.Close()
			case <-t.NetTransport.PacketCh():
			case <-stop:
				return
			}
		}
	}()
	errs = append(errs, t.NetTransport.Shutdown())
	close(stop)
	<-drained
	t.relayed.Wait()
	return errors.Join(errs...)
}

func ignoreClosed(err error) error {
	if errors.Is(err, net.ErrClosed) {
		return nil
	}
	return err
}

// track lets Shutdown close a connection. host is the client, or empty for an outgoing connection.
func (t *transport) track(conn net.Conn, host string) (net.Conn, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.conns == nil {
		conn.Close()
		return nil, net.ErrClosed
	}
	t.conns[conn] = struct{}{}
	return &stream{Conn: conn, owner: t, host: host}, nil
}

func (t *transport) untrack(conn net.Conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.conns, conn)
}
