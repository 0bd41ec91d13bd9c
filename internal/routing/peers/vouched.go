package peers

import (
	"slices"

	"github.com/raftfleet/raftfleet/gossip"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/links"
	"github.com/raftfleet/raftfleet/internal/transport/wire"
)

// withVouched is gossip in which a node stays alive if its heartbeats show that it runs. That matters behind a broken link, where gossip would declare
// it dead again and again, and if a firewall blocks only gossip.
type withVouched struct {
	Gossip
	links *links.Table
}

func (g withVouched) Member(id ident.NodeID) (gossip.Member, bool) {
	m, ok := g.Gossip.Member(id)
	m.Alive = m.Alive || ok && isVouched(m, g.links.View())
	return m, ok
}

func (g withVouched) Members() []gossip.Member {
	all, v := g.Gossip.Members(), g.links.View()
	lost := func(m gossip.Member) bool { return !m.Alive && isVouched(m, v) }
	if slices.ContainsFunc(all, lost) {
		all = slices.Clone(all)
		for i := range all {
			all[i].Alive = all[i].Alive || lost(all[i])
		}
	}
	return all
}

func isVouched(m gossip.Member, v *links.View) bool {
	return !m.Left && (v.Vouches(m.Node) || v.Hears(m.Node, m.Boot))
}

// WithoutGossip returns the nodes that gossip has lost for a while, although the links to them work.
func (p *Peers) WithoutGossip() (out []ident.NodeID) {
	v := p.Links.View()
	for _, m := range p.unvouched.Members() {
		if l, _ := v.To(m.Node); !m.Alive && !m.Left && p.Exec.Now().Sub(m.Since) > HearWithin && v.Hears(m.Node, m.Boot) && l.Steady && !v.AvoidsAny(m.Node) {
			out = append(out, m.Node)
		}
	}
	return out
}

// Unreached returns the nodes whose connections for calls have failed, and those that gossip has lost although they
// have not left. Each of them is either down or behind a broken link.
func (p *Peers) Unreached(connections []wire.PeerStatus) (failed, lost []ident.NodeID) {
	for _, c := range connections {
		if c.Calls.Err != nil {
			failed = append(failed, c.Node)
		}
	}
	select {
	case <-p.started:
		for _, m := range p.unvouched.Members() {
			if !m.Alive && !m.Left {
				lost = append(lost, m.Node)
			}
		}
	default:
	}
	return failed, lost
}
