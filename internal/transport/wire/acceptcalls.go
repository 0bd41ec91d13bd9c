package wire

import (
	"encoding/binary"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// A Witness is a Handler that must know which process sends requests.
type Witness interface {
	// Calling is called before the handler gets the requests of one frame. It must not block.
	Calling(from ident.NodeID, boot uint64)
}

// A CallerTracker is a Handler that stops working for callers that are gone. Disconnected does not tell of all of them: this node has no consensus
// connection to one that only calls.
type CallerTracker interface {
	// CallerLost is called when a node's connection for calls has ended with requests that can get no answers now.
	// The node may have a newer one already. It must not block.
	CallerLost(from ident.NodeID)
}

// caller is an accepted connection for calls. Answers have an outbox of their own.
type caller struct {
	t    *Transport
	conn net.Conn
	out  outbox
	held atomic.Int64 // bytes of requests that are not answered yet
}

// request is one call that the handler has not answered yet.
type request struct {
	from *caller
	id   uint64
	size int64
	done atomic.Bool
}

// receiveCalls passes requests to the handler until the connection ends.
func (t *Transport) receiveCalls(conn net.Conn, h hello) error {
	c := &caller{t: t, conn: conn}
	c.out.init(t.cfg.maxQueuedBytes, t.cfg.maxFrameBytes, ErrOverloaded, ErrTooLarge)
	stop := make(chan error, 1)
	wrote := make(chan struct{})
	go func() {
		defer close(wrote)
		w := boxWriter{box: &c.out, conn: conn, timeout: t.cfg.stall, onTick: c.tick}
		if w.run(t.untilTick, stop) != nil {
			conn.Close() // ends the reader
		}
	}()
	err := c.read(h)
	conn.Close()
	if tracker, ok := t.cfg.Handler.(CallerTracker); ok && !h.oneOff && c.held.Load() > 0 {
		tracker.CallerLost(h.node)
	}
	stop <- err
	<-wrote
	c.out.mu.Lock()
	c.out.down = ErrClosed
	c.out.drop()
	c.out.mu.Unlock()
	return err
}

func (c *caller) read(h hello) error {
	patient := &timeoutReader{conn: c.conn, silence: c.t.silence(), heard: c.heard}
	frames := newFrameReader(patient, c.t.largestFrame())
	c.t.allowRest(patient, frames)
	witness, _ := c.t.cfg.Handler.(Witness)
	for frames.fill() {
		idle := true
		for frames.next() {
			switch kind, payload := frames.kind, frames.payload; {
			case kind == kindRequests:
				idle = false
				if witness != nil {
					witness.Calling(h.node, h.boot)
				}
				for len(payload) > 0 {
					id, body, rest, ok := nextRequest(payload)
					if !ok {
						return fmt.Errorf("%w: requests are cut short", ErrBadFrame)
					}
					if id != 0 {
						c.request(h, id, body)
					}
					payload = rest
				}
			case (kind == kindPing || kind == kindRest) && len(payload) == 0:
				c.out.sendOwedPong()
			default:
				return frames.unexpected(h.class)
			}
		}
		if idle {
			frames.shrink()
		}
	}
	return frames.err
}

func (c *caller) heard(time.Time) error {
	c.out.owePong()
	return nil
}

func (c *caller) tick() error {
	c.out.sendOwedPong()
	return nil
}

// request passes one request to the handler. It refuses the request if too many others from the
// same connection are not answered yet.
func (c *caller) request(h hello, id uint64, body []byte) {
	size := int64(len(body) + callBytes)
	if held := c.held.Add(size); held > int64(c.t.cfg.maxQueuedBytes) && held > size {
		c.held.Add(-size)
		c.send(id, answerOverloaded, nil)
		return
	}
	r := &request{from: c, id: id, size: size}
	c.t.cfg.Handler.Request(h.node, body, r.answer)
}

// answer is the reply function for the handler.
func (r *request) answer(body []byte) {
	if r.done.Swap(true) {
		return
	}
	r.from.held.Add(-r.size)
	if len(body) > r.from.t.cfg.maxFrameBytes {
		r.from.send(r.id, answerTooLarge, nil)
		return
	}
	r.from.send(r.id, answerOK, body)
}

// send queues an answer. If the queue is full because the other side does not read its answers,
// send closes the connection. The calls then end there with ErrLost.
func (c *caller) send(id uint64, status byte, body []byte) {
	var head [answerHead]byte
	binary.LittleEndian.PutUint64(head[:], id)
	head[8] = status
	binary.LittleEndian.PutUint32(head[9:], uint32(len(body)))
	c.out.mu.Lock()
	_, err := c.out.addRecord(kindAnswers, head[:], body)
	c.out.mu.Unlock()
	if err != nil {
		c.conn.Close()
	}
}
