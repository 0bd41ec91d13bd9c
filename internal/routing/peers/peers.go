// Package peers has what a node knows about the other nodes: which ones gossip hears, and what its own copy of the
// catalog says about them.
package peers

import (
	"net/netip"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/gossip"
	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/replica/engine/links"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

// Peers knows the other nodes of the fleet. Until Start it knows only what the catalog says.
type Peers struct {
	Self    ident.NodeID
	Catalog *catalog.Local
	Exec    scheduler.Exec
	// Links has what heartbeats show of the network. The host keeps it up to date.
	Links *links.Table
	// Gossip is set by Start.
	Gossip Gossip
	// Changes is raised when gossip reports a change.
	Changes scheduler.Signal
	// Started is when gossip started.
	Started time.Time

	unvouched Gossip        // what gossip itself says
	started   chan struct{} // closed by Start
	mu        sync.Mutex
	listed    map[ident.NodeID]entry
	refused   atomics.Pointer[refusals] // written under mu; nil until a process is refused
}

// entry says since when gossip should hear a node of the catalog. That is measured with this node's own clock, since
// the clocks of other nodes may differ.
type entry struct {
	entered int64 // when the node last entered the fleet, according to the catalog
	since   time.Time
}

// HearWithin is how long gossip may need until it hears a node, after this node or the other one has started. A node
// that is not heard after that time counts as missing.
const HearWithin = 10 * time.Second

// New returns a Peers that knows only the catalog until Start is called.
func New(self ident.NodeID, c *catalog.Local, x scheduler.Exec) *Peers {
	return &Peers{Self: self, Catalog: c, Exec: x, Links: links.New(self), started: make(chan struct{})}
}

// Start must be called once, when gossip has started.
func (p *Peers) Start(g Gossip) {
	p.unvouched = g
	p.Gossip, p.Started = withoutRefused{withVouched{g, p.Links}, p}, p.Exec.Now()
	close(p.started)
}

// Changed returns a channel that is closed by the next change in gossip.
func (p *Peers) Changed() scheduler.Event { return p.Changes.Wait() }

// Hears reports whether gossip hears a node. A node hears itself.
func (p *Peers) Hears(id ident.NodeID) bool {
	if id == p.Self {
		return true
	}
	m, ok := p.Gossip.Member(id)
	return ok && m.Alive
}

// Stays reports whether gossip hears a node that has not announced that it stops.
func (p *Peers) Stays(id ident.NodeID) bool {
	m, ok := p.Gossip.Member(id)
	return p.Hears(id) && (!ok || m.State != gossip.StateLeaving)
}

// HeardLately reports whether gossip hears a node, or lost it so recently that it may still run. It is false for a node
// that announced that it leaves. Gossip may not know yet a node of the catalog that has just joined.
func (p *Peers) HeardLately(id ident.NodeID) bool {
	if p.Hears(id) {
		return true
	}
	m, known := p.Gossip.Member(id)
	if c := p.Catalog.View(); !known && c != nil {
		if node, listed := c.Node(id); listed {
			m.Since = time.Unix(0, node.Since)
		}
	}
	return !m.Left && p.Exec.Now().Sub(m.Since) < HearWithin
}

// Active returns the other nodes that gossip hears and that are active or draining. It is enough if the catalog says
// so, since a change of state may not have arrived by gossip yet.
func (p *Peers) Active() []ident.NodeID {
	var out []ident.NodeID
	c := p.Catalog.View()
	listed := func(id ident.NodeID) bool {
		if c == nil {
			return false
		}
		node, ok := c.Node(id)
		return ok && (node.State == placement.Active || node.State == placement.Draining)
	}
	for _, m := range p.Gossip.Members() {
		says := m.Fleet != 0 && (m.State == gossip.StateActive || m.State == gossip.StateDraining)
		if m.Alive && m.Node != p.Self && (says || m.Fleet != 0 && m.State != gossip.StateLeaving && listed(m.Node)) {
			out = append(out, m.Node)
		}
	}
	return out
}

// Heard returns the other nodes of the fleet that gossip hears, also those that only call groups.
func (p *Peers) Heard() (nodes []ident.NodeID) {
	for _, m := range p.Gossip.Members() {
		if m.Alive && m.Node != p.Self && m.Fleet != 0 {
			nodes = append(nodes, m.Node)
		}
	}
	return nodes
}

// Addr returns the address at which a node accepts connections. The address from gossip is newer, so the one in the
// catalog is used only if gossip has none.
func (p *Peers) Addr(id ident.NodeID) (string, bool) {
	select {
	case <-p.started:
		if m, ok := p.Gossip.Member(id); ok && m.Wire != "" {
			return m.Wire, true
		}
	default:
	}
	return p.ListedAddr(id)
}

// ListedAddr returns the address at which a node accepts connections according to the catalog.
func (p *Peers) ListedAddr(id ident.NodeID) (string, bool) {
	if c := p.Catalog.View(); c != nil {
		if node, ok := c.Node(id); ok && node.Wire != "" {
			return node.Wire, true
		}
	}
	return "", false
}

// HeardAt returns the IP address at which the node gossips that accepts connections at addr, or "". It need not be
// the address of that name, because a machine can have several.
func (p *Peers) HeardAt(addr string) (ip string) {
	var gossips string
	if c := p.Catalog.View(); c != nil {
		for _, node := range c.Nodes() {
			if node.Wire == addr && !node.Forgotten {
				gossips = node.Gossip
			}
		}
	}
	select {
	case <-p.started:
		for _, m := range p.Gossip.Members() {
			if m.Wire == addr && (m.Alive || gossips == "") {
				gossips = m.Addr
			}
		}
	default:
	}
	if at, err := netip.ParseAddrPort(gossips); err == nil {
		return at.Addr().String()
	}
	return ""
}

// Processes returns all processes that claim to be a node, as far as gossip knows them.
func (p *Peers) Processes(id ident.NodeID) []gossip.Member {
	select {
	case <-p.started:
		return p.Gossip.Processes(id)
	default:
		return nil
	}
}

// Name returns the name of a node in the catalog, or "" if the catalog does not list it. It returns false while this
// node has no copy of the catalog.
func (p *Peers) Name(id ident.NodeID) (string, bool) {
	c := p.Catalog.View()
	if c == nil {
		return "", false
	}
	node, _ := c.Node(id)
	return node.Name, true
}

// JustStarted reports whether this node started so recently that it may not have heard all others yet.
func (p *Peers) JustStarted() bool { return p.Exec.Now().Sub(p.Started) < HearWithin }

// Follow records which nodes of the catalog gossip should hear from now on.
func (p *Peers) Follow(nodes []catalog.Node) {
	now, next := p.Exec.Now(), make(map[ident.NodeID]entry, len(nodes))
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := range nodes {
		node := &nodes[i]
		if node.State != placement.Active && node.State != placement.Joining {
			continue
		}
		e := entry{entered: max(node.Since, node.Returned), since: now}
		if before, ok := p.listed[node.ID]; ok && before.entered == e.entered {
			e = before
		}
		next[node.ID] = e
	}
	p.listed = next
}

// Expected returns for how long gossip should have heard a node of the catalog.
func (p *Peers) Expected(id ident.NodeID) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if e, ok := p.listed[id]; ok {
		return p.Exec.Now().Sub(e.since)
	}
	return 0
}

// Starting reports whether a node of the catalog may be running although gossip does not hear it yet, because this node
// or the other one has just started. It returns false if gossip has heard the node and lost it since then.
func (p *Peers) Starting(node *catalog.Node) bool {
	if p.Hears(node.ID) || node.State != placement.Active && node.State != placement.Joining {
		return false
	}
	p.mu.Lock()
	e, ok := p.listed[node.ID]
	p.mu.Unlock()
	if !ok {
		return true // it entered after the last call of Follow
	}
	if m, known := p.Gossip.Member(node.ID); known && m.Since.After(e.since) {
		return false
	}
	return p.Exec.Now().Sub(e.since) < HearWithin
}

// Entering returns how many nodes are becoming active. A node tells its zone when it begins with that. One that has not become active
// soon after it started does not count.
func (p *Peers) Entering() (count int) {
	c := p.Catalog.View()
	for _, m := range p.Gossip.Members() {
		if !m.Alive || m.Node == p.Self || m.Zone == "" || m.State != gossip.StateInactive || p.Exec.Now().Sub(m.Since) >= HearWithin {
			continue
		}
		if c != nil {
			if node, listed := c.Node(m.Node); listed && node.State != placement.Joining {
				continue
			}
		}
		count++
	}
	return count
}
