package wire

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// A pipedNode is a transport with the default times, whose connections are pipes. It counts those that it dials.
type pipedNode struct {
	*Transport
	handler       *recorder
	accepts       chan net.Conn
	dials, writes atomic.Int64 // the writes of both ends
	cut           atomic.Bool  // its connections drop everything silently, and its dials fail
}

type pipeListener struct {
	idleListener
	accepts <-chan net.Conn
}

func (l pipeListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.accepts:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

type countedConn struct {
	net.Conn
	dialer *pipedNode
}

func (c countedConn) Write(b []byte) (int, error) {
	c.dialer.writes.Add(1)
	if c.dialer.cut.Load() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func withPipes(t *testing.T, test func(t *testing.T, one, two *pipedNode)) {
	synctest.Test(t, func(t *testing.T) {
		var b book
		var nodes [2]pipedNode
		for i := range nodes {
			n, other := &nodes[i], &nodes[1-i]
			n.handler, n.accepts = newRecorder(), make(chan net.Conn, 16)
			n.handler.beats = make(chan string, 1<<14)
			n.Transport = open(t, &b, ident.NodeID(i+1), n.handler, func(c *Config) {
				c.Listener.Close() // time would stand still while a goroutine waits for a real socket
				c.Listener = pipeListener{idleListener{c.Listener, make(chan struct{})}, n.accepts}
				c.keepAlive, c.Delay = 0, time.Millisecond
				c.Dial = func(context.Context, string) (net.Conn, error) {
					if n.cut.Load() {
						return nil, errors.New("no route")
					}
					near, far := net.Pipe()
					n.dials.Add(1)
					other.accepts <- countedConn{far, n}
					return countedConn{near, n}, nil
				}
			})
			n.SendHeartbeat(9, nil) // to a third node
		}
		test(t, &nodes[0], &nodes[1])
	})
}

// exchange sends heartbeats in both directions, and returns how many each node has sent.
func exchange(one, two *pipedNode, d time.Duration) (beats int64) {
	for end := time.Now().Add(d); time.Now().Before(end); beats++ {
		one.SendHeartbeat(2, []byte("beat"))
		time.Sleep(70 * time.Millisecond)
		two.SendHeartbeat(1, []byte("beat"))
		time.Sleep(130 * time.Millisecond)
	}
	return beats
}

func (n *pipedNode) mustCall(t *testing.T, dials int64) {
	t.Helper()
	if answer, err := n.Call(t.Context(), 2, []byte("a")); err != nil || string(answer) != "re:a" {
		t.Fatalf("the call returns %q, %v", answer, err)
	}
	if got := n.dials.Load(); dials != 0 && got != dials {
		t.Fatalf("the node has dialed %d times, want %d", got, dials)
	}
}

func TestHeartbeatsReplacePingsAndPongs(t *testing.T) {
	withPipes(t, func(t *testing.T, one, two *pipedNode) {
		exchange(one, two, time.Second)
		one.writes.Store(0)
		if beats := exchange(one, two, time.Minute); one.writes.Load() != beats {
			t.Errorf("%d heartbeats have taken %d writes", beats, one.writes.Load())
		}
	})
}

func TestCallsReplacePingsAndPongs(t *testing.T) {
	withPipes(t, func(t *testing.T, one, _ *pipedNode) {
		const calls = 300
		one.mustCall(t, 1)
		one.writes.Store(0)
		for range calls {
			time.Sleep(200 * time.Millisecond)
			one.mustCall(t, 1)
		}
		if writes := one.writes.Load(); writes != 2*calls {
			t.Errorf("%d calls have taken %d writes", calls, writes)
		}
	})
}

func TestAConnectionOutlivesTheOneWithItsReceipts(t *testing.T) {
	withPipes(t, func(t *testing.T, one, two *pipedNode) {
		exchange(one, two, time.Second)
		two.cut.Store(true)
		exchange(one, two, 10*time.Second)
		if one.dials.Load() != 1 || !one.Peers()[0].Consensus.Connected || two.Peers()[0].Consensus.Connected {
			t.Errorf("after %d dials, the links are %+v and %+v", one.dials.Load(), one.Peers(), two.Peers())
		}
	})
}

func TestAnUnusedConnectionRestsAndIsClosed(t *testing.T) {
	withPipes(t, func(t *testing.T, one, _ *pipedNode) {
		one.mustCall(t, 1)
		time.Sleep(2 * time.Second)
		one.writes.Store(0)
		time.Sleep(50 * time.Second)
		if n := one.writes.Load(); n != 2 {
			t.Errorf("a rest has taken %d writes, want one renewal and its answer", n)
		}
		one.mustCall(t, 1)
		time.Sleep(5 * time.Minute)
		if s := one.Peers()[0].Calls; s.Connected || s.Err != nil {
			t.Errorf("an unused link is %+v", s)
		}
		one.mustCall(t, 2)
	})
}

func TestNoCallFailsBecauseItsConnectionWasIdle(t *testing.T) {
	withPipes(t, func(t *testing.T, one, two *pipedNode) {
		for _, ticks := range []time.Duration{restAfter, renewRestEvery, closeAfter} {
			for offset := -2 * time.Millisecond; offset <= 2*time.Millisecond; offset += time.Millisecond {
				for range 5 { // a call at the very moment of a tick can come before or after it
					time.Sleep(one.untilTick() + (ticks-1)*one.cfg.keepAlive + offset)
					one.mustCall(t, 0)
				}
			}
		}
		two.handler.onRequest = func(_ ident.NodeID, _ []byte, reply func([]byte)) {
			time.AfterFunc(5*time.Minute, func() { reply([]byte("re:a")) })
		}
		one.mustCall(t, one.dials.Load())
	})
}

func TestARestDoesNotHideADeadNode(t *testing.T) {
	withPipes(t, func(t *testing.T, one, _ *pipedNode) {
		one.mustCall(t, 1)
		time.Sleep(10 * time.Second)
		one.cut.Store(true)
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		_, err := one.Call(ctx, 2, nil)
		wantErr(t, err, ErrLost)
		time.Sleep(one.silence())
		_, err = one.Call(t.Context(), 2, nil)
		wantErr(t, err, ErrNotSent)
	})
}

func TestHeartbeatsKeepAndWatchTheConnectionForCalls(t *testing.T) {
	withPipes(t, func(t *testing.T, one, two *pipedNode) {
		one.mustCall(t, 1)
		exchange(one, two, 5*time.Minute)
		one.mustCall(t, 2)
		exchange(one, two, 10*time.Second)
		one.cut.Store(true)
		exchange(one, two, one.silence()+one.cfg.keepAlive)
		_, err := one.Call(t.Context(), 2, nil)
		wantErr(t, err, ErrNotSent)
	})
}
