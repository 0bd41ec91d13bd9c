package client

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// node is one of the client's addresses, given or learned.
type node struct {
	learned ident.NodeID // the node that has announced the address; 0 for one of Config.Addresses
	url     string
	stream  atomic.Pointer[stream] // nil while there is none
	failed  atomic.Pointer[error]  // why the last one has ended or did not begin
}

// keepConnected opens one stream after another, until the client is closed.
func (c *Client) keepConnected(n *node) {
	for failures := 0; ; failures++ {
		began := time.Now()
		err := c.useAddress(n)
		n.failed.Store(&err)
		n.stream.Store(nil)
		c.changed.raise()
		if time.Since(began) > connectTimeout {
			failures = 0
		}
		if sleep(c.life, min(25*time.Millisecond<<min(failures, 6), time.Second)) != nil {
			return
		}
	}
}

// choose returns the best stream for an attempt. It prefers any other node to the one of the last attempt, then nodes that are ready, then those
// in a zone unless that is empty, and then the leader. If there is no stream, it returns nil, and an error if waiting cannot help.
func (c *Client) choose(zone string, leader ident.NodeID, last *node) (best *stream, err error) {
	if c.life.Err() != nil {
		return nil, ErrClosed
	}
	var member *stream // of a fleet
	nodes := *c.usable.Load()
	highest, first := -1, int(c.turn.Add(1)%uint32(len(nodes)))
	for i := range nodes {
		s := nodes[(first+i)%len(nodes)].stream.Load()
		if s == nil {
			continue
		}
		beat, rank := s.beat.Load(), 0
		foreign := c.isForeign(beat)
		if beat.Fleet != 0 && (!foreign || s.node.failed.Load() == nil) { // else the address has changed hands
			if member != nil && member.beat.Load().Fleet != beat.Fleet {
				return nil, fmt.Errorf("%s and %s belong to different fleets: correct Config.Addresses: %w", member.node.url, s.node.url, group.ErrInvalidArgument)
			}
			member = s
		}
		if foreign {
			continue
		}
		if s.node != last {
			rank += 8
		}
		if beat.Ready {
			rank += 4
		}
		if zone != "" && beat.Zone == zone {
			rank += 2
		}
		if beat.Node == leader {
			rank++
		}
		if rank > highest {
			best, highest = s, rank
		}
	}
	if best != nil {
		return best, nil
	}
	for _, n := range nodes {
		if failed := n.failed.Load(); failed == nil || !isRefusal(*failed) {
			return nil, nil
		}
	}
	return nil, c.refused(nodes)
}

// refused returns the error for when each address has refused the client.
func (c *Client) refused(nodes []*node) error {
	for _, n := range nodes {
		if !errors.Is(*n.failed.Load(), ErrForbidden) {
			return c.unreachable()
		}
	}
	return forbiddenError{fmt.Errorf("all nodes refuse the client; %s: %w", c.nodes[0].url, *c.nodes[0].failed.Load())}
}

// forbiddenError also matches ErrUnreachable, since the client has no connection.
type forbiddenError struct{ error }

func (e forbiddenError) Unwrap() []error { return []error{e.error, ErrUnreachable} }

// isRefusal reports whether a stream has failed because of the client's configuration.
func isRefusal(err error) bool {
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	return untrusted || errors.Is(err, ErrForbidden) || errors.Is(err, errNoStreams)
}

// awaitStream is like choose, but waits for a stream.
func (c *Client) awaitStream(ctx context.Context, zone string, leader ident.NodeID, last *node) (*stream, error) {
	for {
		changed := c.changed.next()
		if s, err := c.choose(zone, leader, last); s != nil || err != nil {
			return s, err
		}
		select {
		case <-changed:
		case <-c.life.Done():
		case <-ctx.Done():
			return nil, fmt.Errorf("%w; %w", ctx.Err(), c.unreachable())
		}
	}
}

// unreachable returns ErrUnreachable with the reason for each address.
func (c *Client) unreachable() error {
	err := ErrUnreachable
	var silent []string
	for _, n := range *c.usable.Load() {
		if s := n.stream.Load(); s != nil && c.isForeign(s.beat.Load()) {
			err = fmt.Errorf("%w; %s: %w", err, n.url, errOtherFleet)
		} else if failed := n.failed.Load(); failed != nil {
			err = fmt.Errorf("%w; %s: %w", err, n.url, *failed)
		} else {
			silent = append(silent, n.url)
		}
	}
	if len(silent) > 0 {
		err = fmt.Errorf("%w; no answer yet from %s", err, strings.Join(silent, ", "))
	}
	return err
}

// sleep waits for between half of d and all of it, so that clients do not act in step.
func sleep(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d/2 + rand.N(d/2))
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// signal wakes all goroutines that wait for a change. The zero value is ready for use.
type signal struct{ waiting atomic.Pointer[chan struct{}] }

// next returns a channel that the next raise closes.
func (s *signal) next() <-chan struct{} {
	for {
		if c := s.waiting.Load(); c != nil {
			return *c
		}
		s.waiting.CompareAndSwap(nil, new(make(chan struct{})))
	}
}

func (s *signal) raise() {
	if c := s.waiting.Swap(nil); c != nil {
		close(*c)
	}
}
