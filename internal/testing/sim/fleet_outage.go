package sim

import (
	"cmp"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/transport/wire"
)

// An outage is a link that drops packets silently, as the real transport sees it. Nothing fails at first: writes succeed, and TCP repeats them. If it gets
// through in time, they only arrive late. Otherwise the connection is closed, and the calls that were written to it are lost. New calls then wait
// for one dial, which hangs. After that they fail at once, until a dial succeeds. No seed draws outages; a plan with tcp set may call breakLink.

const (
	// These are the times of package wire, and TCP's first retransmission timeout.
	silenceLimit    = 2 * time.Second
	connectTimeout  = time.Second
	firstRetransmit = 200 * time.Millisecond
)

// spreadZones gives the links between zones steady round trips, from least to most.
func (f *fleetRun) spreadZones(least, most time.Duration) {
	zones := f.plan.zones
	for _, a := range f.nodes {
		for _, b := range f.nodes {
			if za, zb := a.place%zones, b.place%zones; za != zb {
				roundTrip := least + (most-least)*time.Duration(za+zb-1)/time.Duration(max(1, 2*zones-4))
				f.net.slow[[2]ident.NodeID{a.id, b.id}] = roundTrip / 2
			}
		}
	}
}

// breakLink drops the packets from one machine to another for some time, and also those in the other direction unless oneWay is set. Even then, no
// connection between the two survives for long, since TCP needs both directions.
func (f *fleetRun) breakLink(from, to *machine, d time.Duration, oneWay bool) {
	links := [][2]ident.NodeID{{from.node.id, to.node.id}, {to.node.id, from.node.id}}
	if oneWay {
		links = links[:1]
	}
	resumes := firstRetransmit
	for resumes < d {
		resumes = 2*resumes + firstRetransmit
	}
	if resumes < silenceLimit {
		for _, link := range links {
			f.net.last[link] = max(f.net.last[link], f.now+int64(resumes))
		}
		return
	}
	for _, link := range links {
		f.net.cut[link]++
		f.after(max(d, silenceLimit), func() { f.net.cut[link]-- })
	}
	for _, ends := range [][2]*machine{{from, to}, {to, from}} {
		if t, peer := ends[0].wire, ends[1]; t != nil && t.shakes[peer] != nil {
			h := t.shakes[peer]
			h.silentSince = cmp.Or(h.silentSince, f.now)
			f.at(f.now+int64(silenceLimit), t.n, func() { t.hangUp(peer, h) })
		}
	}
}

// A writtenCall waits for its answer on a connection.
type writtenCall struct {
	ended *bool
	lose  func()
}

func (h *handshake) wrote(c writtenCall) {
	h.written = append(slices.DeleteFunc(h.written, func(c writtenCall) bool { return *c.ended }), c)
}

// hangUp closes a silent connection. Whatever is sent next dials again.
func (t *fleetWire) hangUp(peer *machine, h *handshake) {
	if t.shakes[peer] == h && h.isOpen() {
		delete(t.shakes, peer)
		t.config.Handler.Disconnected(peer.node.id)
	}
	for _, c := range h.written {
		c.lose()
	}
	t.n.busy()
}

// Peers implements rpc.Wire. Without tcp it returns nothing, so the router tries no relay by itself.
func (t *fleetWire) Peers() (all []wire.PeerStatus) {
	f := t.m.f
	if !f.plan.tcp {
		return nil
	}
	for _, peer := range f.machines {
		if h := t.shakes[peer]; h != nil {
			silence := time.Duration(f.now - cmp.Or(h.silentSince, f.now))
			s := wire.LinkStatus{Used: true, Connected: h.isOpen(), Heard: t.n.process.Now().Add(-silence), Err: h.refusal()}
			all = append(all, wire.PeerStatus{Node: peer.node.id, Consensus: s, Calls: s})
		}
	}
	return all
}

// isRumoredDead reports whether gossip may declare a machine dead although it runs. Real gossip does so again and again with the ends of a broken link
// between regions, where its probes through third nodes time out, and tells all nodes.
func (f *fleetRun) isRumoredDead(m *machine) bool {
	return f.plan.tcp && slices.ContainsFunc(f.machines, func(o *machine) bool { return !f.linked(m.node, o.node) })
}
