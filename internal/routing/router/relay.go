package router

import (
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/transport/wire"
)

// Package detour relays calls around the links that heartbeats have found broken. That takes them over a second, and a node that only calls groups, or one of
// release 5, reports on no links. So a call that could not be sent also tries a third node by itself.

// relaySilence is for how much longer than others a node may be silent to be a relay. It may be cut off too.
const relaySilence = time.Second

// relayFor returns a node that may be able to reach another node for this one. It returns 0 if there is none, or if
// gossip does not hear the other node either.
func (r *Router) relayFor(to ident.NodeID) ident.NodeID {
	if !r.Peers.Hears(to) {
		return 0
	}
	connected := slices.DeleteFunc(r.Wire.Peers(), func(p wire.PeerStatus) bool { return p.Node == to || !p.Calls.Connected })
	if len(connected) == 0 {
		return 0
	}
	latest := slices.MaxFunc(connected, func(a, b wire.PeerStatus) int { return a.Calls.Heard.Compare(b.Calls.Heard) }).Calls.Heard
	connected = slices.DeleteFunc(connected, func(p wire.PeerStatus) bool { return latest.Sub(p.Calls.Heard) > relaySilence })
	return connected[r.Rand(len(connected))].Node
}
