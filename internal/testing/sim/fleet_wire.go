package sim

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/transport/wire"
)

// fleetWire is the wire of a node's process. Messages and snapshots are sent as at the
// level of groups. Calls end as wire.Transport documents: once, with an answer, not sent,
// or lost.
type fleetWire struct {
	*transport
	m       *machine
	config  wire.Config
	fleet   ident.FleetID
	started bool
	open    int // calls without an answer

	shakes map[*machine]*handshake
	taken  map[ident.NodeID]*fleetWire // the newest accepted process of each node
	count  uint64                      // of handshakes
}

// known returns the number under which other nodes know a process. The model needs the one that the process has drawn: only then does a leader trust
// the build that it has published.
func (n *node) known(boot uint64) uint64 { return cmp.Or(n.drawn[boot], boot) }

func newFleetWire(m *machine, c wire.Config) *fleetWire {
	if n := m.node; n.drawn != nil {
		n.drawn[n.boot] = c.Boot
	}
	m.node.succession.begin(m.node.boot, c.Boot)
	return &fleetWire{transport: &transport{m.node, m.node.boot}, m: m, config: c, fleet: c.Fleet,
		shakes: make(map[*machine]*handshake), taken: make(map[ident.NodeID]*fleetWire)}
}

type simAddr string

func (simAddr) Network() string  { return "sim" }
func (a simAddr) String() string { return string(a) }

// Start and the others implement rpc.Wire.
func (t *fleetWire) Start() error              { t.started = true; return nil }
func (t *fleetWire) SetFleet(id ident.FleetID) { t.fleet = id }
func (t *fleetWire) Addr() net.Addr            { return simAddr(t.m.wireAddr()) }
func (t *fleetWire) Close() error              { t.started = false; return nil }
func (t *fleetWire) failed(to ident.NodeID, outcome, cause error) error {
	return &wire.CallError{Node: to, Outcome: outcome, Cause: cause}
}

// peer finds the machine behind a node's address.
func (t *fleetWire) peer(to ident.NodeID) (*machine, error) {
	addr, ok := t.config.Resolve(to)
	if !ok {
		return nil, wire.ErrUnknownNode
	}
	peer := t.m.f.machineAt(addr)
	switch {
	case peer == nil || !peer.node.up || peer.wire == nil || !peer.wire.started || peer.node.disk.dying:
		return nil, errLost
	case peer.node.id != to:
		return nil, wire.ErrWrongNode
	case t.fleet == 0 || peer.wire.fleet != t.fleet:
		return nil, wire.ErrWrongFleet
	}
	return peer, nil
}

// Send implements engine.Transport.
func (t *fleetWire) Send(to ident.NodeID, encode func([]byte) []byte) error {
	peer, err := t.peer(to)
	if err != nil {
		if err == wire.ErrUnknownNode || t.m.f.chance(50) {
			return t.failed(to, wire.ErrNotSent, err)
		}
		return nil // the failure has not been noticed yet
	}
	if h := t.shaken(peer); !h.isOpen() {
		if err := h.refusal(); err != nil {
			return t.failed(to, wire.ErrNotSent, err)
		}
		return nil // the real wire queues messages meanwhile; the engine sends this one again
	}
	return t.transport.Send(to, encode)
}

// SendHeartbeat implements engine.Transport.
func (t *fleetWire) SendHeartbeat(to ident.NodeID, payload []byte) {
	if peer, err := t.peer(to); err == nil {
		if t.shaken(peer).isOpen() {
			t.transport.SendHeartbeat(to, payload)
		}
	}
}

// SendSnapshot implements engine.Transport.
func (t *fleetWire) SendSnapshot(ctx context.Context, to ident.NodeID, header []byte, body io.Reader) error {
	peer, err := t.peer(to)
	if err != nil {
		return t.failed(to, wire.ErrNotSent, err)
	}
	h := t.shaken(peer)
	t.n.process.Park(func() bool { return h.over })
	if h.err != nil {
		return t.failed(to, wire.ErrNotSent, h.err)
	}
	if f := t.m.f; f.plan.rowsOnDisk && f.chance(30) { // the sender's rows change before it has read them
		if err := scheduler.Sleep(ctx, t.n.process, time.Duration(f.about(300*time.Millisecond))); err != nil {
			return t.failed(to, wire.ErrNotSent, err)
		}
	}
	return t.transport.SendSnapshot(ctx, to, header, body)
}

// mostCalls is how many calls of a node may be in progress. More than that are calls that
// do not end.
const mostCalls = 4096

// CallAsync implements rpc.Wire.
func (t *fleetWire) CallAsync(to ident.NodeID, body []byte, deadline time.Time, done func([]byte, error)) {
	f := t.m.f
	if !t.alive() {
		return
	}
	if n := f.byID[to]; f.plan.Platform && n != nil && n.gone && rpc.Operation(body[0]) == rpc.OpCommand {
		f.result.Counts["commands sent to discarded machines"]++
	}
	peer, err := t.peer(to)
	if err != nil && (err != errLost || f.chance(50)) {
		done(nil, t.failed(to, wire.ErrNotSent, err))
		return
	}
	if peer != nil {
		if h := t.shaken(peer); f.plan.tcp && h.refusal() != nil {
			done(nil, t.failed(to, wire.ErrNotSent, h.refusal()))
			return
		} else if !h.isOpen() {
			retired := t.config.Retired.Digest()
			t.n.process.Go(func() {
				t.n.process.Park(func() bool { return h.over })
				if h.err == nil && t.config.Retired.Digest() != retired { // a retired group may have made the call
					done(nil, t.failed(to, wire.ErrNotSent, errLost))
					return
				}
				if h.err != nil {
					done(nil, t.failed(to, wire.ErrNotSent, h.err))
					return
				}
				t.CallAsync(to, body, deadline, done)
			})
			return
		}
	}
	var left time.Duration
	if !deadline.IsZero() {
		if left = deadline.Sub(t.n.process.Now()); left <= 0 {
			done(nil, t.failed(to, wire.ErrNotSent, context.DeadlineExceeded))
			return
		}
	}
	f.noteRequest(body)
	t.open++
	if t.open > mostCalls {
		f.violate(Bounded, "node %d has %d calls under way", t.n.id, t.open)
	}
	ended := false
	end := func(b []byte, err error) {
		if !ended {
			ended = true
			t.open--
			if err == nil {
				t.n.succession.answered(to, body, b)
			}
			done(b, err)
			t.n.busy()
		}
	}
	lost := func(cause error) func() {
		return func() { end(nil, t.failed(to, wire.ErrLost, cause)) }
	}
	if left > 0 {
		f.at(f.now+t.n.clock.duration(left), t.n, lost(context.DeadlineExceeded))
	}
	noticed := int64(6 * time.Second) // a silent connection is closed after this time
	at, ok := int64(0), false
	if peer != nil {
		at, ok = f.arrival(t.n, peer.node)
	}
	if peer != nil && f.plan.tcp {
		if t.shakes[peer].wrote(writtenCall{&ended, lost(errLost)}); !ok {
			return // it hangs until the connection is closed
		}
	}
	if !ok {
		if f.chance(50) {
			noticed = f.about(time.Second)
		}
		f.at(f.now+noticed, t.n, lost(errLost))
		return
	}
	body = append([]byte(nil), body...)
	from, batch := t.n, f.checkBatch(t.n, body)
	f.at(at, peer.node, func() {
		peer.wire.config.Handler.Request(from.id, body, f.watchBatch(from, peer.node, batch, peer.wire.answer(from, end, lost)))
		peer.node.busy()
	})
	boot := peer.node.boot
	f.at(at+noticed, t.n, func() {
		if !ended && (peer.node.boot != boot || !peer.node.up) {
			lost(errLost)()
		}
	})
}

// answer carries an answer back, unless it is lost.
func (t *fleetWire) answer(to *node, end func([]byte, error), lost func(error) func()) func([]byte) {
	f, answered, boot := t.m.f, false, to.boot
	return func(b []byte) {
		if answered || !t.alive() || !to.up || to.boot != boot {
			return
		}
		answered = true
		b = append([]byte(nil), b...)
		if at, ok := f.arrival(t.n, to); ok {
			f.at(at, to, func() { end(b, nil) })
		} else if !f.plan.tcp {
			f.at(f.now+f.about(2*time.Second), to, lost(errLost))
		}
	}
}

// Call implements rpc.Wire.
func (t *fleetWire) Call(ctx context.Context, to ident.NodeID, body []byte) ([]byte, error) {
	b, err := t.call(ctx, to, body)
	t.m.f.rivals.asked(t.n.id, to, body, b, err)
	return b, err
}

func (t *fleetWire) call(ctx context.Context, to ident.NodeID, body []byte) ([]byte, error) {
	if err := ctx.Err(); err != nil {
		return nil, t.failed(to, wire.ErrNotSent, err)
	}
	type answer struct {
		b   []byte
		err error
	}
	got := make(chan answer, 1)
	t.CallAsync(to, body, time.Time{}, func(b []byte, err error) { got <- answer{b, err} })
	a, err := scheduler.Await(ctx, t.n.process, got)
	if err != nil {
		return nil, t.failed(to, wire.ErrLost, err)
	}
	return a.b, a.err
}

// Expel implements rpc.Wire. No simulated node runs a release that is refused.
func (t *fleetWire) Expel(ident.NodeID, uint64) {}

// CallAddr implements rpc.Wire. It reaches any node at the address, in a fleet or not.
func (t *fleetWire) CallAddr(ctx context.Context, addr string, body []byte) ([]byte, ident.NodeID, error) {
	f := t.m.f
	peer := f.machineAt(addr)
	if peer == nil || !peer.node.up || peer.wire == nil || !peer.wire.started {
		_ = scheduler.Sleep(ctx, t.n.process, time.Duration(f.about(f.plan.latency)))
		return nil, 0, t.failed(0, wire.ErrNotSent, fmt.Errorf("nobody answers at %s: %w", addr, errLost))
	}
	if t.fleet != 0 && peer.wire.fleet != 0 && t.fleet != peer.wire.fleet {
		return nil, 0, t.failed(peer.node.id, wire.ErrNotSent, wire.ErrWrongFleet)
	}
	got := make(chan []byte, 1)
	from := t.n
	body = append([]byte(nil), body...)
	if at, ok := f.arrival(t.n, peer.node); ok {
		f.at(at, peer.node, func() {
			peer.wire.config.Handler.Request(from.id, body, peer.wire.answer(from, func(b []byte, _ error) { got <- b }, func(error) func() { return func() {} }))
			peer.node.busy()
		})
	}
	b, err := scheduler.Await(ctx, t.n.process, got)
	if err != nil {
		return nil, 0, t.failed(0, wire.ErrLost, err)
	}
	return b, peer.node.id, nil
}
