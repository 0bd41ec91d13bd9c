package sim

import (
	"context"
	"errors"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/transport/wire"
)

// handshake is a handshake between two processes.
type handshake struct {
	with  *fleetWire
	over  bool
	err   error // why it was refused or failed
	again int64 // when the next one may begin then

	// These are only set in a plan with tcp.
	down        error // of the handshake before it
	silentSince int64
	written     []writtenCall
}

func (h *handshake) isOpen() bool { return h.over && h.err == nil }

// refusal returns why nothing can be sent or queued now, or nil.
func (h *handshake) refusal() error {
	if h.over {
		return h.err
	}
	return h.down
}

// mostHandshake is how long a handshake may take, like the real DialTimeout.
const mostHandshake = 3 * time.Second

// maxPause is the longest pause after a handshake that failed, like that of the real wire.
const maxPause = time.Second

// shaken returns the handshake with a machine's process. It begins a new one if the last
// one failed, or if the other side has accepted a newer process of this node.
func (t *fleetWire) shaken(peer *machine) *handshake {
	f, h := t.m.f, t.shakes[peer]
	if h != nil && h.with == peer.wire && (!h.over || h.err == nil && peer.wire.takes(t) || h.err != nil && f.now < h.again) {
		return h
	}
	before := h
	if h = (&handshake{with: peer.wire}); before != nil && f.plan.tcp {
		h.down = before.err
	}
	t.shakes[peer] = h
	t.n.process.Go(func() {
		h.err = t.shake(peer, h.with)
		h.over, h.again = true, f.now+min(f.about(time.Second), int64(maxPause))
		if h.err == nil {
			t.taken[peer.node.id] = h.with
			t.config.Handler.Connected(peer.node.id, peer.node.known(h.with.boot))
			if f.runbooks != nil {
				f.runbooks.met(t.m, peer)
			}
		}
		t.n.busy()
	})
	return h
}

// takes reports whether the connections of another process are still open.
func (t *fleetWire) takes(other *fleetWire) bool { return t.taken[other.n.id] == other }

// shake does what both ends of package wire do.
func (t *fleetWire) shake(peer *machine, with *fleetWire) error {
	ctx, cancel := scheduler.WithTimeout(context.Background(), t.n.process, mostHandshake)
	defer cancel()
	cut := func() bool { return t.m.f.plan.tcp && !t.m.f.linked(t.n, peer.node) }
	if cut() {
		_ = scheduler.Sleep(ctx, t.n.process, connectTimeout) // ctx lasts longer
		return errLost
	}
	own, other := t.config.Starts, with.config.Starts
	recall := own.Recall(peer.node.id)
	var theirs wire.Recall
	// claim returns what this process tells one that remembers r.
	var claim wire.Claim
	if !t.visit(peer, func() {
		theirs = other.Recall(t.n.id)
		claim = with.claim(recall)
	}) {
		return errLost
	}
	refused := own.Judge(ctx, claim)
	claim = t.claim(theirs)
	var verdict error
	var retiredThere []byte
	retiredHere := t.config.Retired.Bytes()
	if !t.visit(peer, func() {
		ctx, cancel := scheduler.WithTimeout(context.Background(), with.n.process, mostHandshake)
		defer cancel()
		verdict = other.Judge(ctx, claim)
		switch {
		case refused == nil && verdict == nil:
			// The real acceptor sends its list first, and uses the connection only after it has the dialer's.
			retiredThere = with.config.Retired.Bytes()
			if verdict = with.config.Retired.Merge(retiredHere); verdict != nil {
				return
			}
			with.taken[t.n.id] = t
			peer.took(t.n.id, claim.Start.Number)
		case verdict == nil && errors.Is(refused, wire.ErrIdentity):
			other.Refused(t.n.id, refused.Error())
		}
	}) || cut() {
		return errLost
	}
	if refused != nil {
		return refused
	}
	if errors.Is(verdict, wire.ErrIdentity) {
		own.Refused(peer.node.id, verdict.Error())
	}
	if verdict != nil {
		return verdict
	}
	return t.config.Retired.Merge(retiredThere)
}

// claim is what a process says of itself to one that recalls r.
func (t *fleetWire) claim(r wire.Recall) wire.Claim {
	t.count++
	start, synced := t.config.Starts.Own()
	c := wire.Claim{
		Node: t.n.id, Name: t.config.Name, Addr: t.m.wireAddr(), Boot: t.boot, Start: start,
		Recalled: r, Synced: synced, Count: t.count, Catalog: t.config.Starts.Catalog(),
	}
	c.Shown, c.Ended = t.config.Starts.Show(r.Number)
	return c
}

// visit runs do in the process of another machine and waits for it. It returns false if the
// request or the answer was lost.
func (t *fleetWire) visit(peer *machine, do func()) bool {
	f, from, with := t.m.f, t.n, peer.wire
	answered, late := false, false
	if at, ok := f.arrival(from, peer.node); ok {
		f.at(at, peer.node, func() {
			if with == nil || peer.wire != with || !with.started { // its process has just begun, or is another one
				return
			}
			peer.node.process.Go(func() {
				do()
				if at, ok := f.arrival(peer.node, from); ok {
					f.at(at, from, func() { answered = true })
				}
			})
		})
	}
	f.at(f.now+int64(mostHandshake), from, func() { late = true })
	from.process.Park(func() bool { return answered || late })
	return answered
}
