package httpapi

import (
	"container/list"
	"crypto/tls"
	"log/slog"
	"net"
	"net/http"
	"sync"

	"github.com/raftfleet/raftfleet/internal/base/loglimit"
	"github.com/raftfleet/raftfleet/internal/base/rawio"
)

const (
	maxHeadBytes = 64 << 10
	// maxHeadMemory is what the heads of all requests may hold that are still arriving, or were refused.
	maxHeadMemory = 128 << 20
	// headFactor is the most memory that a byte of a head takes when it is parsed: a field of five bytes is an entry of a map.
	headFactor = 24
	// fieldBytes is about the memory of a parsed field without its name and value.
	fieldBytes = 128
	// unseenHeadMemory is what the next head can take without being counted. HTTP/1 reads 4 KiB ahead.
	unseenHeadMemory = 128 << 10
)

// heads limits the memory of the heads that no stay counts. Their tokens are unknown or wrong, so there are no shares. At the limit it closes the
// connection that has held its memory longest: a good request does so only for a moment. A connection is safe while stays count all requests on it.
//
// An HTTP/2 connection can hold some memory for all its life, such as the buffers of its decoders. Once it has carried an accepted request, that memory
// counts in a pool of its own. Connections are closed only from the larger pool, so a pool with at most half of the limit loses none.
type heads struct {
	log *loglimit.Log

	mu               sync.Mutex
	accepted, others headPool
}

type headPool struct {
	used    int64
	holders list.List // of *headHolder, the oldest first
}

func (h *heads) used() int64 { return h.accepted.used + h.others.used }

func (h *heads) pool(accepted bool) *headPool {
	if accepted {
		return &h.accepted
	}
	return &h.others
}

type meteredListener struct {
	net.Listener
	heads *heads
	tls   *tls.Config // nil without TLS
	log   *slog.Logger
}

func (l meteredListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := &meteredConn{Conn: rawio.Conn(conn), heads: l.heads, tls: l.tls != nil}
	c.conn, c.unserved.conn = c, c
	plain := &plainConn{Conn: c, meter: c, log: l.log}
	if l.tls != nil {
		plain.Conn = tls.Server(c, l.tls)
	}
	return plain, nil
}

type headPhase uint8

const (
	headArriving headPhase = iota // all that is read counts
	headParsed                    // its size is known, and what is read is a body
	headAdmitted                  // a stay counts it
	headClosed
)

// A meteredConn is a connection below TLS.
type meteredConn struct {
	net.Conn
	heads *heads
	tls   bool
	hello sync.Once

	// These are guarded by heads.mu.
	phase headPhase
	headHolder
	unserved unservedHeads
}

// A headHolder is memory that closing a connection frees. It is guarded by heads.mu.
type headHolder struct {
	conn     *meteredConn
	held     int64
	place    *list.Element
	accepted bool // which pool it counts in
}

// meterOf returns nil for a connection of the program's own server.
func meterOf(conn any) *meteredConn {
	if c, ok := conn.(*plainConn); ok {
		return c.meter
	}
	return nil
}

func meterFor(r *http.Request) *meteredConn { return meterOf(r.Context().Value(connectionKey{})) }

func (c *meteredConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.update(func() {
			if c.phase == headArriving {
				c.hold(min(c.held+headFactor*int64(n), headFactor*maxHeadBytes))
			}
		})
	}
	return n, err
}

func (c *meteredConn) Write(p []byte) (int, error) {
	if c.tls { // the client's hello was no head, and thousands may connect at once
		c.hello.Do(func() { c.update(func() { c.hold(0) }) })
	}
	return c.Conn.Write(p)
}

// changed follows http.Server.ConnState.
func (c *meteredConn) changed(state http.ConnState) {
	c.update(func() {
		switch state {
		case http.StateActive:
			c.phase = max(c.phase, headParsed)
		case http.StateIdle:
			rest := min(c.held, unseenHeadMemory)
			c.enter(headArriving)
			c.hold(rest)
		case http.StateClosed, http.StateHijacked:
			c.enter(headClosed)
		}
	})
}

// parsed counts a request of HTTP/2, whose head was compressed, and may be one of several.
func (c *meteredConn) parsed(r *http.Request) {
	if !isHTTP2(r) {
		return
	}
	size := headBytes(r)
	c.update(func() {
		c.unserved.remove()
		if c.phase != headAdmitted {
			c.hold(max(c.held, unseenHeadMemory) + size)
		}
	})
}

// admitted is called when a stay counts the head.
func (c *meteredConn) admitted() {
	c.update(func() {
		c.enter(headAdmitted)
		c.unserved.markAccepted()
	})
}

// refused counts a long head again, since HTTP/1 keeps it while it waits for the rest of the body.
func (c *meteredConn) refused(r *http.Request) {
	if size := headBytes(r); !isHTTP2(r) && size > smallBytes {
		c.update(func() {
			c.enter(headParsed)
			c.hold(size)
		})
	}
}

// update runs a change under the lock, and then closes connections until the limit holds. c may be nil.
func (c *meteredConn) update(change func()) {
	if c == nil {
		return
	}
	h := c.heads
	var surplus []*meteredConn
	h.mu.Lock()
	if c.phase != headClosed {
		change()
	}
	for h.used() > maxHeadMemory {
		oldest := h.pool(h.accepted.used > h.others.used).holders.Front().Value.(*headHolder)
		oldest.hold(0)
		oldest.conn.enter(headClosed)
		surplus = append(surplus, oldest.conn)
	}
	h.mu.Unlock()
	for _, conn := range surplus {
		h.log.Log(slog.LevelWarn, "heads", "the admin API closes connections, since the headers of unfinished or refused requests hold too much memory", "from", conn.RemoteAddr().String())
		conn.Close()
	}
}

// enter begins a phase, and releases what the connection holds.
func (c *meteredConn) enter(p headPhase) {
	c.phase = p
	c.hold(0)
	if p == headClosed {
		c.unserved.hold(0)
	}
}

// markAccepted moves the memory to the pool of accepted requests.
func (o *headHolder) markAccepted() {
	if held := o.held; !o.accepted {
		o.hold(0)
		o.accepted = true
		o.hold(held)
	}
}

func (o *headHolder) hold(bytes int64) {
	h := o.conn.heads.pool(o.accepted)
	switch {
	case o.held == 0 && bytes > 0:
		o.place = h.holders.PushBack(o)
	case o.held > 0 && bytes == 0:
		h.holders.Remove(o.place)
	}
	h.used += bytes - o.held
	o.held = bytes
}
