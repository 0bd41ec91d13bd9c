package router

import (
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/transport/wire"
)

// Package detour relays calls around the links that heartbeats have found broken. That takes them over a second, and a
// node that only calls groups reports on no links. So a call that could not be sent also tries a third node by itself.

// relaySilence is for how much longer than others a node may be silent to be a relay. It may be cut off too.
const relaySilence = time.Second

// relayFor returns a node that may be able to reach another node for this one. It returns 0 if there is none, or if
// gossip does not hear the other node either.
func (r *Router) relayFor(to ident.NodeID) ident.NodeID {
	if !r.Peers.Hears(to) {
		return 0
	}
	connections := r.Wire.Peers()
	relays := lastHeard(connections, to)
	if len(relays) == 0 && len(connections) > 0 { // the other connections may have been closed because they were idle
		relays = slices.DeleteFunc(r.Peers.Active(), func(node ident.NodeID) bool {
			failed := func(p wire.PeerStatus) bool { return p.Node == node && p.Calls.Err != nil }
			return node == to || slices.ContainsFunc(connections, failed)
		})
	}
	if len(relays) == 0 {
		return 0
	}
	return relays[r.Rand(len(relays))]
}

// lastHeard returns the connected nodes that have answered most recently, apart from one.
func lastHeard(connections []wire.PeerStatus, except ident.NodeID) (nodes []ident.NodeID) {
	heard := func(p wire.PeerStatus) time.Time {
		switch {
		case p.Node == except || !p.Calls.Connected:
			return time.Time{}
		case p.Consensus.Heard.After(p.Calls.Heard): // the connection for calls may rest
			return p.Consensus.Heard
		}
		return p.Calls.Heard
	}
	var latest time.Time
	for _, p := range connections {
		if heard(p).After(latest) {
			latest = heard(p)
		}
	}
	for _, p := range connections {
		if !heard(p).IsZero() && latest.Sub(heard(p)) <= relaySilence {
			nodes = append(nodes, p.Node)
		}
	}
	return nodes
}
