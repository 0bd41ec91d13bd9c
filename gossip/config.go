package gossip

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"time"

	"github.com/hashicorp/memberlist"
)

// Config configures Start. Meta.Node and Bind are required.
type Config struct {
	// Meta is what the node says about itself; see UpdateMeta.
	Meta Meta

	// Bind is the host:port to listen on, with UDP and TCP. Port 0 lets the system
	// choose. An empty host, 0.0.0.0 or :: listens on all addresses. Without Advertise, the node then
	// advertises the address from which the kernel would reach Join, or else a private one, preferably that of
	// the default route. It keeps its choice for as long as the machine has that address,
	// and chooses again at the next start.
	Bind string

	// Advertise is the host or host:port at which other nodes reach this node. The
	// default is Bind.
	Advertise string

	// LastAddr is the result of Gossip.Addr in an earlier process, or empty. If Advertise is a name that DNS does not
	// resolve at the start, the node uses this address meanwhile. Without Advertise, it prefers this address to a guess.
	LastAddr string

	// Join lists host:port of some nodes of the fleet. They are tried at the start, and
	// later whenever no living node has the address. Names are resolved regularly. The
	// list may contain this node's own address.
	Join []string

	// Keys encrypt and authenticate all gossip. They have 16, 24 or 32 bytes. The first
	// one encrypts, all of them decrypt. Without keys, anyone who can reach Bind can act as
	// any node. Either all nodes have keys or none.
	Keys [][]byte

	// Local selects short timeouts for processes on one machine, for tests and
	// demonstrations: a killed process is noticed in about 1.2 s, instead of 5 s to 10 s
	// in a small fleet. It should be the same on all nodes.
	Local bool

	// Logger also receives the lines of memberlist. Default slog.Default().
	Logger *slog.Logger

	// OnChange is called, from one goroutine, after Members, Seeds or ForeignNodes may have
	// changed. It must not call Close.
	OnChange func()

	// lookup replaces DNS in tests.
	lookup func(ctx context.Context, host string) ([]net.IPAddr, error)

	// adjust lets tests change the network and the timings of memberlist.
	adjust func(*memberlist.Config)
}

// Validate returns an error with the invalid field, its value and the remedy. It wraps
// ErrInvalidConfig.
func (c *Config) Validate() error {
	if err := c.Meta.Validate(); err != nil {
		return fmt.Errorf("%w: Meta: %w", ErrInvalidConfig, err)
	}
	if _, _, err := net.SplitHostPort(c.Bind); err != nil {
		return fmt.Errorf("%w: Bind is %q: want host:port (%w)", ErrInvalidConfig, c.Bind, err)
	}
	for i, addr := range c.Join {
		if err := validateAddr(addr); err != nil {
			return fmt.Errorf("%w: Join[%d]: %w", ErrInvalidConfig, i, err)
		}
	}
	for i, key := range c.Keys {
		if err := validateKey(key); err != nil {
			return fmt.Errorf("%w: Keys[%d]: %w", ErrInvalidConfig, i, err)
		}
	}
	return nil
}

func validateAddr(addr string) error {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return fmt.Errorf("%q is no host:port: %w", addr, err)
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return fmt.Errorf("%q has no port from 1 to 65535", addr)
	}
	if host == "" {
		return fmt.Errorf("%q has no host", addr)
	}
	return nil
}

// bindAddr resolves Bind.
func (c *Config) bindAddr() (net.IP, int, error) {
	addr, err := net.ResolveTCPAddr("tcp", c.Bind)
	if err != nil {
		return nil, 0, fmt.Errorf("%w: Bind is %q: %w", ErrInvalidConfig, c.Bind, err)
	}
	if needsZone(addr.IP) {
		return nil, 0, fmt.Errorf("%w: Bind is %q: %w", ErrInvalidConfig, c.Bind, errLinkLocal)
	}
	ip := addr.IP
	if ip == nil {
		ip = net.IPv4zero
	}
	return ip, addr.Port, nil
}

// timings returns memberlist's defaults for a local network, or shorter ones for one machine.
func timings(local bool) *memberlist.Config {
	c := memberlist.DefaultLANConfig()
	c.EnableCompression = false // see kindCompressed
	if !local {
		return c
	}
	// A process that died is probed within 200 ms, suspected 200 ms later, and
	// declared dead after another 4 × 200 ms (with up to ten nodes). This time does not
	// depend on confirmations, so a process that waits for a CPU has four probe intervals
	// to respond.
	c.ProbeInterval = 200 * time.Millisecond
	c.ProbeTimeout = 100 * time.Millisecond
	c.SuspicionMult = 4
	c.SuspicionMaxTimeoutMult = 1
	c.AwarenessMaxMultiplier = 3
	c.GossipInterval = 50 * time.Millisecond
	c.GossipToTheDeadTime = 5 * time.Second
	c.PushPullInterval = time.Second
	c.TCPTimeout = 2 * time.Second
	return c
}
