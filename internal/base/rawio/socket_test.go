package rawio

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"testing"
	"time"
)

func TestASocketIsLikeItsConnection(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	open := func(conn net.Conn, err error) net.Conn {
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		return Conn(conn)
	}
	from, to := open(net.Dial("tcp", listener.Addr().String())), open(listener.Accept())
	from.SetReadDeadline(time.Now().Add(time.Millisecond))
	if n, err := from.Read(make([]byte, 1)); n != 0 || !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("a read past its deadline returns %d, %v", n, err)
	}
	sent, written := make([]byte, 8<<20), make(chan error, 1) // more than the buffers hold
	rand.NewChaCha8([32]byte{}).Read(sent)
	go func() {
		_, err := from.Write(sent)
		written <- errors.Join(err, from.Close())
	}()
	got, err := io.ReadAll(to)
	if err := errors.Join(err, <-written); err != nil || !bytes.Equal(got, sent) {
		t.Errorf("%d of %d bytes have arrived: %v", len(got), len(sent), err)
	}
	if _, err := from.Write(sent); !errors.Is(err, net.ErrClosed) {
		t.Errorf("a write after Close returns %v", err)
	}
	if _, err := to.Write(sent); err == nil {
		t.Error("a long write to a closed peer succeeds")
	}
}
