package wire

import (
	"context"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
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

func TestOnlyAProbeThatGetsNoAnswerBlamesTheMTU(t *testing.T) {
	var b book
	one := open(t, &b, 1, newRecorder(), nil)
	synctest.Test(t, func(t *testing.T) {
		for _, closes := range []bool{false, true} {
			here, there := net.Pipe()
			defer there.Close()
			if closes {
				there.Close()
			}
			if err := one.probePath(t.Context(), here); err == nil || strings.Contains(err.Error(), "MTU") == closes {
				t.Errorf("the other side closes: %t, and the error is %v", closes, err)
			}
		}
	})
}

func TestAPathThatDropsLargePacketsIsNeverConnected(t *testing.T) {
	var b book
	var narrow atomic.Bool
	narrow.Store(true)
	one := open(t, &b, 1, newRecorder(), func(c *Config) {
		c.dialTimeout = 300 * time.Millisecond
		c.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
			return &narrowing{Conn: conn, narrow: &narrow}, err
		}
	})
	open(t, &b, 2, newRecorder(), nil)
	if err := one.Send(2, text("small")); err != nil {
		t.Fatal(err)
	}
	until(t, "the probe has failed", func() bool {
		link := one.Peers()[0].Consensus
		if link.Connected {
			t.Fatal("the link counts as connected")
		}
		return link.Err != nil && strings.Contains(link.Err.Error(), "MTU")
	})
}
