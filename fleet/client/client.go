// Package client calls the groups of a fleet from a process that is not a node, such as a stateless front end:
//
//	c, err := client.New(client.Config{Addresses: []string{"a:7900", "b:7900", "c:7900"}, Token: token})
//	if err != nil {
//		return err
//	}
//	defer c.Close()
//	sum, err := add.Call(ctx, c, "orders", 1) // applied exactly once, also if a node dies
//
// A [Client] is a [group.Caller], so typed calls, watches and transactions work as on a node, and return the same errors. It needs only
// the admin API of some nodes. It has no data directory, gossip key or node certificate, and also builds for Windows.
//
// # Tasks
//
//   - To connect, call [New] once with a [Config], share the client between goroutines, and [Client.Close] it at the end.
//   - To run a command or query, pass the client to [group.Operation.Call].
//   - To observe changes, pass it to [group.Operation.Watch] or [group.StreamOf.Follow].
//   - To run a transaction, pass it to [group.Transact].
//   - To list groups, use [Client.GroupNames].
//
// [Client.Command], [Client.Commands], [Client.Query] and [Client.Watch] take encoded bytes. The typed calls use them, and you
// rarely need to.
package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/base/rawio"
	"github.com/raftfleet/raftfleet/internal/routing/admission"
	"github.com/raftfleet/raftfleet/internal/transport/adminurl"
	"github.com/raftfleet/raftfleet/internal/transport/hostdial"
)

// Errors of calls, beside those of package group. They come in a [group.CallError].
var (
	// ErrForbidden means that the token does not allow the call, or that all nodes have refused the token.
	ErrForbidden = errortable.ErrForbidden
	// ErrUnreachable means that the client had no connection to any node. The text has the reason for each address.
	ErrUnreachable = errortable.ErrUnreachable
	// ErrClosed means that the client was closed.
	ErrClosed = errortable.ErrClientClosed
)

// Config has the settings of a client. Only Addresses is required.
type Config struct {
	// Addresses are those of the admin API of nodes of one fleet: host, host:port, or a URL with http or https. The default port is 7900.
	// The URL of a proxy can have a path prefix, and then the default port is that of its scheme. The proxy must pass HTTP/2 or TCP through.
	// The client keeps a connection to each, and without Direct to no others. Give at least two, so that it can fail
	// over. A call takes one hop less if the group's leader is among them.
	//
	// If machines are replaced, give DNS names or a load balancer. A name is resolved for each new connection, and may
	// stand for several nodes. While DNS is slow or down, the client uses the last answer. If DNS says that a name
	// does not exist, it does so only with FleetName or TLS. While the node behind an address is not ready, the client
	// keeps looking there for one that is.
	Addresses []string
	// FleetName is the name that the fleet must have, see fleet.Config.FleetName. Set it wherever an address could come to
	// lead to another fleet. The client sends no calls to a node of a fleet with another name or with none, nor to a node
	// that is too old to check the name. If there are only such nodes, calls fail with [ErrUnreachable].
	// A node gets the token before it checks the name, so only TLS keeps that from strangers. Default: any fleet.
	FleetName string
	// Zone is the zone in which this process runs. The client then sends its calls to nodes of that zone while one of them is ready, and no longer
	// to the leader. So the fleet sees where the calls come from, see [group.Definition.LeadNearCallers], and a nearby replica answers queries with
	// [group.Stale]. Queries with [group.Local] still go to the leader. Default: all zones are alike.
	Zone string
	// Token is a token of the nodes' AdminToken, with the role all or call:TYPE. White space around it is ignored. Without TLS it is
	// sent in clear text.
	Token string
	// TLS makes the client use HTTPS. It can have the CA of the nodes and a client certificate. An address with https:// needs none if the
	// system trusts the node's certificate.
	TLS *tls.Config
	// CallTimeout ends calls whose context has no deadline, and a watch without a first answer. Default 10 s.
	// In [group.Atomically] it limits each call and the commit, but not the whole transaction.
	CallTimeout time.Duration
	// OverloadDelay is about how long calls take while the fleet is overloaded. The client then keeps only as many calls in flight as the fleet
	// answers in that time, and at least 1,024. It refuses others at once with [group.ErrOverloaded], without sending them. Default 250 ms;
	// negative: the client refuses none, although nodes still may.
	OverloadDelay time.Duration
	// CachedGroups is for how many groups the client remembers the leader and its session. Each takes about 85 bytes,
	// and up to 100,000 that the client has called take 300 more. A command for another group takes one more round
	// trip. Default 1,000,000.
	CachedGroups int
	// Dial opens the connections, for example through a proxy or a tunnel. It must end with ctx. Default: TCP.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)

	// Direct lets the client learn the fleet's nodes and the leaders of its groups, and connect to the admin addresses
	// that the nodes announce. Most calls, even the first to a group, then take one round trip to the leader. The
	// client also keeps working after all nodes in Addresses were replaced. If it cannot reach a leader, for example
	// behind a proxy, another node forwards the call.
	//
	// A learned address gets the token only after the expected node has identified itself there. If one of Addresses
	// uses TLS, all learned ones do, and their certificates are verified in the same way.
	//
	// The client stays with the first fleet that it reaches. After a backup was restored into a new fleet, create a new
	// client.
	Direct bool
	// MaxLearnedNodes limits the connections that Direct adds to those of Addresses. Nodes in Zone come first. There is
	// one more connection while the client moves to a better node. Default 64.
	MaxLearnedNodes int
}

// A Client sends calls to the nodes of a fleet. It is safe for concurrent use. A process needs only one: concurrent calls share
// connections and writes.
type Client struct {
	token   string
	zone    string
	timeout time.Duration
	http    *http.Transport
	names   *hostdial.Dialer
	nodes   []*node       // of Config.Addresses
	turn    atomic.Uint32 // spreads calls whose leader is not known
	creator creator
	changed signal // a node was connected or lost, or its readiness has changed
	groups  *groups
	keys    briefKeys

	usable atomic.Pointer[[]*node] // nodes, and then the learned ones that calls may use
	direct bool
	name   string        // Config.FleetName
	fleet  atomic.Uint64 // see fleetID
	missed chan struct{} // see missRoute

	receipts  receipts
	admission admission.Control

	life  context.Context
	end   context.CancelFunc
	tasks sync.WaitGroup
}

var _ group.Caller = (*Client)(nil)

// New returns a client, which connects in the background and reconnects by itself. It fails only if the configuration is not valid, so a
// program can start before its fleet. Call Close when the client is no longer needed.
func New(c Config) (*Client, error) {
	token := strings.TrimSpace(c.Token)
	switch {
	case len(c.Addresses) == 0:
		return nil, errors.New("client: Config.Addresses is empty: give the admin addresses of some nodes, such as 127.0.0.1:7900")
	case strings.ContainsFunc(token, func(r rune) bool { return r == ' ' || unicode.IsControl(r) }):
		return nil, errors.New("client: Config.Token has spaces or several lines: give one token, without its name and role")
	case strings.ContainsFunc(c.FleetName, func(r rune) bool { return r <= ' ' || r > '~' }):
		return nil, fmt.Errorf("client: Config.FleetName is %q: give the name that the nodes have", c.FleetName)
	case c.CallTimeout < 0:
		return nil, fmt.Errorf("client: Config.CallTimeout is %s: give a positive duration, or 0 for the default", c.CallTimeout)
	case c.CachedGroups < 0:
		return nil, fmt.Errorf("client: Config.CachedGroups is %d: give a positive number, or 0 for the default", c.CachedGroups)
	case c.MaxLearnedNodes < 0:
		return nil, fmt.Errorf("client: Config.MaxLearnedNodes is %d: give a positive number, or 0 for the default",
			c.MaxLearnedNodes)
	}
	names := &hostdial.Dialer{Spread: true, Verified: c.FleetName != "" || c.TLS != nil}
	if c.Dial == nil {
		c.Dial = names.DialContext
	}
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, connectTimeout)
		defer cancel()
		conn, err := c.Dial(ctx, network, address)
		return rawio.Conn(conn), err
	}
	client := &Client{
		token: token, zone: c.Zone, timeout: cmp.Or(c.CallTimeout, 10*time.Second),
		groups: newGroups(cmp.Or(c.CachedGroups, 1_000_000)),
		// A Transport follows no redirects and uses no proxy, so only the chosen addresses see the token.
		http: &http.Transport{
			DialContext: dial, TLSHandshakeTimeout: connectTimeout,
			TLSClientConfig: c.TLS.Clone(), ForceAttemptHTTP2: true, DisableCompression: true, WriteBufferSize: 40 << 10, ReadBufferSize: 40 << 10,
		},
	}
	client.names, client.name = names, c.FleetName
	client.admission.Delay = cmp.Or(c.OverloadDelay, admission.DefaultDelay)
	for _, address := range c.Addresses {
		url, err := adminurl.Parse(strings.TrimSpace(address), c.TLS != nil)
		if err != nil {
			return nil, fmt.Errorf("client: Config.Addresses: %w: give host:port, such as 127.0.0.1:7900", err)
		}
		if !slices.ContainsFunc(client.nodes, func(n *node) bool { return n.url == url }) {
			client.nodes = append(client.nodes, &node{url: url})
		}
	}
	client.life, client.end = context.WithCancel(context.Background())
	client.usable.Store(&client.nodes)
	if client.direct = c.Direct; c.Direct {
		client.missed = make(chan struct{}, 1)
		client.tasks.Go(newDiscovery(client, cmp.Or(c.MaxLearnedNodes, 64)).run)
		client.tasks.Go(client.readRoutes)
	}
	client.startReceipts()
	for _, n := range client.nodes {
		client.tasks.Go(func() { client.keepConnected(n) })
	}
	return client, nil
}

// Close closes all connections. Calls and watches end with [ErrClosed]; the outcome of a command that was sent is unknown. Close may be
// called more than once, and returns nil.
func (c *Client) Close() error {
	c.receipts.flush()
	c.end()
	c.tasks.Wait()
	c.http.CloseIdleConnections()
	c.names.Close()
	return nil
}
