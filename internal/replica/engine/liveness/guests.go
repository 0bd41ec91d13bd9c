package liveness

import (
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// WatchFor is how long Watch has an effect. It is much longer than finding a relay takes.
const WatchFor = 30 * time.Second

// A guest is a node that is a peer for a limited time, whether or not it shares a group with this one.
type guest struct {
	present                  bool // one of the times had not passed at the last Check
	watchedUntil, askedUntil int64
}

func (g *guest) expire(now int64) { g.present = now < max(g.watchedUntil, g.askedUntil) }

// Watch makes another node a peer for WatchFor, so that heartbeats show whether the link to it works.
func (l *Peers) Watch(node ident.NodeID, now int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.admit(node, now).watchedUntil = now + int64(WatchFor)
}

// Answer makes a node a peer because its heartbeat asks for that. If it stops asking, it is forgotten before it would
// count as down. Heartbeats to it must not ask in turn, or the two nodes would never stop: see Round.Answered.
func (l *Peers) Answer(node ident.NodeID, now int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.admit(node, now).askedUntil = now + int64(NodeTimeout)
}

// admit returns a node as a guest. The caller holds mu.
func (l *Peers) admit(node ident.NodeID, now int64) *guest {
	p := l.peers[node]
	if p == nil {
		p = &Peer{Heard: now}
		l.peers[node] = p
	}
	p.guest.present = true
	return &p.guest
}
