package wire

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"time"
)

// probeBytes is more than a jumbo frame holds.
const probeBytes = 9216

// probe consists of pings, which every release accepts, and which have no payload.
var probe = bytes.Repeat(appendFrame(nil, kindPing), probeBytes/frameHead)

// probePath checks that packets of the full size reach the other side. With a wrong MTU, handshakes and heartbeats
// would pass and entries would not, so a leader would keep its followers without replicating anything.
func (t *Transport) probePath(ctx context.Context, conn net.Conn) error {
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	err := conn.SetDeadline(time.Now().Add(t.cfg.dialTimeout))
	if err == nil {
		_, err = conn.Write(probe)
	}
	answer := make([]byte, frameHead)
	if err == nil {
		_, err = io.ReadFull(conn, answer)
	}
	if err != nil {
		return fmt.Errorf("the handshake has passed but large packets get no answer, which suggests a wrong MTU: %w", err)
	}
	if !bytes.Equal(answer, appendFrame(nil, kindPong)) {
		return fmt.Errorf("%w: the answer to a ping is no pong", ErrBadFrame)
	}
	return conn.SetDeadline(time.Time{})
}
