package bootstrap

import (
	"context"
	"maps"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/routing/peers"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// Gossip keeps trying the address of every node that it has lost, and a fresh node there may join the fleet. Once the
// fleet has forgotten a node, its address may go to anybody, so every node must stop trying it. A forgotten node that
// returns finds the fleet by itself.

// roster tracks the nodes that this process has seen in the catalog: true while a node belongs to the fleet, and false
// from when it is forgotten until gossip has dropped it too.
type roster map[ident.NodeID]bool

func (r roster) update(nodes []catalog.Node, g peers.Gossip) {
	for id := range r {
		r[id] = false
	}
	for i := range nodes {
		r[nodes[i].ID] = !nodes[i].Forgotten
	}
	maps.DeleteFunc(r, func(id ident.NodeID, belongs bool) bool {
		_, known := g.Member(id)
		return !belongs && !known
	})
}

func (r roster) departed(id ident.NodeID) bool {
	belongs, seen := r[id]
	return seen && !belongs
}

// hearsCatalog reports whether this node's copy of the catalog has a leader, and so is kept up to date.
func (b *Bootstrap) hearsCatalog() bool {
	return b.Router.CatalogLeader() != 0
}

// forgetDeparted makes gossip forget the lost nodes that do not belong to the fleet. It reports whether it must be
// called again later, even if nothing changes.
func (b *Bootstrap) forgetDeparted(ctx context.Context, r roster) (again bool) {
	if b.Peers.Gossip.Self().Fleet == 0 {
		return false
	}
	for _, m := range b.Peers.Gossip.Members() {
		if m.Alive || r[m.Node] {
			continue
		}
		// A node that was never seen in the catalog may have registered only a moment ago.
		over := m.Left || b.Exec.Now().Sub(m.Since) >= peers.HearWithin
		if r.departed(m.Node) || over && (len(r) > 0 && b.hearsCatalog() || b.othersGaveUp(ctx, m.Node)) {
			b.Peers.Gossip.Forget(m.Node)
		} else {
			again = true
		}
	}
	return again
}

// othersGaveUp asks an active node whether the fleet has declared a node dead, or does not list it. Without an answer
// it returns false, because a node that is cut off needs all the addresses that it has.
func (b *Bootstrap) othersGaveUp(ctx context.Context, id ident.NodeID) bool {
	others := b.Peers.Active()
	if len(others) == 0 {
		return false
	}
	ctx, cancel := b.Exec.WithTimeout(ctx, time.Second)
	defer cancel()
	gone, err := b.askGivenUp(ctx, others[b.Rand(len(others))], id)
	return err == nil && gone
}
