//go:build !race

package rawio

import (
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"unsafe"
)

// A socket reads and writes a TCP connection without telling Go's scheduler of its system calls. They never block.
type socket struct {
	*net.TCPConn
	raw     syscall.RawConn
	in, out transfer
}

// maxRawBytes is the most that one such call copies, since nothing can interrupt it.
const maxRawBytes = 256 << 10

// A transfer is one direction of a socket.
type transfer struct {
	mu    sync.Mutex
	call  uintptr
	b     []byte
	n     uintptr
	errno syscall.Errno
	try   func(fd uintptr) bool // attempt, bound once
}

func (t *transfer) attempt(fd uintptr) (done bool) {
	for t.errno = syscall.EINTR; t.errno == syscall.EINTR; {
		t.n, _, t.errno = syscall.RawSyscall(t.call, fd, uintptr(unsafe.Pointer(&t.b[0])), uintptr(len(t.b)))
	}
	return t.errno != syscall.EAGAIN
}

// Conn returns a socket for a TCP connection, and any other connection as it is.
func Conn(conn net.Conn) net.Conn {
	tcp, isTCP := conn.(*net.TCPConn)
	if !isTCP {
		return conn
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return conn
	}
	s := &socket{TCPConn: tcp, raw: raw, in: transfer{call: syscall.SYS_READ}, out: transfer{call: syscall.SYS_WRITE}}
	s.in.try, s.out.try = s.in.attempt, s.out.attempt
	return s
}

func (s *socket) run(op string, t *transfer, await func(func(uintptr) bool) error, b []byte) (int, error) {
	t.b = b[:min(len(b), maxRawBytes)]
	err := await(t.try)
	t.b = nil
	if err == nil && t.errno != 0 {
		cause := os.NewSyscallError(op, t.errno)
		err = &net.OpError{Op: op, Net: "tcp", Source: s.LocalAddr(), Addr: s.RemoteAddr(), Err: cause}
	}
	if err != nil {
		return 0, err
	}
	return int(t.n), nil
}

func (s *socket) Read(b []byte) (int, error) {
	if len(b) == 0 {
		return 0, nil
	}
	s.in.mu.Lock()
	defer s.in.mu.Unlock()
	n, err := s.run("read", &s.in, s.raw.Read, b)
	if n == 0 && err == nil {
		return 0, io.EOF
	}
	return n, err
}

func (s *socket) Write(b []byte) (written int, err error) {
	s.out.mu.Lock()
	defer s.out.mu.Unlock()
	for written < len(b) && err == nil {
		var n int
		n, err = s.run("write", &s.out, s.raw.Write, b[written:])
		written += n
	}
	return written, err
}
