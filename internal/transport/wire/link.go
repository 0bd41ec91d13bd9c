package wire

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/loglimit"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
)

// link is one class of outgoing traffic to one node. Its goroutine connects, writes the
// outbox, and reconnects. A second goroutine reads.
type link struct {
	t      *Transport
	to     ident.NodeID
	class  Class
	home   *atomic.Pointer[link] // where Transport.link finds it; nil for CallAddr
	ctx    context.Context
	cancel context.CancelFunc
	// newest is the last process of the node that any connection has met.
	newest atomic.Uint64

	out outbox // its mutex also guards the fields below

	calls callTable
	timer *time.Timer // fires at armed; nil until a call has a deadline
	armed int64       // on Transport.clock, 0 if the timer is off

	expiring sync.Mutex // held while expire runs; taken before out.mu

	boot  uint64 // of the other side while connected, else 0
	conn  net.Conn
	last  error // why it is not connected
	tries int   // failed dials since the last successful one
}

func (t *Transport) newLink(to ident.NodeID, class Class) *link {
	l := &link{t: t, to: to, class: class}
	l.ctx, l.cancel = context.WithCancel(t.ctx)
	l.out.init(t.cfg.maxQueuedBytes, t.cfg.maxFrameBytes, notSent(to, ErrOverloaded), notSent(to, ErrTooLarge))
	l.calls.init()
	return l
}

// run keeps the link connected while it is in use, until it is canceled or its node is no longer known.
func (l *link) run() {
	defer l.cancel()
	var pauses backoff
	logged := make(map[string]bool) // each kind of failure is logged once
	for {
		addr, ok := l.t.cfg.Resolve(l.to)
		if !ok {
			l.end(ErrUnknownNode)
			return
		}
		known, retired := l.newest.Load(), l.t.cfg.Retired.Digest()
		conn, w, err := l.t.dial(l.ctx, addr, l.class, l.to, false)
		if l.ctx.Err() != nil {
			if err == nil {
				conn.Close()
			}
			l.end(ErrClosed)
			return
		}
		var pause time.Duration
		if err != nil {
			l.unreachable(err)
			if l.class == Consensus && len(logged) == 0 {
				l.t.redialRestingCalls(l.to)
			}
			if s := failureKey(addr, err); !logged[s] {
				logged[s] = true
				l.logFailure(addr, err)
			}
			pause = pauses.next()
		} else {
			clear(logged)
			if l.class == Calls && l.t.cfg.Retired.Digest() != retired {
				l.unreachable(errRetiredMeanwhile) // until serve takes later calls
			}
			known = w.boot
			began := time.Now()
			err = l.serve(conn, w, addr)
			if l.ctx.Err() != nil {
				l.end(ErrClosed)
				return
			}
			if err == errIdle {
				pauses.reset()
				l.awaitWork()
				continue
			}
			l.t.cfg.Logger.Info("connection lost", "peer", l.to, "class", l.class, "addr", addr, "reason", err)
			// After a short connection, pause before the next one. Otherwise two
			// nodes that refuse each other would reconnect without a pause.
			if time.Since(began) > l.t.cfg.keepAlive {
				pauses.reset()
			} else {
				pause = pauses.next()
			}
		}
		if mayHaveStalled := conn != nil || errors.Is(err, errDialTimeout); mayHaveStalled && l.class == Calls {
			l.t.probeAgain(l.to)
		}
		l.pause(pause, addr, known)
	}
}

// failureKey identifies a kind of failure, without details that change at each attempt, such as
// the local port.
func failureKey(addr string, err error) string { return addr + " " + loglimit.Kind(err.Error()) }

func (l *link) logFailure(addr string, err error) {
	if errors.Is(err, ErrRefused) {
		l.t.cfg.Logger.Warn("node refuses the connection", "peer", l.to, "class", l.class, "addr", addr, "reason", err)
		return
	}
	l.t.cfg.Logger.Info("node cannot be reached", "peer", l.to, "class", l.class, "addr", addr, "reason", err)
}

// pause waits, but returns early when the address of the node changes, or when another process than the known one
// has connected. A node that has restarted may lead at once, and calls must reach it then.
func (l *link) pause(d time.Duration, addr string, known uint64) {
	const look = 50 * time.Millisecond
	for d > 0 && l.ctx.Err() == nil {
		step := min(d, look)
		if scheduler.Sleep(l.ctx, scheduler.System, step) != nil {
			return
		}
		if now, ok := l.t.cfg.Resolve(l.to); !ok || now != addr || l.newest.Load() != known {
			return
		}
		d -= step
	}
}

// serve uses a connection until it is lost or the link is canceled, and returns the reason.
func (l *link) serve(conn net.Conn, w welcome, addr string) error {
	l.out.mu.Lock()
	level := slog.LevelInfo
	if l.last == nil && !l.out.activity.heardAt.IsZero() { // the last connection was only idle
		level = slog.LevelDebug
	}
	l.boot, l.last, l.conn = w.boot, nil, conn
	l.out.activity = activity{quiet: w.protocol >= quietProtocol, heardAt: time.Now()}
	l.out.down, l.tries = nil, 0
	l.out.parked = false
	l.out.mu.Unlock()
	if l.home != nil { // with CallAddr the other process was not judged, and logging each call would be too much
		l.t.met(process{l.to, w.boot}, nil)
		l.t.cfg.Logger.Log(l.ctx, level, "connected", "peer", l.to, "class", l.class, "addr", addr)
	}
	if l.class == Consensus {
		l.t.cfg.Handler.Connected(l.to, w.boot)
	}

	unhook := context.AfterFunc(l.ctx, func() { conn.Close() })
	gone := make(chan error, 1)
	read := make(chan struct{})
	go func() {
		defer close(read)
		err := l.read(conn, w.boot)
		conn.Close() // ends a writer that is blocked
		gone <- err
	}()
	writer := boxWriter{box: &l.out, conn: conn, timeout: l.t.cfg.stall, onTick: l.tick}
	if pruner, ok := l.t.cfg.Handler.(Pruner); ok && l.class == Consensus {
		writer.obsolete = pruner.Obsolete
	}
	err := writer.run(l.t.untilTick, gone)
	conn.Close()
	<-read
	select {
	case why := <-gone: // the reader's error is more precise than that of a Write, unless we closed the connection
		if err != errIdle && !errors.Is(why, net.ErrClosed) {
			err = why
		}
	default:
	}
	unhook()

	if err == errIdle {
		l.disconnected(nil)
		return err
	}
	l.disconnected(err)
	if l.class == Consensus {
		l.t.redialRestingCalls(l.to)
		l.t.cfg.Handler.Disconnected(l.to)
	}
	return err
}

// leave closes the connection if its other side is another process than the given one.
func (l *link) leave(boot uint64) {
	if boot != 0 {
		l.newest.Store(boot)
	}
	l.out.mu.Lock()
	defer l.out.mu.Unlock()
	if l.conn != nil && l.boot != boot {
		l.conn.Close()
	}
}

// read receives pongs, and answers to calls.
func (l *link) read(conn net.Conn, boot uint64) error {
	patient := &timeoutReader{conn: conn, silence: l.t.silence(), deadline: l.readDeadline}
	patient.heard = func(now time.Time) error {
		l.hear(boot, now)
		return nil
	}
	frames := newFrameReader(patient, l.t.largestFrame())
	var answers []answered
	for frames.fill() {
		answers = answers[:0]
		idle := true
		for frames.next() {
			switch kind, payload := frames.kind, frames.payload; {
			case kind == kindPong && len(payload) == 0:
			case kind == kindAnswers && l.class == Calls:
				idle = false
				var ok bool
				if answers, ok = appendAnswers(answers, payload); !ok {
					return fmt.Errorf("%w: answers are cut short", ErrBadFrame)
				}
			default:
				return frames.unexpected(l.class)
			}
		}
		if idle {
			frames.shrink()
			l.shrink()
			continue
		}
		l.answer(answers)
		clear(answers)
	}
	return frames.err
}

// unreachable fails everything that is queued, because nothing waits for a node that is down.
func (l *link) unreachable(err error) {
	l.out.mu.Lock()
	l.last = err
	l.tries++
	l.out.down = notSent(l.to, err)
	failed := l.failCalls(l.out.down, err)
	l.out.drop()
	l.out.mu.Unlock()
	runAll(failed)
}

// disconnected fails the calls that were sent over a lost connection. Calls that are still queued
// wait for the next connection.
func (l *link) disconnected(err error) {
	l.out.mu.Lock()
	l.boot, l.last, l.conn = 0, err, nil
	failed := l.failCalls(nil, err)
	l.out.disconnected()
	l.out.mu.Unlock()
	runAll(failed)
}

// end fails everything that is queued or sent. The link cannot be used afterwards.
func (l *link) end(why error) {
	if l.home != nil {
		l.home.CompareAndSwap(l, nil)
	}
	l.out.mu.Lock()
	l.last = why
	l.out.down = notSent(l.to, why)
	failed := l.failCalls(l.out.down, why)
	l.out.drop()
	if l.timer != nil {
		l.timer.Stop()
	}
	l.out.mu.Unlock()
	runAll(failed)
	// If the timer has fired, wait until expire has called its callbacks.
	l.expiring.Lock()
	defer l.expiring.Unlock()
}
