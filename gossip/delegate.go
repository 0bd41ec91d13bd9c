package gossip

import (
	"fmt"
	"log/slog"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/loglimit"
)

// delegate receives the callbacks of memberlist. memberlist holds its own lock during most of
// them, so they must not call memberlist, block, or log while they hold Gossip.mu.
type delegate struct {
	g *Gossip
	// self is the name of the instance that calls. After an instance was shut down, its running
	// probes fail, and it declares those nodes dead. Such calls are ignored.
	self string
}

var (
	_ memberlist.Delegate      = delegate{}
	_ memberlist.EventDelegate = delegate{}
	_ memberlist.AliveDelegate = delegate{}
	_ memberlist.MergeDelegate = delegate{}
	_ memberlist.PingDelegate  = delegate{}
)

// NodeMeta returns this node's metadata.
func (d delegate) NodeMeta(int) []byte {
	d.g.mu.Lock()
	defer d.g.mu.Unlock()
	return d.g.encoded
}

// NotifyAlive refuses processes that are not nodes of this fleet. It is called for every alive
// message, also for old ones.
func (d delegate) NotifyAlive(n *memberlist.Node) error {
	_, meta, err := d.read(n)
	if err != nil {
		return err
	}
	g := d.g
	g.mu.Lock()
	if g.table.byName[n.Name] == nil && len(g.table.byName)+len(g.claims) >= processLimit {
		g.mu.Unlock()
		return errCrowd
	}
	ours := g.meta.Fleet
	refused := foreign(ours, meta.Fleet)
	if refused {
		g.hideForeign(n.Name)
	} else if meta.State == StateLeaving && g.table.leaving(n.Name) {
		g.changed()
	}
	g.mu.Unlock()
	if refused {
		return d.refuse(n, meta)
	}
	return nil
}

// NotifyMerge refuses to merge with a node of another fleet. A new node may know nodes of several
// fleets and passes them all on; NotifyAlive refuses those one by one.
func (d delegate) NotifyMerge(peers []*memberlist.Node) error {
	g := d.g
	var refused error
	accepted := 0
	for _, n := range peers {
		_, meta, err := d.read(n)
		if err != nil {
			refused = err
			continue
		}
		living := n.State == memberlist.StateAlive || n.State == memberlist.StateSuspect
		g.mu.Lock()
		if !living && meta.State == StateLeaving && g.table.leaving(n.Name) {
			g.changed()
		}
		otherFleet := living && foreign(g.meta.Fleet, meta.Fleet)
		dialed := g.joining[n.Address()] > 0
		self := n.Name == g.name
		if otherFleet {
			g.hideForeign(n.Name)
		}
		g.mu.Unlock()
		switch {
		case otherFleet:
			refused = d.refuse(n, meta)
			if dialed {
				return refused
			}
		case living && !self:
			accepted++
		}
	}
	if accepted > 0 {
		return nil
	}
	return refused
}

// hideForeign hides a known process that has joined another fleet. g.mu is held.
func (g *Gossip) hideForeign(name string) {
	p := g.table.byName[name]
	if p == nil || p.foreign {
		return
	}
	if g.table.hide(p) {
		g.transport.block(name)
	}
	g.changed()
}

func (d delegate) refuse(n *memberlist.Node, meta Meta) error {
	g := d.g
	ours := g.Self().Fleet
	g.noteForeign(n.Address(), meta)
	g.limited.Log(slog.LevelWarn, "fleet "+n.Address(), "refused a node of another fleet: check join addresses and keys",
		"node", meta.Node.String(), "name", meta.Name, "addr", n.Address(),
		"fleet", meta.Fleet.String(), "own_fleet", ours.String())
	return fmt.Errorf("%w: %s is in fleet %s, this node in %s", ErrForeignFleet, n.Address(), meta.Fleet, ours)
}

// read decodes the name and the metadata of a process.
func (d delegate) read(n *memberlist.Node) (started uint64, meta Meta, err error) {
	meta, err = decodeMeta(n.Meta)
	if err == nil {
		var node ident.NodeID
		node, started, err = parseProcessName(n.Name)
		if err == nil && node != meta.Node {
			err = fmt.Errorf("%w: %q says it is node %s", ErrMeta, n.Name, meta.Node)
		}
	}
	if err != nil {
		d.g.limited.Log(slog.LevelWarn, "meta "+n.Address()+loglimit.Kind(err.Error()), "refused something that gossips and is no node of this release",
			"addr", n.Address(), "name", n.Name, "reason", err.Error())
		return 0, Meta{}, err
	}
	return started, meta, nil
}

// NotifyJoin is called for a living process that was unknown or dead.
func (d delegate) NotifyJoin(n *memberlist.Node) { d.alive(n) }

// NotifyUpdate is called when a living process has new metadata.
func (d delegate) NotifyUpdate(n *memberlist.Node) { d.alive(n) }

func (d delegate) alive(n *memberlist.Node) {
	started, meta, err := d.read(n)
	if err != nil {
		return // cannot happen: NotifyAlive has refused invalid data
	}
	g := d.g
	g.mu.Lock()
	if d.self != g.name {
		g.mu.Unlock()
		return
	}
	g.transport.unmute(n.Name)
	g.heard(n, claim{started, meta, n.Address()})
	if meta.Node == g.meta.Node && started > g.started {
		g.checkTwin(n)
	}
	g.mu.Unlock()
}

// NotifyLeave is called when a process is dead or has left.
func (d delegate) NotifyLeave(n *memberlist.Node) {
	g := d.g
	g.mu.Lock()
	defer g.mu.Unlock()
	if d.self != g.name {
		return
	}
	g.transport.unblock(n.Name)
	delete(g.claims, n.Name)
	g.table.leave(n.Name, time.Now())
	g.changed()
	select {
	case g.lost <- struct{}{}:
	default:
	}
}

// NotifyPingComplete is called when a process has answered a probe over UDP.
func (d delegate) NotifyPingComplete(n *memberlist.Node, _ time.Duration, _ []byte) {
	d.g.mu.Lock()
	d.g.answered(n.Name)
	d.g.mu.Unlock()
	d.g.suspect(n.Name, false)
	d.g.answeredOverUDP(n.Name)
}

func (g *Gossip) suspect(name string, suspected bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	p := g.table.byName[name]
	if p == nil || !p.member.Alive || p.member.Suspect == suspected {
		return
	}
	p.member.Suspect = suspected
	g.changed()
}

// Gossip carries no other data.

func (delegate) AckPayload() []byte                { return nil }
func (delegate) NotifyMsg([]byte)                  {}
func (delegate) GetBroadcasts(int, int) [][]byte   { return nil }
func (delegate) LocalState(bool) []byte            { return nil }
func (delegate) MergeRemoteState(_ []byte, _ bool) {}
