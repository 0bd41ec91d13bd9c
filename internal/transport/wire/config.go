package wire

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/raftfleet/raftfleet/internal/base/bufpool"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/rawio"
)

// Class is a kind of traffic with connections of its own.
type Class uint8

// The classes of traffic.
const (
	Consensus Class = 1 // one-way messages and heartbeats
	Calls     Class = 2 // requests and answers
	Snapshots Class = 3 // streams
)

// String names the class as logs and status show it.
func (c Class) String() string {
	switch c {
	case Consensus:
		return "consensus"
	case Calls:
		return "calls"
	case Snapshots:
		return "snapshots"
	}
	return fmt.Sprintf("class %d", uint8(c))
}

// LogValue makes logs show the name instead of the number.
func (c Class) LogValue() slog.Value { return slog.StringValue(c.String()) }

// Protocol versions that this package speaks. Only refused releases need version 2. They must still get through the
// handshake, so that the Gate can tell which release they run, and that they are not lost.
const (
	ProtocolMin = 2
	ProtocolMax = 4
)

// Config configures a Transport. Node, Boot, Listener, Resolve and Handler are required.
type Config struct {
	// Fleet is zero until the node has joined one, see Transport.SetFleet.
	Fleet ident.FleetID

	// Node identifies this node.
	Node ident.NodeID

	// Name is the node's human-readable name, up to MaxNameBytes.
	Name string

	// Starts detects processes with a copied identity. Nil accepts all.
	Starts Starts

	// Retired is merged with the other side's list in each handshake. Nil is an empty list.
	Retired Retired

	// Gate refuses processes by their heartbeats. Nil accepts all.
	Gate Gate

	// Boot is a random number for each start of the process. It distinguishes a
	// restart from a reconnect.
	Boot uint64

	// Listener accepts connections of other nodes. Transport closes it.
	Listener net.Listener

	// Resolve returns the address of a node, or false if the node is unknown. It must
	// be fast and safe for concurrent use.
	Resolve func(ident.NodeID) (addr string, ok bool)

	// HeardAt returns the IP address of the node that advertises an address, as far as it is known without DNS, or "".
	// It may be nil, and must be safe for concurrent use.
	HeardAt func(addr string) (ip string)

	// Dial opens a connection to an address; nil dials TCP, and remembers the addresses of names.
	Dial func(ctx context.Context, addr string) (net.Conn, error)

	// Delay holds back all that this node receives for at least so long. It is for
	// measurements, as half of a round trip.
	Delay time.Duration

	// TLS, if set, returns the configuration for both sides of a connection. Both must
	// show a certificate that the other one trusts; ClientCAs defaults to RootCAs. TLS
	// is called for each connection, so renewed certificates are used.
	TLS func() *tls.Config

	// SharedCertificate allows all nodes to use the same certificate: whoever has it can
	// act as any node. Otherwise a certificate must name its node.
	SharedCertificate bool

	// NameOf returns the registered name of a node, which its certificate must contain,
	// or "" if it is not registered. It returns false if it does not know; then the name
	// of the last handshake is used. It must be fast and safe for concurrent use.
	NameOf func(ident.NodeID) (name string, ok bool)

	// Handler receives what other nodes send.
	Handler Handler

	// Logger is silent by default.
	Logger *slog.Logger

	// Limits, the same on all nodes. Tests change them; 0 is the default.
	maxQueuedBytes int           // that wait for a peer in one class; also of a peer's unanswered requests
	maxFrameBytes  int           // of one message, call, answer or snapshot header
	keepAlive      time.Duration // between two pings; a connection that is silent for four times as long is closed
	dialTimeout    time.Duration // of one attempt to connect, handshake included
	stall          time.Duration // how long a writer or a snapshot stream may make no progress
}

// Handler receives what other nodes send. Its methods are called concurrently, sometimes
// also for one peer, while a new connection replaces an old one. All but Snapshot run on the
// goroutine that reads the connection, and must not block: they delay everything that the
// peer sends in that class.
//
// The handler may keep byte slices, except those of Messages. They share the memory of one read
// (up to 128 KiB), so copy small ones that live long.
type Handler interface {
	// Messages receives the consensus messages of one read, in the order in
	// which Send was called. boot is Config.Boot of the sending process. The messages are in
	// memory, which is reused. To read them after the return, add a user to it.
	Messages(from ident.NodeID, boot uint64, msgs [][]byte, memory *bufpool.Buffer)

	// Heartbeat receives the payload of a SendHeartbeat.
	Heartbeat(from ident.NodeID, boot uint64, payload []byte)

	// Request receives a call of another node. With CallAddr that node may have no
	// fleet yet. reply sends the answer. It may be called later and from any
	// goroutine, and copies its argument before it returns. Only the first call of
	// reply counts. A request that is never answered uses memory until the
	// connection ends.
	Request(from ident.NodeID, body []byte, reply func([]byte))

	// Snapshot receives a stream on a goroutine of its own. body returns io.EOF
	// only after all bytes of the sender. If the stream is aborted or the connection
	// is lost, it returns an error that matches io.ErrUnexpectedEOF. The sender's
	// SendSnapshot returns the text of Snapshot's error (up to 4 KiB). If Snapshot
	// returns before the end of body, the rest of the stream is canceled. body must
	// not be used after the return.
	Snapshot(from ident.NodeID, header []byte, body io.Reader) error

	// Connected is called when this node's own consensus connection to another node
	// is open, and Disconnected when that connection is lost. A connection that is
	// closed because nobody uses it is not lost.
	Connected(node ident.NodeID, boot uint64)
	Disconnected(node ident.NodeID)
}

// Validate returns an error with the invalid field, its value and the remedy.
func (c *Config) Validate() error {
	switch {
	case c.Node == 0:
		return fmt.Errorf("wire: Config.Node is zero: set the node's identity")
	case len(c.Name) > MaxNameBytes || !utf8.ValidString(c.Name) || strings.ContainsRune(c.Name, 0):
		return fmt.Errorf("wire: Config.Name is %q: set a text of up to %d bytes", c.Name, MaxNameBytes)
	case c.Boot == 0:
		return fmt.Errorf("wire: Config.Boot is zero: draw it at random at each start")
	case c.Listener == nil:
		return fmt.Errorf("wire: Config.Listener is nil: listen on the address that other nodes use")
	case c.Resolve == nil:
		return fmt.Errorf("wire: Config.Resolve is nil: set a function that returns the address of a node")
	case c.Handler == nil:
		return fmt.Errorf("wire: Config.Handler is nil: set the receiver of messages")
	}
	if c.TLS == nil {
		return nil
	}
	t := c.TLS()
	if len(t.Certificates) == 0 && (t.GetCertificate == nil || t.GetClientCertificate == nil) {
		return fmt.Errorf("wire: Config.TLS has no certificate: both sides must show one, set Certificates")
	}
	if t.RootCAs == nil || t.InsecureSkipVerify {
		// Without RootCAs, a certificate of any authority that the system trusts would be accepted.
		return fmt.Errorf("wire: Config.TLS has no authority to trust: set RootCAs to the authority that signs the nodes' certificates, and leave InsecureSkipVerify off")
	}
	return c.checkOwn()
}

func (c *Config) withDefaults() {
	c.maxQueuedBytes = cmp.Or(c.maxQueuedBytes, 64<<20)
	c.maxFrameBytes = cmp.Or(c.maxFrameBytes, 64<<20)
	c.keepAlive = cmp.Or(c.keepAlive, 500*time.Millisecond)
	c.dialTimeout = cmp.Or(c.dialTimeout, 3*time.Second)
	c.stall = cmp.Or(c.stall, 30*time.Second)
	if c.Starts == nil {
		c.Starts = noStarts{}
	}
	if c.Retired == nil {
		c.Retired = noneRetired{}
	}
	if c.Gate == nil {
		c.Gate = openGate{}
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
}

// dialTCP disables TCP keep-alive: this package sends its own pings. It gives up early, because TCP repeats a lost packet after 1, 3 and
// 7 s, and another attempt gets through sooner when the network works again.
func dialTCP(ctx context.Context, addr string) (net.Conn, error) {
	d := net.Dialer{KeepAlive: -1, Timeout: time.Second}
	conn, err := d.DialContext(ctx, "tcp", addr)
	return rawio.Conn(conn), err
}
