package client

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"time"
)

// An address may be a DNS name or a load balancer, behind which nodes come and go. A connection would stay with its
// node for as long as that process runs, even if the node has left the fleet or never joins it.

const (
	// recheckEvery is about how often the client looks for another node behind an address whose node is not ready.
	recheckEvery = 2 * time.Second
	// dialStagger is how long the client waits for one IP address of a name before it also tries the next (RFC 8305,
	// section 5).
	dialStagger = 250 * time.Millisecond
)

var errReplaced = errors.New("the node is not ready, and its address now leads to another one")

// useAddress connects to an address, and moves to a ready node behind it when needed. It returns why the last stream
// has ended.
func (c *Client) useAddress(n *node) error {
	s := c.openStream(n)
	select {
	case <-s.greeted:
		n.stream.Store(s)
		c.changed.raise()
	case <-s.ctx.Done():
	}
	for sleep(s.ctx, recheckEvery) == nil {
		if beat := s.beat.Load(); beat.Ready && !c.isForeign(beat) {
			continue
		}
		if next := c.findReplacement(s); next != nil {
			old := s
			s = next
			n.stream.Store(s)
			c.changed.raise()
			c.tasks.Go(func() {
				_ = sleep(old.ctx, 2*attemptTimeout) // calls in flight can finish; those that take longer are retried
				old.end(errReplaced)
			})
		}
	}
	return context.Cause(s.ctx)
}

// findReplacement opens a second stream to the address of s. It returns that stream if it leads to another node of the
// fleet that is ready, and otherwise nil.
func (c *Client) findReplacement(s *stream) *stream {
	next := c.openStream(s.node)
	select {
	case <-next.greeted:
		old, found := s.beat.Load(), next.beat.Load()
		sameFleet := old.Fleet == 0 || old.Fleet == found.Fleet || c.isForeign(old)
		if found.Ready && found.Node != old.Node && sameFleet && !c.isForeign(found) {
			return next
		}
	case <-next.ctx.Done():
	case <-s.ctx.Done():
	}
	next.end(errNotReady)
	return nil
}

// dialTCP is the default of Config.Dial. A net.Dialer would always begin with the same IP address of a name, and wait
// for seconds if that machine is gone.
func dialTCP(ctx context.Context, network, address string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	ips := []string{host}
	if host != "" {
		if ips, err = net.DefaultResolver.LookupHost(ctx, host); err != nil {
			return nil, &net.OpError{Op: "dial", Net: network, Err: err}
		}
	}
	return dialAny(ctx, ips, func(ctx context.Context, ip string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, net.JoinHostPort(ip, port))
	})
}

// dialAny tries one or more IP addresses in random order, and returns the first connection, or else the first error.
func dialAny(
	ctx context.Context, ips []string, dial func(context.Context, string) (net.Conn, error),
) (conn net.Conn, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		conn net.Conn
		err  error
	}
	results, order := make(chan result), rand.Perm(len(ips))
	for running := 0; running > 0 || len(order) > 0; {
		if len(order) > 0 {
			ip := ips[order[0]]
			order, running = order[1:], running+1
			go func() {
				conn, err := dial(ctx, ip)
				results <- result{conn, err}
			}()
		}
		select {
		case <-time.After(dialStagger):
		case r := <-results:
			running--
			switch {
			case r.err != nil:
				err = cmp.Or(err, r.err)
			case conn != nil:
				r.conn.Close()
			default:
				conn, order = r.conn, nil
				cancel()
			}
		}
	}
	if conn == nil {
		return nil, err
	}
	return conn, nil
}
