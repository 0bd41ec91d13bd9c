package wire

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/loglimit"
	"github.com/raftfleet/raftfleet/internal/base/rawio"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
)

type inboundKey struct {
	node  ident.NodeID
	class Class
}

// acceptAll accepts connections until the listener is closed.
func (t *Transport) acceptAll() {
	var pauses backoff
	for {
		conn, err := t.cfg.Listener.Accept()
		conn = rawio.Conn(conn)
		if err != nil {
			if t.ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
				return
			}
			// For example, no file descriptor is left. Some may be closed soon, so try again.
			t.cfg.Logger.Warn("cannot accept connections", "reason", err)
			if scheduler.Sleep(t.ctx, scheduler.System, pauses.next()) != nil {
				return
			}
			continue
		}
		pauses.reset()
		select {
		case t.shaking <- struct{}{}:
		default:
			conn.Close() // too many handshakes at once: the dialer tries again
			continue
		}
		t.mu.Lock()
		if t.closed {
			t.mu.Unlock()
			conn.Close()
			return
		}
		if len(t.conns) >= maxAccepted {
			t.mu.Unlock()
			conn.Close()
			<-t.shaking
			continue
		}
		conn = delayed(conn, t.cfg.Delay)
		t.conns[conn] = process{}
		t.wg.Go(func() { t.receive(conn) })
		t.mu.Unlock()
	}
}

// receive serves one accepted connection from its handshake to its end.
func (t *Transport) receive(raw net.Conn) {
	defer func() {
		raw.Close()
		t.mu.Lock()
		delete(t.conns, raw)
		t.mu.Unlock()
	}()
	conn := raw
	if t.cfg.TLS != nil {
		conn = tls.Server(raw, serverTLS(t.cfg.TLS()))
	}
	h, err := t.answer(conn)
	<-t.shaking
	if err != nil {
		t.logRefusal(raw, h, err)
		return
	}
	if !h.oneOff {
		t.met(process{h.node, h.boot}, raw)
		if !t.replaceOlder(h, raw) {
			return
		}
		defer t.leaveInbound(h, raw)
	}
	switch h.class {
	case Consensus:
		err = t.receiveMessages(conn, h)
	case Calls:
		err = t.receiveCalls(conn, h)
	case Snapshots:
		err = t.receiveSnapshots(conn, h)
	}
	if t.ctx.Err() == nil {
		t.cfg.Logger.Debug("connection of another node ended", "peer", h.node, "class", h.class, "reason", err)
	}
}

// met is called after each handshake with the process on the other side. conn is the connection
// if it was accepted, and nil if it was dialed. met closes all connections to other processes of
// the same node, and those to this process too if Config.Gate has refused it.
func (t *Transport) met(p process, conn net.Conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if conn != nil {
		t.conns[conn] = p
	}
	if t.cfg.Gate.Refusal(p.node, p.boot) != nil {
		p.boot = 0 // no process has it
	}
	for c, other := range t.conns {
		if other.node == p.node && other.boot != p.boot {
			c.Close()
		}
	}
	if peer := (*t.peers.Load())[p.node]; peer != nil {
		for i := range peer.links {
			if l := peer.links[i].Load(); l != nil {
				l.leave(p.boot)
			}
		}
	}
}

// replaceOlder makes a connection the current one of its node and class, and closes the previous
// one, which the dialer no longer uses. It returns false if the transport is closed.
func (t *Transport) replaceOlder(h hello, conn net.Conn) bool {
	if h.class == Snapshots {
		return true // a node may have several of these
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return false
	}
	key := inboundKey{h.node, h.class}
	if old, ok := t.inbound[key]; ok {
		old.Close()
	}
	t.inbound[key] = conn
	return true
}

func (t *Transport) leaveInbound(h hello, conn net.Conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	key := inboundKey{h.node, h.class}
	if t.inbound[key] == conn {
		delete(t.inbound, key)
	}
}

// receiveMessages passes consensus messages to the handler until the connection ends.
func (t *Transport) receiveMessages(conn net.Conn, h hello) error {
	pongFrame, withheld := appendFrame(nil, kindPong), false
	pong := func(now time.Time) error {
		withheld = false
		if err := conn.SetWriteDeadline(now.Add(t.silence())); err != nil {
			return err
		}
		_, err := conn.Write(pongFrame)
		return err
	}
	patient := &timeoutReader{conn: conn, silence: t.silence()}
	patient.heard = func(now time.Time) error {
		withheld = patient.arrived <= maxReceiptBytes && t.queueReceipt(process{h.node, h.boot})
		if withheld {
			return nil
		}
		return pong(now)
	}
	frames := newFrameReader(patient, t.largestFrame())
	t.allowRest(patient, frames)
	frames.counted = true
	var slab [][]byte // the slices for the handler are cut from it, to allocate less often
	for frames.fill() {
		msgs := slab[:0]
		idle := true
		for frames.next() {
			switch kind, payload := frames.kind, frames.payload; {
			case kind == kindMessages:
				idle = false
				for len(payload) > 0 {
					msg, rest, ok := nextMessage(payload)
					if !ok {
						return fmt.Errorf("%w: messages are cut short", ErrBadFrame)
					}
					msgs, payload = append(msgs, msg), rest
				}
			case kind == kindHeartbeat:
				refusal := t.inspect(&h, payload)
				t.cfg.Handler.Heartbeat(h.node, h.boot, bytes.Clone(payload))
				if refusal != nil {
					return refusal
				}
			case kind == kindReceipt && len(payload) == 0:
				if l := t.existingLink(h.node, Consensus); l != nil {
					l.hear(h.boot, time.Now())
				}
			case kind == kindPing && len(payload) == 0 && withheld: // the receipts may not get through
				if err := pong(time.Now()); err != nil {
					return err
				}
			case (kind == kindPing || kind == kindRest) && len(payload) == 0: // patient has answered
			default:
				return frames.unexpected(h.class)
			}
		}
		if len(msgs) > 0 {
			slab = msgs[len(msgs):]
			t.cfg.Handler.Messages(h.node, h.boot, msgs[:len(msgs):len(msgs)], frames.memory)
		}
		if idle {
			frames.shrink()
			slab = nil
		} else if cap(slab) == 0 {
			slab = make([][]byte, 0, slabMessages)
		}
	}
	return frames.err
}

// slabMessages is the number of messages for which a slab has room.
const slabMessages = 64

// logRefusal logs why a connection was not accepted, at a limited rate.
func (t *Transport) logRefusal(conn net.Conn, h hello, err error) {
	if t.ctx.Err() != nil {
		return
	}
	host := conn.RemoteAddr().String()
	if a, _, err := net.SplitHostPort(host); err == nil {
		host = a
	}
	key := host + h.node.String() + loglimit.Kind(err.Error())
	if errors.Is(err, ErrRefused) {
		t.limited.Log(slog.LevelWarn, key, "refused the connection of another node", "peer", h.node, "from", host, "reason", err)
		return
	}
	t.limited.Log(slog.LevelInfo, key, "connection without a handshake", "from", host, "reason", err)
}
