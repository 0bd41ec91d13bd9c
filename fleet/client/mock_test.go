package client_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftfleet/raftfleet/fleet/client"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/transport/callstream"
)

// mockNetwork has mock nodes on connections in memory, so that tests of discovery can skip minutes with synctest.
type mockNetwork struct {
	t *testing.T

	mu         sync.Mutex // also guards the fields of the nodes
	at         map[string]*mockNode
	listed     []callstream.Node
	digest     uint64
	dials      map[string]int
	open, peak int // streams
}

// mockNode answers each query with its own address.
type mockNode struct {
	beat        callstream.Beat
	address     string
	noDirectory bool
	conns       []net.Conn

	streams, tokens, calls, unknown int
}

func withMocks(t *testing.T, test func(*testing.T, *mockNetwork)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Second) }) // http.Server may linger for 500 ms before it closes a connection
		test(t, &mockNetwork{t: t, at: map[string]*mockNode{}, dials: map[string]int{}, digest: 1})
	})
}

func mockAddress(id int) string { return fmt.Sprintf("n%d:7900", id) }

// add starts a node of fleet 1, and lists it.
func (m *mockNetwork) add(id int, zone string) *mockNode {
	n := &mockNode{address: mockAddress(id)}
	n.beat = callstream.Beat{Node: ident.NodeID(id), Fleet: 1, Ready: true, Zone: zone}
	m.lead(n.address, n)
	m.change(func() { m.listed = append(m.listed, callstream.Node{ID: n.beat.Node, Zone: zone, Address: n.address}) })
	return n
}

// change runs f under the lock, and makes clients read the list of nodes again.
func (m *mockNetwork) change(f func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f()
	m.digest++
}

// lead makes an address lead to a node, or nowhere. It cuts the connections of the node that was there.
func (m *mockNetwork) lead(address string, n *mockNode) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if old := m.at[address]; old != nil {
		for _, c := range old.conns {
			c.Close()
		}
	}
	m.at[address] = n
}

// read returns a counter after some time has passed.
func (m *mockNetwork) read(after time.Duration, counter *int) int {
	time.Sleep(after)
	synctest.Wait()
	m.mu.Lock()
	defer m.mu.Unlock()
	return *counter
}

func (m *mockNetwork) connect(c client.Config) *client.Client {
	c.Token, c.Dial = walletToken, m.dial
	return connectWith(m.t, c)
}

// reached returns the addresses of the nodes that answer some queries.
func (m *mockNetwork) reached(c *client.Client) (addresses []string) {
	m.t.Helper()
	for range 20 {
		answer, err := c.Query(m.t.Context(), "a", nil)
		if err != nil {
			m.t.Fatal(err)
		}
		addresses = append(addresses, string(answer))
	}
	slices.Sort(addresses)
	return slices.Compact(addresses)
}

func (m *mockNetwork) dial(_ context.Context, _, address string) (net.Conn, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.dials[address]++
	n := m.at[address]
	if n == nil {
		return nil, errors.New("nobody listens there")
	}
	near, far := net.Pipe()
	n.conns = append(n.conns, far)
	go http.Serve(&oneConn{far}, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { m.serve(n, w, r) }))
	return near, nil
}

// oneConn is a listener that accepts a single connection.
type oneConn struct{ conn net.Conn }

func (l *oneConn) Close() error   { return nil }
func (l *oneConn) Addr() net.Addr { return new(net.TCPAddr) }
func (l *oneConn) Accept() (conn net.Conn, err error) {
	if conn, l.conn = l.conn, nil; conn == nil {
		return nil, net.ErrClosed
	}
	return conn, nil
}

func (m *mockNetwork) serve(n *mockNode, w http.ResponseWriter, r *http.Request) {
	m.mu.Lock()
	if r.Header.Get("Authorization") != "" {
		n.tokens++
	}
	proof := callstream.Proof(n.beat.Fleet, n.beat.Node, r.Header.Get(callstream.ChallengeHeader))
	m.mu.Unlock()
	if r.URL.Path == callstream.Path {
		m.stream(n, w, r)
	} else if !n.noDirectory {
		w.Header().Set(callstream.ProofHeader, proof)
	}
}

func (m *mockNetwork) countStream(n *mockNode, change int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	n.streams, m.open = n.streams+change, m.open+change
	m.peak = max(m.peak, m.open)
}

func (m *mockNetwork) stream(n *mockNode, w http.ResponseWriter, r *http.Request) {
	m.countStream(n, 1)
	defer m.countStream(n, -1)
	control, requests := http.NewResponseController(w), make(chan *callstream.Request)
	control.EnableFullDuplex()
	w.Header().Set("Content-Type", callstream.ContentType)
	go func() {
		defer close(requests)
		for in := callstream.NewReader(r.Body); ; {
			q, err := in.Request()
			if err != nil {
				return
			}
			requests <- q
		}
	}()
	ticks := time.NewTicker(callstream.BeatEvery)
	defer ticks.Stop()
	for q, open := new(callstream.Request), true; open; {
		if q.Verb != callstream.Cancel {
			w.Write(m.answer(n, q).Append(nil))
			control.Flush()
		}
		select {
		case q, open = <-requests:
		case <-ticks.C:
			q = new(callstream.Request)
		}
	}
}

// answer returns a beat for an empty request.
func (m *mockNetwork) answer(n *mockNode, q *callstream.Request) *callstream.Answer {
	m.mu.Lock()
	defer m.mu.Unlock()
	a := &callstream.Answer{Number: q.Number}
	switch {
	case q.Number == 0:
		if a.Beat = new(n.beat); !n.noDirectory {
			a.Beat.Nodes = m.digest
		}
	case q.Verb == callstream.Query:
		a.Body, n.calls = []byte(n.address), n.calls+1
	case n.noDirectory:
		n.unknown++
	default:
		a.Directory = &callstream.Directory{Nodes: slices.Clone(m.listed)}
	}
	return a
}
