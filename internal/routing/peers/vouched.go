package peers

import (
	"slices"

	"github.com/raftfleet/raftfleet/gossip"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/links"
)

// withVouched is gossip in which a node behind a broken link stays alive. Gossip would declare it dead again and again, and tell all other nodes so.
type withVouched struct {
	Gossip
	links *links.Table
}

func (g withVouched) Member(id ident.NodeID) (gossip.Member, bool) {
	m, ok := g.Gossip.Member(id)
	m.Alive = m.Alive || ok && !m.Left && g.links.View().Vouches(id)
	return m, ok
}

func (g withVouched) Members() []gossip.Member {
	all, v := g.Gossip.Members(), g.links.View()
	lost := func(m gossip.Member) bool { return !m.Alive && !m.Left && v.Vouches(m.Node) }
	if slices.ContainsFunc(all, lost) {
		all = slices.Clone(all)
		for i := range all {
			all[i].Alive = all[i].Alive || lost(all[i])
		}
	}
	return all
}
