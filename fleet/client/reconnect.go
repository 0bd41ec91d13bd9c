package client

import (
	"context"
	"errors"
	"time"
)

// An address may be a DNS name or a load balancer, behind which nodes come and go. A connection would stay with its
// node for as long as that process runs, even if the node has left the fleet or never joins it.

// recheckEvery is about how often the client looks for another node behind an address whose node is not ready.
const recheckEvery = 2 * time.Second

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
