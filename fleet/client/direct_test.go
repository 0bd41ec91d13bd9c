package client_test

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/client"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/transport/callstream"
)

// recorder keeps what a client writes to its connections.
type recorder struct {
	mu    sync.Mutex
	conns []*recordedConn
}

type recordedConn struct {
	net.Conn
	recorder *recorder
	written  []byte
}

func (r *recorder) dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.conns = append(r.conns, &recordedConn{Conn: conn, recorder: r})
	return r.conns[len(r.conns)-1], nil
}

func (c *recordedConn) Write(b []byte) (int, error) {
	c.recorder.mu.Lock()
	c.written = append(c.written, b...)
	c.recorder.mu.Unlock()
	return c.Conn.Write(b)
}

// sent returns the addresses to which the client has sent requests with a verb and a name.
func (r *recorder) sent(verb callstream.Verb, name string) (addresses []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range r.conns {
		written := bufio.NewReader(bytes.NewReader(c.written))
		for request, err := http.ReadRequest(written); err == nil; request, err = http.ReadRequest(written) {
			in := callstream.NewReader(request.Body)
			for q, err := in.Request(); err == nil; q, err = in.Request() {
				if q.Verb == verb && q.Name == name {
					addresses = append(addresses, c.RemoteAddr().String())
				}
			}
		}
	}
	return addresses
}

func until(holds func() bool) {
	for !holds() {
		time.Sleep(5 * time.Millisecond)
	}
}

// awaitRoute calls a name without a leader, which prompts pages of routes, until the client has learned another name.
func awaitRoute(t *testing.T, c *client.Client, name string) {
	until(func() bool {
		is(t, 0)(balance.Call(t.Context(), c, "b/absent"))
		return c.HasSession(name)
	})
}

func connectDirect(t *testing.T, token string, seed *fleet.Node) (*client.Client, *recorder) {
	r := new(recorder)
	config := client.Config{Addresses: []string{seed.AdminAddr()}, Token: token, CallTimeout: patient}
	config.Direct, config.Dial = true, r.dial
	return connectWith(t, config), r
}

// connectWithSession returns a new client that has learned the session of a name. Until the nodes agree on the time,
// their routes have no sessions, and the same client would read them again only after a minute.
func connectWithSession(t *testing.T, seed *fleet.Node, name string) (*client.Client, *recorder) {
	for {
		c, r := connectDirect(t, walletToken, seed)
		until(func() bool {
			is(t, 0)(balance.Call(t.Context(), c, "b/absent"))
			return c.Cached() > 1
		})
		if c.HasSession(name) {
			return c, r
		}
		c.Close()
		time.Sleep(100 * time.Millisecond)
	}
}

// create adds wallets with a balance of 1, and returns when all nodes can know of them.
func create(t *testing.T, nodes []*fleet.Node, names ...string) {
	for _, name := range names {
		is(t, 1)(add.Call(t.Context(), nodes[0], name, 1))
	}
	for _, n := range nodes { // a query for an absent object brings the node's catalog up to date
		is(t, 0)(balance.Call(t.Context(), n, "absent"))
	}
}

func TestTheFirstCommandIsOneRequestToTheLeader(t *testing.T) {
	firstCommandsGoToLeaders(t, start(t, 3))
}

// The fleet has more nodes than hold the catalog's table, so some must ask others for the routes.
func TestTheFirstCommandFindsTheLeaderThroughASubscriber(t *testing.T) {
	// On a busy machine, the heartbeats of so many nodes starve the fleets of the quick tests.
	integration.Only(t)
	firstCommandsGoToLeaders(t, start(t, 11))
}

// firstCommandsGoToLeaders lets each of 11 new clients send one command.
func firstCommandsGoToLeaders(t *testing.T, f *fleettest.Fleet) {
	ctx, nodes := t.Context(), len(f.Nodes())
	var names []string
	for i := range 11 {
		names = append(names, fmt.Sprint("wallet", i))
	}
	create(t, f.Nodes(), names...)
	direct := 0
	for i, name := range names {
		c, r := connectWithSession(t, f.Node(i%nodes), name)
		until(func() bool { return c.ReadyNodes() == nodes })
		is(t, 2)(add.Call(ctx, c, name, 1))
		is(t, 0)(len(r.sent(callstream.Open, name)), nil)
		sent := r.sent(callstream.SessionCommand, name)
		if len(sent) == 1 && sent[0] == f.Node(f.Leader(name)).AdminAddr() {
			direct++
		}
		c.Close()
	}
	if direct < 7 { // leaders may still be moving; chance would give 4 among three nodes
		t.Errorf("only %d of %d first commands were one request to the leader", direct, len(names))
	}
}

func TestALearnedRouteMayBeOfAGroupThatWasReplaced(t *testing.T) {
	f, ctx := start(t, 1), t.Context()
	create(t, f.Nodes(), "b", "c")
	c, _ := connectDirect(t, walletToken, f.Node(0))
	awaitRoute(t, c, "b")
	for _, name := range []string{"b", "c"} {
		is(t, 0)(0, f.Node(0).RemoveConsensusGroup(ctx, name))
	}
	is(t, 10)(add.Call(ctx, f.Node(0), "b", 10))
	is(t, 11)(add.Call(ctx, c, "b", 1))
	is(t, 5)(add.Call(ctx, c, "c", 5))
}

func TestATokenLearnsOnlyTheRoutesOfItsGroups(t *testing.T) {
	const token = "token-of-the-tenant"
	f := start(t, 1, func(c *fleet.Config) { c.AdminToken += "\ntenant call:wallet " + token + " prefix=b/" })
	is(t, 1)(deliver.Call(t.Context(), f.Node(0), "b/stock", 1))
	create(t, f.Nodes(), "a/1", "b/1", "b/2", "c/1")
	c, _ := connectDirect(t, token, f.Node(0))
	awaitRoute(t, c, "b/2")
	is(t, 3)(c.Cached(), nil) // b/1, b/2 and b/absent
}

func TestADirectClientOutlivesItsOnlyAddressOverTLS(t *testing.T) {
	other := httptest.NewUnstartedServer(http.NotFoundHandler()) // it has a certificate for 127.0.0.1
	other.StartTLS()
	other.Close()
	roots := x509.NewCertPool()
	roots.AddCert(other.Certificate())
	f := start(t, 3, func(c *fleet.Config) { c.AdminTLS = &tls.Config{Certificates: other.TLS.Certificates} })
	c := connectWith(t, client.Config{
		Addresses: addresses(f)[:1], Token: walletToken, TLS: &tls.Config{RootCAs: roots}, CallTimeout: patient,
		Direct: true,
	})
	is(t, 1)(add.Call(t.Context(), c, "a", 1))
	until(func() bool { return c.ReadyNodes() == 3 })
	f.Stop(0)
	is(t, 2)(add.Call(t.Context(), c, "a", 1))
}
