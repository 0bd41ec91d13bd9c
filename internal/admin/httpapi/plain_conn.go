package httpapi

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"
)

// http2Preface begins a connection of HTTP/2 (RFC 9113, section 3.4).
const http2Preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"

// A plainConn is a connection above TLS, if there is any. http.Server would keep the plaintext of a tls.Conn to itself, so it gets this instead. It then
// recognizes HTTP/2 by its preface, and knows nothing of TLS.
type plainConn struct {
	net.Conn
	meter *meteredConn
	log   *slog.Logger

	// Only Read changes these.
	greeted bool
	tls     *tls.ConnectionState
	preface int // how many bytes of http2Preface have come, or -1 if others have
	frames  atomic.Pointer[headFrames]
}

func (c *plainConn) Read(p []byte) (int, error) {
	if !c.greeted {
		c.greeted = true
		if err := c.handshake(); err != nil {
			return 0, err
		}
		// Some releases of Go 1.26 wait for the preface without a deadline, and others keep the deadline after it.
		_ = c.SetReadDeadline(time.Now().Add(headTimeout)) // it fails only if the read does too
	}
	n, err := c.Conn.Read(p)
	rest := c.skipPreface(p[:n])
	if frames := c.frames.Load(); frames != nil {
		if err := frames.read(rest); err != nil {
			return 0, err
		}
	}
	return n, err
}

// skipPreface returns what follows the preface in some bytes that were read. It sets c.frames once the preface is complete.
func (c *plainConn) skipPreface(b []byte) []byte {
	if c.preface < 0 || c.preface == len(http2Preface) {
		return b
	}
	n := min(len(b), len(http2Preface)-c.preface)
	if !strings.HasPrefix(http2Preface[c.preface:], string(b[:n])) {
		c.preface = -1
	} else if c.preface += n; c.preface == len(http2Preface) {
		c.frames.Store(newHeadFrames(c.meter))
		_ = c.SetReadDeadline(time.Time{}) // see Read
	}
	return b[n:]
}

func (c *plainConn) Write(p []byte) (int, error) {
	if frames := c.frames.Load(); frames != nil {
		frames.write(p)
	}
	return c.Conn.Write(p)
}

// handshake completes the TLS handshake, if there is one. Only the tls.Config restricts versions and ciphers, also for HTTP/2.
func (c *plainConn) handshake() error {
	secure, ok := c.Conn.(*tls.Conn)
	if !ok {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), headTimeout)
	defer cancel()
	err := secure.HandshakeContext(ctx)
	if err == nil {
		c.tls = new(secure.ConnectionState())
		return nil
	}
	if wrong, ok := errors.AsType[tls.RecordHeaderError](err); ok && wrong.Conn != nil { // it has not begun with a TLS record
		_, _ = io.WriteString(wrong.Conn, "HTTP/1.0 400 Bad Request\r\n\r\nClient sent an HTTP request to an HTTPS server.\n") // it is closed anyway
	}
	c.log.Debug("a TLS handshake of the admin API failed", "from", c.RemoteAddr().String(), "error", err)
	return io.EOF // so that the server does not try to answer
}

// CloseWrite lets http.Server deliver a refusal before it closes the connection.
func (c *plainConn) CloseWrite() error {
	conn := c.Conn
	if !c.meter.tls {
		conn = c.meter.Conn
	}
	if half, ok := conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}

// restoreTLS sets r.TLS for a request that has come over a plainConn.
func restoreTLS(r *http.Request) {
	if c, ok := r.Context().Value(connectionKey{}).(*plainConn); ok {
		r.TLS = c.tls
	}
}

// isHTTP2 reports whether a request is a stream on a plainConn. ProtoMajor does not tell: it is also 2 if HTTP/1 serves a malformed preface.
func isHTTP2(r *http.Request) bool {
	c, ok := r.Context().Value(connectionKey{}).(*plainConn)
	return ok && c.frames.Load() != nil
}
