package httpapi_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi/admintest"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// The frames of RFC 9113, section 6.
const (
	dataFrame, headersFrame, settingsFrame, pingFrame = 0, 1, 4, 6
	endStream, endHeaders                             = 1, 4
)

func frame(kind, flags byte, stream uint32, payload []byte) []byte {
	b := []byte{0, byte(len(payload) >> 8), byte(len(payload)), kind, flags}
	return append(binary.BigEndian.AppendUint32(b, stream), payload...)
}

// awaitFrame reads up to the next frame of a kind that has these flags.
func awaitFrame(conn net.Conn, kind, flags byte) error {
	for head := make([]byte, 9); ; {
		if _, err := io.ReadFull(conn, head); err != nil {
			return err
		}
		if _, err := io.CopyN(io.Discard, conn, int64(head[0])<<16|int64(head[1])<<8|int64(head[2])); err != nil || head[3] == kind && head[4]&flags == flags {
			return err
		}
	}
}

// askWithFields sends accepted requests on one connection, and takes their answers only if it reads. With 1,700 more
// fields, a head has about 220 KiB in memory. Go 1.27 rejects more than 500 fields by itself.
func askWithFields(t *testing.T, addr, token string, fields int, reads bool) (net.Conn, error) {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	settings, last, flags := []byte{0, 4, 0, 0, 0, 0}, byte(headersFrame), byte(endHeaders) // a window of 0 bytes
	if reads {
		settings, last, flags = nil, dataFrame, endStream
	}
	field := func(name, value string) []byte {
		return []byte("\x00" + string(rune(len(name))) + name + string(rune(len(value))) + value)
	}
	head := bytes.Join([][]byte{
		field(":method", "GET"), field(":scheme", "http"), field(":authority", addr), field(":path", "/v1/nodes"),
		field("authorization", "Bearer "+token), bytes.Repeat(field("x", ""), fields),
	}, nil)
	_, err = conn.Write(append([]byte("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"), frame(settingsFrame, 0, 0, settings)...))
	for stream := uint32(1); stream < 60 && err == nil; stream += 2 {
		if _, err = conn.Write(frame(headersFrame, endStream|endHeaders, stream, head)); err == nil {
			err = awaitFrame(conn, last, flags)
		}
	}
	return conn, err
}

func TestHeadsOfHTTP2CountUntilTheirAnswersAreTaken(t *testing.T) {
	integration.Only(t)
	token := strings.Repeat("t", 32)
	s, err := httpapi.NewServer(admintest.New(), httpapi.Options{Addr: "127.0.0.1:0", Token: token, Logger: quiet})
	if err == nil {
		err = s.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	defer s.Shutdown(t.Context())
	ping := func(conn net.Conn) error {
		_, err := conn.Write(frame(pingFrame, 0, 0, make([]byte, 8)))
		return errors.Join(err, awaitFrame(conn, pingFrame, 0))
	}
	for range 22 { // as many heads as below, which must be released
		conn, err := askWithFields(t, s.Addr(), token, 1700, true)
		if conn.Close(); err != nil {
			t.Fatal(err)
		}
	}
	var unread []net.Conn
	for range 22 { // 150 MiB
		conn, err := askWithFields(t, s.Addr(), token, 1700, false)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		unread = append(unread, conn)
	}
	if ping(unread[0]) == nil {
		t.Error("the oldest connection with unread answers is still open")
	}
	if err := ping(unread[len(unread)-1]); err != nil {
		t.Errorf("more connections were closed than the limit requires: %v", err)
	}
}
