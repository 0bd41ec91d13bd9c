package gossip

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// memberlist allocates the size that the header of a stream announces, before it knows
// whether the other side has a key. So the header is checked here first, and only a few
// large streams are read at a time.
const (
	// maxState is the largest state of all nodes together, in bytes. Ten thousand nodes need
	// 3 MB, or 7 MB with the longest names.
	maxState = 8 << 20
	// maxListed is the largest state of one node, in bytes.
	maxListed = 800
	// smallState is the size up to which a state does not count as large.
	smallState = 64 << 10

	// Limits for incoming streams, and for large states among them, in total and for
	// each address.
	openStreams, openStreamsEach = 256, 64
	largeStates, largeStatesEach = 4, 2
	placeWait                    = 5 * time.Second
)

// Kinds of messages of memberlist. Nodes do not use compression, because a few bytes could
// expand to very many.
const (
	kindPing       = 0
	kindAck        = 2
	kindPushPull   = 6
	kindCompound   = 7
	kindCompressed = 9
	kindEncrypted  = 10
	kindSummed     = 12
	kindError      = 13
)

// maxPacket is larger than the 1400 bytes of a memberlist packet.
const maxPacket = 2 << 10

// uncompressed reports whether an unencrypted packet contains no compressed message.
func uncompressed(b []byte, depth int) bool {
	if len(b) >= 5 && b[0] == kindSummed {
		b = b[5:]
	}
	if len(b) < 2 || b[0] != kindCompound {
		return len(b) > 0 && b[0] != kindCompressed
	}
	count, rest := int(b[1]), b[2:]
	if depth > 0 || len(rest) < 2*count {
		return false // memberlist never puts a compound message into another one
	}
	lengths, rest := rest[:2*count], rest[2*count:]
	for ; len(lengths) > 0; lengths = lengths[2:] {
		n := int(binary.BigEndian.Uint16(lengths))
		if n > len(rest) || !uncompressed(rest[:n], depth+1) {
			return false
		}
		rest = rest[n:]
	}
	return true
}

var errStream = errors.New("it is no stream of a node")

// stream is a connection whose first bytes are checked before memberlist reads them.
type stream struct {
	net.Conn
	owner *transport
	host  string // address of the client; empty if this node opened the stream

	// Used only by the goroutine that reads:
	judged bool   // the header was checked
	err    error  // why the stream was refused
	head   []byte // bytes that were checked, but not returned by Read yet
	left   int    // how many more bytes are allowed

	large   atomic.Bool // has a place in owner.large
	closing sync.Once
}

func (s *stream) Read(b []byte) (int, error) {
	if !s.judged {
		s.judged = true
		s.left, s.err = s.judge()
		if s.err == nil && s.left > smallState && s.host != "" {
			s.err = s.waitForPlace()
		}
		if errors.Is(s.err, errStream) && s.host != "" {
			s.owner.refused(s.host, s.err)
			s.err = io.EOF // memberlist would log any other error, and answer
		}
	}
	if s.err != nil {
		return 0, s.err
	}
	if len(s.head) > 0 {
		n := copy(b, s.head)
		s.head = s.head[n:]
		return n, nil
	}
	if s.left == 0 {
		return 0, io.EOF
	}
	n, err := s.Conn.Read(b[:min(len(b), s.left)])
	s.left -= n
	return n, err
}

// waitForPlace waits until a large state may be read. The sender waits up to 10 s for that.
func (s *stream) waitForPlace() error {
	ctx, cancel := context.WithTimeout(s.owner.ctx, placeWait)
	defer cancel()
	if !s.owner.large.wait(ctx, s.host) {
		return fmt.Errorf("%w: too many tell all that they know at once", errStream)
	}
	s.large.Store(true)
	return nil
}

// Close closes the connection and gives its places back.
func (s *stream) Close() error {
	s.closing.Do(func() {
		s.owner.untrack(s.Conn)
		if s.host != "" {
			s.owner.open.give(s.host)
		}
		if s.large.Load() {
			s.owner.large.give(s.host)
		}
	})
	return s.Conn.Close()
}

// judge reads the header of the first message and returns how many bytes may follow.
func (s *stream) judge() (size int, err error) {
	kind, err := s.next(1)
	if err != nil {
		return 0, err
	}
	switch {
	case s.owner.encrypted && kind[0] == kindEncrypted:
		length, err := s.next(4)
		if err != nil {
			return 0, err
		}
		size = int(binary.BigEndian.Uint32(length))
	case s.owner.encrypted:
		return 0, fmt.Errorf("%w: it is not encrypted, and this node has keys", errStream)
	case kind[0] == kindPushPull:
		nodes, err := s.listed()
		if err != nil {
			return 0, err
		}
		size = min(nodes, maxState) * maxListed
	case kind[0] == kindPing, s.host == "" && (kind[0] == kindAck || kind[0] == kindError):
		return smallState, nil
	case kind[0] == kindCompressed:
		return 0, fmt.Errorf("%w: %w: it compresses its messages, as release 1 does", errStream, ErrVersion)
	default:
		return 0, fmt.Errorf("%w: it begins with a message of kind %d", errStream, kind[0])
	}
	if size < 0 || size > maxState { // negative where an int has 32 bits
		return 0, fmt.Errorf("%w: it announces %d bytes, at most %d are taken", errStream, size, maxState)
	}
	return size, nil
}

// listed reads the header of a push-pull message: the number of nodes, the length of the user's
// state, which is not used, and whether the sender joins.
func (s *stream) listed() (nodes int, err error) {
	bad := fmt.Errorf("%w: its head cannot be read", errStream)
	b, err := s.next(1)
	if err != nil {
		return 0, err
	}
	if b[0] != 0x83 { // a map of three
		return 0, bad
	}
	for range 3 {
		if b, err = s.next(1); err != nil {
			return 0, err
		}
		if b[0]&0xe0 != 0xa0 { // a short text
			return 0, bad
		}
		if b, err = s.next(int(b[0] & 0x1f)); err != nil {
			return 0, err
		}
		name := string(b)
		value, err := s.number()
		switch {
		case err != nil:
			return 0, err
		case name == "Nodes":
			nodes = value
		case name == "UserStateLen" && value != 0, name != "UserStateLen" && name != "Join":
			return 0, bad
		}
	}
	return nodes, nil
}

// number reads a non-negative msgpack number. It reads false and true as 0 and 1.
func (s *stream) number() (int, error) {
	b, err := s.next(1)
	if err != nil {
		return 0, err
	}
	switch kind := b[0]; {
	case kind < 0x80:
		return int(kind), nil
	case kind == 0xc2, kind == 0xc3:
		return int(kind - 0xc2), nil
	case kind >= 0xcc && kind <= 0xcf, kind >= 0xd0 && kind <= 0xd3: // unsigned and signed, of 1 to 8 bytes
		if b, err = s.next(1 << (kind & 3)); err != nil {
			return 0, err
		}
		value := uint64(0)
		for _, digit := range b {
			value = value<<8 | uint64(digit)
		}
		return int(min(value, maxState)), nil
	}
	return 0, fmt.Errorf("%w: its head has no number where one belongs", errStream)
}

// next reads n bytes of the header.
func (s *stream) next(n int) ([]byte, error) {
	at := len(s.head)
	s.head = append(s.head, make([]byte, n)...)
	got, err := io.ReadFull(s.Conn, s.head[at:])
	s.head = s.head[:at+got]
	return s.head[at:], err
}

// places is a semaphore with a limit for each address.
type places struct {
	all, each int

	mu    sync.Mutex
	taken map[string]int
	sum   int
	freed chan struct{} // closed when a place is given back
}

func newPlaces(all, each int) *places {
	return &places{all: all, each: each, taken: make(map[string]int), freed: make(chan struct{})}
}

// take acquires a place, or returns a channel that is closed when there may be one.
func (p *places) take(host string) (ok bool, freed <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.sum >= p.all || p.taken[host] >= p.each {
		return false, p.freed
	}
	p.sum++
	p.taken[host]++
	return true, nil
}

// wait acquires a place, and returns false if ctx ends first.
func (p *places) wait(ctx context.Context, host string) bool {
	for {
		ok, freed := p.take(host)
		if ok {
			return true
		}
		select {
		case <-freed:
		case <-ctx.Done():
			return false
		}
	}
}

func (p *places) give(host string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sum--
	if p.taken[host]--; p.taken[host] == 0 {
		delete(p.taken, host)
	}
	close(p.freed)
	p.freed = make(chan struct{})
}
