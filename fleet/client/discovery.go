package client

import (
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/transport/adminurl"
	"github.com/raftfleet/raftfleet/internal/transport/callstream"
)

// discovery keeps connections to the nodes that the client has learned of, see Config.Direct. One goroutine owns it.
type discovery struct {
	client *Client
	limit  int  // of connections; one more is allowed while a better node replaces another
	secure bool // the client uses TLS for one of its addresses, and so for all learned ones

	source   *stream // whose list of nodes the client follows
	digest   uint64  // of that list, in the beat before it was read
	current  bool    // the source was ready then
	peers    []*peer // in random order, so that clients spread over a large fleet
	retiring []*stream
	dirty    bool // the calls must be told of a change
}

// peer is a learned node.
type peer struct {
	node
	zone     string
	attempt  *stream // nil unless the client is connecting or connected
	serves   bool    // it has been connected: calls may use it, or wait for it to return
	failures int
	redialAt time.Time
}

func newDiscovery(c *Client, limit int) *discovery {
	secure := slices.ContainsFunc(c.nodes, func(n *node) bool { return strings.HasPrefix(n.url, "https:") })
	return &discovery{client: c, limit: limit, secure: secure}
}

// run works until the client is closed.
func (d *discovery) run() {
	c, ticks := d.client, time.NewTicker(callstream.BeatEvery)
	defer ticks.Stop()
	for c.life.Err() == nil {
		changed := c.changed.next()
		d.refresh()
		d.observe()
		if seeded, settled := d.seeded(); settled {
			d.trim(seeded)
			d.connect(seeded)
		}
		d.publish()
		select {
		case <-changed:
		case <-ticks.C:
		case <-c.life.Done():
		}
	}
}

// refresh reads the list of nodes if it has changed. It stays with one source, since nodes may disagree for a moment.
func (d *discovery) refresh() {
	if s := d.source; s == nil || s.ctx.Err() != nil || !s.beat.Load().Ready {
		d.source = d.client.guide()
	}
	if d.source == nil {
		return
	}
	beat := d.source.beat.Load()
	if beat.Nodes == d.digest && (d.current || !beat.Ready) {
		return
	}
	list := d.client.askDirectory(d.source, &callstream.Request{Verb: callstream.ListNodes})
	if list == nil {
		d.source = nil
		return
	}
	d.merge(list.Nodes, beat.Ready)
	d.digest, d.current = beat.Nodes, beat.Ready
}

// merge adds the new nodes of a list. Known nodes keep their connections and their backoff. Only a current list can
// remove or change them: a node that is not ready may be cut off.
func (d *discovery) merge(nodes []callstream.Node, current bool) {
	listed := make(map[ident.NodeID]*peer, len(nodes))
	for _, n := range nodes {
		url, err := adminurl.Parse(n.Address, d.secure)
		if err == nil && n.ID != 0 {
			listed[n.ID] = &peer{node: node{url: url, learned: n.ID}, zone: n.Zone}
		}
	}
	d.peers = slices.DeleteFunc(d.peers, func(p *peer) bool {
		if now := listed[p.learned]; current && (now == nil || now.url != p.url) {
			d.retire(p)
			return true
		} else if current {
			p.zone = now.zone
		}
		delete(listed, p.learned)
		return false
	})
	for _, p := range listed {
		d.peers = slices.Insert(d.peers, rand.IntN(len(d.peers)+1), p)
	}
}
