package httpapi_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi/admintest"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

const resetFrame, continuationFrame = 3, 9

// deafNode runs commands that go on after their callers have left.
type deafNode struct {
	*admintest.Node
	began, end chan struct{}
}

func (n deafNode) CallJSON(context.Context, httpapi.Operation, string) ([]byte, error) {
	n.began <- struct{}{}
	<-n.end
	return []byte("0"), nil
}

// A frameRig is a server, and callers that write frames of HTTP/2 by hand.
type frameRig struct {
	*testing.T
	node   deafNode
	addr   string
	client *tls.Config // nil without TLS
}

var frameToken = strings.Repeat("t", 32)

func newFrameRig(t *testing.T, secure bool) *frameRig {
	r := &frameRig{T: t, node: deafNode{admintest.New(), make(chan struct{}, 1000), make(chan struct{})}}
	o := httpapi.Options{Addr: "127.0.0.1:0", Token: frameToken, Logger: quiet}
	if secure {
		cert, pool := certificate()
		o.TLS, r.client = &tls.Config{Certificates: []tls.Certificate{cert}}, &tls.Config{RootCAs: pool, ServerName: "127.0.0.1", NextProtos: []string{"h2"}}
	}
	s, err := httpapi.NewServer(r.node, o)
	r.must(err)
	r.must(s.Start())
	t.Cleanup(func() {
		close(r.node.end)
		s.Shutdown(t.Context())
	})
	r.addr = s.Addr()
	return r
}

func (r *frameRig) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

// dial opens a connection that takes no bodies of answers.
func (r *frameRig) dial() net.Conn {
	conn, err := net.Dial("tcp", r.addr)
	r.must(err)
	if r.client != nil {
		conn = tls.Client(conn, r.client)
	}
	r.Cleanup(func() { conn.Close() })
	r.send(conn, []byte("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"), frame(settingsFrame, 0, 0, []byte{0, 4, 0, 0, 0, 0}))
	return conn
}

func (r *frameRig) send(conn net.Conn, frames ...[]byte) {
	r.Helper()
	_, err := conn.Write(bytes.Join(frames, nil))
	r.must(err)
}

// head returns that of a command, with so many more fields. Each of these is one byte on the wire, and counts as about 130 in memory.
func (r *frameRig) head(group string, fields int) (b []byte) {
	for _, f := range [][2]string{
		{":method", "POST"}, {":scheme", "https"}, {":authority", r.addr}, {":path", "/v1/groups/" + group + "/call/add"},
		{"authorization", "Bearer " + frameToken}, {"content-type", "application/json"},
	} {
		b = append(append(b, 0, byte(len(f[0]))), f[0]...)
		b = append(append(b, byte(len(f[1]))), f[1]...)
	}
	const age = 0x80 | 21 // RFC 7541, appendix A
	return append(b, bytes.Repeat([]byte{age}, fields)...)
}

// occupy sends a command, and returns when it runs.
func (r *frameRig) occupy(conn net.Conn, stream uint32, group string) {
	r.send(conn, frame(headersFrame, endHeaders, stream, r.head(group, 0)), frame(dataFrame, endStream, stream, []byte("1")))
	<-r.node.began
}

// occupyAll starts commands on a new connection, each for a group of its own, and returns the next free stream.
func (r *frameRig) occupyAll(conn net.Conn, prefix string, commands int) (next uint32) {
	for next = 1; next < 2*uint32(commands); next += 2 {
		r.occupy(conn, next, fmt.Sprint(prefix, next))
	}
	return next
}

// pingOver returns when the server has read all that was sent.
func pingOver(conn net.Conn) error {
	_, err := conn.Write(frame(pingFrame, 0, 0, make([]byte, 8)))
	return errors.Join(err, awaitFrame(conn, pingFrame, 0))
}

func TestHeadsOfHTTP2CountWhileNoHandlerHasThem(t *testing.T) {
	cancel := func(stream uint32) []byte { return frame(resetFrame, 0, stream, []byte{0, 0, 0, 8}) }
	for name, c := range map[string]struct {
		connections int // for about 150 MiB
		fill        func(r *frameRig, conn net.Conn, group string)
	}{
		"canceled behind running requests": {6, func(r *frameRig, conn net.Conn, group string) {
			next := r.occupyAll(conn, group, httpapi.MaxStreams)
			r.send(conn, cancel(1))
			for stream := next; stream < next+2*110; stream += 2 {
				r.send(conn, frame(headersFrame, endStream|endHeaders, stream, r.head(group, 1700)), cancel(stream))
			}
		}},
		"too long, and the refusal is not read": {18, func(r *frameRig, conn net.Conn, group string) {
			for stream := uint32(1); stream < 2*32; stream += 2 {
				r.send(conn, frame(headersFrame, endStream|endHeaders, stream, r.head(group, 2000)))
			}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			r := newFrameRig(t, true)
			var all []net.Conn
			for i := range c.connections {
				all = append(all, r.dial())
				c.fill(r, all[i], strings.Repeat("g", 1+i))
				r.must(pingOver(all[i]))
			}
			if pingOver(all[0]) == nil {
				t.Error("the oldest connection is still open")
			}
			if err := pingOver(all[len(all)/2]); err != nil {
				t.Errorf("more connections were closed than the limit requires: %v", err)
			}
		})
	}
}

func TestAnUnfinishedHeadOfHTTP2CountsBesideAnAcceptedRequest(t *testing.T) {
	integration.Only(t)
	r := newFrameRig(t, false)
	var all []net.Conn
	for i := range 600 { // 140 MiB
		all = append(all, r.dial())
		r.occupy(all[i], 1, strings.Repeat("g", 1+i%20))
		r.send(all[i], frame(headersFrame, endStream, 3, r.head("g", 1800)))
	}
	closed := 0
	for _, conn := range slices.Backward(all) { // the newest have made the server close others
		_, err := conn.Write(frame(continuationFrame, endHeaders, 3, nil))
		if err != nil || pingOver(conn) != nil {
			closed++
		}
	}
	if closed == 0 || closed > 150 {
		t.Errorf("%d connections were closed", closed)
	}
}

// A client may open any number of streams before it has learned the limit.
func TestRefusedStreamsOfHTTP2DoNotCount(t *testing.T) {
	r := newFrameRig(t, false)
	var all []net.Conn
	for i := range 8 { // the refused heads would have 170 MiB
		all = append(all, r.dial())
		next := r.occupyAll(all[i], strings.Repeat("g", 1+i), httpapi.MaxStreams)
		for stream := next; stream < next+2*100; stream += 2 {
			r.send(all[i], frame(headersFrame, endStream|endHeaders, stream, r.head("g", 1700)))
			r.must(awaitFrame(all[i], resetFrame, 0))
		}
	}
	r.must(pingOver(all[0]))
}

func TestStrangersDoNotPushOutAConnectionWithAcceptedRequests(t *testing.T) {
	r := newFrameRig(t, false)
	trailers, continued, head := r.dial(), r.dial(), r.head("g", 0)
	r.send(trailers, frame(headersFrame, endHeaders, 1, head), frame(dataFrame, 0, 1, []byte("1")),
		frame(headersFrame, endHeaders|endStream, 1, []byte{0, 1, 'x', 1, 'y'}))
	<-r.node.began
	r.send(continued, frame(headersFrame, 0, 1, head[:9]), frame(continuationFrame, endHeaders, 1, head[9:]),
		frame(dataFrame, endStream, 1, []byte("1")))
	<-r.node.began
	unread, err := askWithFields(t, r.addr, frameToken, 0, false) // its handlers have returned
	r.must(err)
	var strangers []net.Conn
	for i := range 18 { // about 150 MiB of headers that are too long to be served
		strangers = append(strangers, r.dial())
		for stream := uint32(1); stream < 2*32; stream += 2 {
			r.send(strangers[i], frame(headersFrame, endStream|endHeaders, stream, r.head("g", 2000)))
		}
		r.must(pingOver(strangers[i]))
	}
	if pingOver(strangers[0]) == nil {
		t.Error("the oldest stranger is still connected")
	}
	r.must(errors.Join(pingOver(trailers), pingOver(continued), pingOver(unread)))
}

func TestOneConnectionOfHTTP2CarriesARequestBeside250ThatWait(t *testing.T) {
	r := newFrameRig(t, true)
	conn := r.dial()
	for stream := uint32(1); stream <= 2*250+1; stream += 2 {
		r.send(conn, frame(headersFrame, endHeaders, stream, r.head(fmt.Sprint("g", stream), 0)),
			frame(dataFrame, endStream, stream, []byte("1")))
	}
	refused := make(chan error, 1)
	go func() { refused <- awaitFrame(conn, resetFrame, 0) }() // it ends when the test closes the connection
	for running := range 251 {
		select {
		case <-r.node.began:
		case err := <-refused:
			t.Fatalf("a stream was refused while %d were running: %v", running, err)
		}
	}
}

func TestStreamsOfHTTP2ThatWaitForTheirBodiesUseTheirGroupsShare(t *testing.T) {
	integration.Only(t)
	r := newFrameRig(t, false)
	slow := r.dial()
	r.send(slow, frame(headersFrame, endHeaders, 1, r.head("slow", 0)))
	var last net.Conn
	for i := range 20 { // about 225 MiB, in heads that are too short to count by themselves
		last = r.dial()
		for stream := uint32(1); stream < 2*250; stream += 2 {
			r.send(last, frame(headersFrame, endHeaders, stream, r.head("g", 100)))
		}
		r.occupy(last, 2*250+1, fmt.Sprint("g", i))
	}
	r.must(awaitFrame(last, headersFrame, 0)) // only a rejection can come before the body
	r.must(pingOver(slow))
	r.send(slow, frame(dataFrame, endStream, 1, []byte("1")))
	<-r.node.began
}
