package httpapi

import (
	"context"
	"io"
	"net"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

// scriptedConn has fixed input, and records its read deadline.
type scriptedConn struct {
	net.Conn
	input    io.Reader
	deadline time.Time
}

func (c *scriptedConn) Read(p []byte) (int, error) { return c.input.Read(p) }

func (c *scriptedConn) SetReadDeadline(t time.Time) error {
	c.deadline = t
	return nil
}

// closedStream is the writer of a stream that has already ended.
type closedStream struct{ *httptest.ResponseRecorder }

func (closedStream) CloseNotify() <-chan bool {
	ended := make(chan bool)
	close(ended)
	return ended
}

func TestOnlyAWholePrefaceBeginsHTTP2(t *testing.T) {
	for input, want := range map[string]bool{http2Preface: true, http2Preface[:18]: false, http2Preface[:18] + "XX\r\n\r\n": false} {
		below := &scriptedConn{input: strings.NewReader(input)}
		conn := &plainConn{Conn: below, meter: &meteredConn{heads: new(heads)}}
		if _, err := io.ReadAll(conn); err != nil {
			t.Fatal(err)
		}
		if below.deadline.IsZero() != want {
			t.Errorf("after %q, the read deadline is %v", input, below.deadline)
		}
		r := httptest.NewRequestWithContext(context.WithValue(t.Context(), connectionKey{}, conn), "PRI", "/", nil)
		r.ProtoMajor = 2
		if got := streamOf(meterStream(closedStream{httptest.NewRecorder()}, r)) != nil; got != want {
			t.Errorf("after %q, a goroutine waits for the end of a stream: %t", input, got)
		}
	}
}
