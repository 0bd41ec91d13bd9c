package wire

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// probeBytes is more than a jumbo frame holds.
const probeBytes = 9216

// probe consists of pings, which every release accepts, and which have no payload.
var probe = bytes.Repeat(appendFrame(nil, kindPing), probeBytes/frameHead)

// probePath checks that packets of the full size reach the other side. With a wrong MTU, handshakes and heartbeats
// would pass and entries would not, so a leader would keep its followers without replicating anything.
func (t *Transport) probePath(ctx context.Context, conn net.Conn) error {
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	began := time.Now()
	err := conn.SetDeadline(began.Add(t.cfg.dialTimeout))
	if err == nil {
		_, err = conn.Write(probe)
	}
	answer := make([]byte, frameHead)
	if err == nil {
		_, err = io.ReadFull(conn, answer)
	}
	switch {
	case err == nil:
	case time.Since(began) < min(t.silence(), t.cfg.dialTimeout)/2: // a path that drops packets ends nothing so soon
		return fmt.Errorf("the connection has ended right after the handshake: %w", err)
	default:
		return fmt.Errorf("the handshake has passed but large packets get no answer, which suggests a wrong MTU: %w", err)
	}
	if !bytes.Equal(answer, appendFrame(nil, kindPong)) {
		return fmt.Errorf("%w: the answer to a ping is no pong", ErrBadFrame)
	}
	return conn.SetDeadline(time.Time{})
}

// probeAgain sends the probe over the consensus connection to a node, after the one for calls has failed. If the path
// has begun to drop large packets, this connection fails too, and the node's groups elect leaders that callers reach.
func (t *Transport) probeAgain(to ident.NodeID) {
	l := t.existingLink(to, Consensus)
	if l == nil {
		return
	}
	l.out.mu.Lock()
	defer l.out.mu.Unlock()
	if l.conn != nil {
		l.out.probe = true
		l.out.wakeWriter()
	}
}
