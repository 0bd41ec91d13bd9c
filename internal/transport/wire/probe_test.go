package wire

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"
)

// narrowing is a connection whose path drops large packets once narrow is set. As in TCP, nothing overtakes those.
type narrowing struct {
	net.Conn
	narrow *atomic.Bool
	stuck  bool
}

func (c *narrowing) Write(b []byte) (int, error) {
	const mtu = 1400
	if c.stuck = c.stuck || c.narrow.Load() && len(b) > mtu; c.stuck {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func TestHazard499_AStalledCallEndsTheConsensusConnectionOfItsPath(t *testing.T) {
	var b book
	var narrow atomic.Bool
	events, other := newRecorder(), newRecorder()
	quickly := func(c *Config) { c.keepAlive = 100 * time.Millisecond }
	one := open(t, &b, 1, events, func(c *Config) {
		quickly(c)
		c.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
			return &narrowing{Conn: conn, narrow: &narrow}, err
		}
	})
	open(t, &b, 2, other, quickly)
	if err := one.Send(2, text("small")); err != nil {
		t.Fatal(err)
	}
	await(t, other.messages, "small")
	<-events.links // connected

	narrow.Store(true)
	_, err := one.Call(soon(t), 2, make([]byte, 5000))
	wantErr(t, err, ErrLost)
	await(t, events.links, "-2")
}
