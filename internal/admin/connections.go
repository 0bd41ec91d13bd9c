package admin

import (
	"context"
	"net"
	"net/http"
	"sync"
	"time"
)

const (
	// bodyTimeout is how long the body of a request may take to arrive.
	bodyTimeout = 30 * time.Second
	// connectionsPerRequest is the maximum number of connections per concurrent request.
	connectionsPerRequest = 4
)

// connections limits the number of connections, so that strangers do not use up the file descriptors of the process. If there are too
// many, it closes the one that has been without an accepted request for the longest time. What a stranger does with a connection never
// protects it.
type connections struct {
	limit func() int    // grows with the watches, which have shown that they may be here
	body  time.Duration // bodyTimeout

	mu      sync.Mutex
	all     int
	waiting map[net.Conn]time.Time // since when they are without an accepted request
}

func newConnections(limit func() int) *connections {
	return &connections{limit: limit, body: bodyTimeout, waiting: make(map[net.Conn]time.Time)}
}

// changed is http.Server.ConnState.
func (c *connections) changed(conn net.Conn, state http.ConnState) {
	switch state {
	case http.StateNew:
		if surplus := c.add(conn); surplus != nil {
			surplus.Close()
		}
	case http.StateIdle:
		c.mu.Lock()
		defer c.mu.Unlock()
		if _, waits := c.waiting[conn]; !waits {
			c.waiting[conn] = time.Now()
		}
	case http.StateClosed, http.StateHijacked:
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.waiting, conn)
		c.all--
	}
}

// add counts a connection, and returns the one to close for it, if any.
func (c *connections) add(conn net.Conn) (surplus net.Conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.all++
	c.waiting[conn] = time.Now()
	if c.all <= c.limit() {
		return nil
	}
	for other, since := range c.waiting {
		if surplus == nil || since.Before(c.waiting[surplus]) {
			surplus = other
		}
	}
	delete(c.waiting, surplus) // it counts until it is closed, but must not be chosen again
	return surplus
}

type connectionKey struct{}

// named is http.Server.ConnContext. It adds the connection to the context of its requests.
func named(ctx context.Context, conn net.Conn) context.Context {
	return context.WithValue(ctx, connectionKey{}, conn)
}

// limitBody sets the time limit for receiving the body of a request. It also holds for a request that is refused, since the server
// reads the rest of its body.
func (c *connections) limitBody(w http.ResponseWriter, r *http.Request) {
	if r.Body != nil && r.Body != http.NoBody {
		http.NewResponseController(w).SetReadDeadline(time.Now().Add(c.body)) // an error means that http.Server does not serve it, as in tests
	}
}

// accepted ends the time limit, and protects the connection until it is idle.
func (c *connections) accepted(w http.ResponseWriter, r *http.Request) {
	http.NewResponseController(w).SetReadDeadline(time.Time{})
	if conn, ok := r.Context().Value(connectionKey{}).(net.Conn); ok {
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.waiting, conn)
	}
}
