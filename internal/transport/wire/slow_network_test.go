package wire

import (
	"bytes"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// A peer that answers is alive, even if it needs much longer for a block than it may be silent.
func TestSlowPeerKeepsItsConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		one, peers := playPeer(t, newRecorder(), func(c *Config) {
			c.Listener.Close() // time would stand still while a goroutine waits for a real socket
			c.Listener, c.keepAlive = idleListener{c.Listener, make(chan struct{})}, 0
		})
		want := strings.Repeat("x", blockBytes)
		if err := one.Send(2, text(want)); err != nil {
			t.Fatal(err)
		}
		p := peerOf(t, peers)
		p.frames = newFrameReader(slowReader{p.conn, 50 * time.Millisecond}, 1<<30)
		kind, payload := p.next()
		for kind == kindPing {
			kind, payload = p.next()
		}
		if got, _, _ := nextMessage(payload); string(got) != want {
			t.Fatalf("got a message of %d bytes, want %d", len(got), len(want))
		}
	})
}

// idleListener accepts no connection.
type idleListener struct {
	net.Listener
	closed chan struct{}
}

func (l idleListener) Accept() (net.Conn, error) {
	<-l.closed
	return nil, net.ErrClosed
}

func (l idleListener) Close() error {
	close(l.closed)
	return nil
}

// slowReader reads 2 KiB after each pause, and sends a pong for them as a node would.
type slowReader struct {
	conn  net.Conn
	pause time.Duration
}

func (r slowReader) Read(b []byte) (int, error) {
	time.Sleep(r.pause)
	if _, err := r.conn.Write(appendFrame(nil, kindPong)); err != nil {
		return 0, err
	}
	return r.conn.Read(b[:min(len(b), 2<<10)])
}

// pruningHandler calls the messages that begin with "old" obsolete, once outdated is set.
type pruningHandler struct {
	*recorder
	outdated atomic.Bool
}

func (h *pruningHandler) Obsolete(msg []byte) bool {
	return h.outdated.Load() && bytes.HasPrefix(msg, []byte("old"))
}

func TestMessagesThatBecomeObsoleteInTheQueueAreDropped(t *testing.T) {
	h := &pruningHandler{recorder: newRecorder()}
	one, peers := playPeer(t, h, nil)
	send := func(name string, size int) string {
		msg := name + strings.Repeat(".", size-len(name))
		if err := one.Send(2, text(msg)); err != nil {
			t.Fatal(err)
		}
		return msg
	}
	want := []string{send("the writer waits until the peer reads this block", blockBytes)}
	for i := range 3 {
		send("old, alone in its frame", frameTarget)
		want = append(want, send(fmt.Sprint("old, but small ", i), pruneFrom-1))
		send("old, between others", pruneFrom)
		want = append(want, send(fmt.Sprint("new ", i), 2*frameTarget))
		send("old, at the end of a block", blockBytes)
		send("old, alone in its block", blockBytes)
	}
	want = append(want, send("last", 10))
	h.outdated.Store(true)

	p := peerOf(t, peers)
	var got []string
	for !slices.Contains(got, want[len(want)-1]) {
		_, payload := p.next()
		if len(payload) == 0 {
			t.Fatal("an empty frame was sent")
		}
		for len(payload) > 0 {
			msg, rest, ok := nextMessage(payload)
			if !ok {
				t.Fatal("a message is cut short")
			}
			got, payload = append(got, string(msg)), rest
		}
	}
	if !slices.Equal(got, want) {
		t.Fatalf("got %.30q, want %.30q", got, want)
	}
}
