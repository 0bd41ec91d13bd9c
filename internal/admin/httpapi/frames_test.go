package httpapi_test

import (
	"encoding/binary"
	"io"
	"net"
	"slices"
	"testing"

	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi/admintest"
)

// A connection keeps a buffer for its largest frame, before any token is checked.
func TestFramesOfHTTP2AreSmall(t *testing.T) {
	s, err := httpapi.NewServer(admintest.New(), httpapi.Options{Addr: "127.0.0.1:0", Logger: quiet})
	if err == nil {
		err = s.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	defer s.Shutdown(t.Context())
	conn, err := net.Dial("tcp", s.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	read := func(size int) []byte {
		b := make([]byte, size)
		if _, err := io.ReadFull(conn, b); err != nil {
			t.Fatal(err)
		}
		return b
	}
	const maxFrameSize = 5 // RFC 9113, section 6.5
	io.WriteString(conn, "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
	head := read(9)
	if head[3] != settingsFrame {
		t.Fatalf("the first frame begins with %q", head)
	}
	for setting := range slices.Chunk(read(int(head[2])), 6) {
		if size := binary.BigEndian.Uint32(setting[2:]); setting[1] == maxFrameSize && size > 16<<10 {
			t.Errorf("the node takes frames of %d bytes", size)
		}
	}
}
