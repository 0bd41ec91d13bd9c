package wire

import (
	"context"
	"io"
	"net"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// rawPeer is a node that a test controls step by step. Its handshake is done. Its connection is a
// pipe without a buffer.
type rawPeer struct {
	t      testing.TB
	conn   net.Conn
	frames *frameReader
	hello  hello
}

// playPeer opens node 1. Each time it dials, the channel returns a rawPeer that answers as node 2.
func playPeer(t testing.TB, h Handler, change func(*Config)) (*Transport, <-chan *rawPeer) {
	var b book
	peers := make(chan *rawPeer, 16)
	one := open(t, &b, 1, h, func(c *Config) {
		c.keepAlive = time.Minute
		c.Dial = func(ctx context.Context, _ string) (net.Conn, error) {
			near, far := net.Pipe()
			t.Cleanup(func() { far.Close() })
			go func() {
				hello, err := readHello(far)
				if err != nil {
					return // the dialer gave up
				}
				w := checkHello(hello, welcome{min: ProtocolMax, max: ProtocolMax, card: card{fleet: testFleet, node: 2, boot: 99}})
				if _, err := far.Write(w.append(nil)); err != nil {
					return
				}
				if _, err := readProof(far); err != nil {
					return
				}
				if _, err := far.Write((&proof{}).append(nil)); err != nil {
					return
				}
				if hello.class == Consensus && answerProbe(far) != nil {
					return
				}
				peers <- &rawPeer{t: t, conn: far, frames: newFrameReader(far, 1<<30), hello: hello}
			}()
			return near, nil
		}
		if change != nil {
			change(c)
		}
	})
	b.set(2, "pipe")
	return one, peers
}

func answerProbe(conn net.Conn) error {
	if _, err := io.ReadFull(conn, make([]byte, len(probe))); err != nil {
		return err
	}
	_, err := conn.Write(appendFrame(nil, kindPong))
	return err
}

// peerOf waits for the next connection.
func peerOf(t testing.TB, c <-chan *rawPeer) *rawPeer {
	t.Helper()
	select {
	case p := <-c:
		return p
	case <-time.After(patience):
		t.Fatal("nobody dials")
		return nil
	}
}

// next returns the next frame, including pings and pongs.
func (p *rawPeer) next() (kind byte, payload []byte) {
	p.t.Helper()
	for {
		if p.frames.next() {
			return p.frames.kind, p.frames.payload
		}
		if !p.frames.fill() {
			p.t.Fatal(p.frames.err)
		}
	}
}

// dialRaw connects to a transport as node 9, with h as the first message of the handshake.
func dialRaw(t testing.TB, tr *Transport, h hello) (net.Conn, welcome) {
	t.Helper()
	conn, err := net.Dial("tcp", tr.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(patience))
	if _, err := conn.Write(h.append(nil)); err != nil {
		t.Fatal(err)
	}
	w, err := readWelcome(conn)
	if err != nil {
		t.Fatal(err)
	}
	if w.refusal == 0 {
		if _, err := conn.Write((&proof{}).append(nil)); err != nil {
			t.Fatal(err)
		}
		if _, err := readProof(conn); err != nil {
			t.Fatal(err)
		}
	}
	return conn, w
}

func helloTo(wanted ident.NodeID, class Class) hello {
	return hello{min: ProtocolMax, max: ProtocolMax, class: class, wanted: wanted, card: card{fleet: testFleet, node: 9, boot: 5}}
}

// closed waits until the other side has closed a connection.
func closed(t testing.TB, conn net.Conn) {
	t.Helper()
	conn.SetReadDeadline(time.Now().Add(patience))
	var b [4096]byte
	for {
		if _, err := conn.Read(b[:]); err != nil {
			if e, ok := err.(net.Error); ok && e.Timeout() {
				t.Fatal("the connection was not closed")
			}
			return
		}
	}
}
