package client

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/transport/callstream"
)

// With Config.Direct, a client outlives its addresses, which may then be given to other machines. So it stays with the
// first fleet that it meets, and sends its token to a learned address only if the expected node answers there. It never
// moves on to another fleet, because it cannot tell a fleet that is lost from one that is out of reach.

var (
	errOtherFleet = errors.New("the node is not in the fleet that the client first connected to: " +
		"create a new client if that fleet was replaced")
	errNameUnchecked = errors.New("the node is too old to check Config.FleetName: upgrade it, or leave that field empty")
	errOtherNode     = errors.New("the address does not lead to the node that has announced it")
)

// fleetID returns the fleet that the client stays with, or 0 if any fleet will do.
func (c *Client) fleetID() ident.FleetID { return ident.FleetID(c.fleet.Load()) }

// meet notes the fleet of a beat, if it is the first.
func (c *Client) meet(b *callstream.Beat) {
	if c.direct {
		c.fleet.CompareAndSwap(0, uint64(b.Fleet))
	}
}

// isForeign reports whether a beat is from a node that must get no calls.
func (c *Client) isForeign(b *callstream.Beat) bool {
	own := c.fleetID()
	return own != 0 && b != nil && b.Fleet != own
}

// transportFor returns what sends the request of a stream. For a learned node that is a single connection, on which
// the node has proved its identity. The connection is closed when the stream ends.
func (c *Client) transportFor(s *stream, r *http.Request) (http.RoundTripper, error) {
	if s.node.learned == 0 {
		return c.http, nil
	}
	conn, err := c.http.NewClientConn(s.ctx, r.URL.Scheme, r.URL.Host)
	if err != nil {
		return nil, err
	}
	c.tasks.Go(func() {
		<-s.ctx.Done()
		conn.Close()
	})
	return conn, c.challenge(s.ctx, conn, s.node)
}

// challenge returns an error unless a connection leads to a learned node. It sends no secret.
func (c *Client) challenge(ctx context.Context, conn http.RoundTripper, n *node) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, n.url+callstream.ProofPath, nil)
	if err != nil {
		return err
	}
	challenge := rand.Text()
	r.Header.Set(callstream.ChallengeHeader, challenge)
	response, err := conn.RoundTrip(r)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.Header.Get(callstream.ProofHeader) != callstream.Proof(c.fleetID(), n.learned, challenge) {
		return errOtherNode
	}
	_, err = io.Copy(io.Discard, io.LimitReader(response.Body, 8<<10)) // frees the connection for the stream
	if err != nil {
		return fmt.Errorf("read the node's proof: %w", err)
	}
	return nil
}
