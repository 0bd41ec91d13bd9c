// Package builds answers what a group may do while its nodes run different builds of the program: which commands all members can run, which
// behavior they share, and which shape of the state a majority reads. It decides only from what the nodes have published. Any goroutine may use it.
package builds

import (
	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/appversion"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
)

// Nodes knows the builds of all nodes.
type Nodes struct {
	Here      ident.NodeID
	Own       *appversion.Build        // nil outside of a fleet
	Published func() *appversion.Fleet // must not lock
	Peers     *liveness.Peers
}

// Mixed returns the builds of the nodes, or nil if all have the types of this one. It takes no lock and allocates nothing.
func (n *Nodes) Mixed() *appversion.Fleet {
	if n.Own != nil {
		if builds := n.Published(); !builds.AllLike(n.Own) {
			return builds
		}
	}
	return nil
}

// RunsOwnBuild reports whether a node has published the same build as this one, or all builds have the same types.
func (n *Nodes) RunsOwnBuild(node ident.NodeID) bool {
	builds := n.Mixed()
	if builds == nil {
		return true
	}
	p, ok := builds.Of(node)
	return ok && p.ID() == n.Own.ID()
}

// OwnType returns what this node publishes of a type, nil if that says nothing about its operations.
func (n *Nodes) OwnType(name string) *appversion.Type {
	if n.Own != nil {
		if t := n.Own.Type(name); t != nil && !t.Opaque {
			return t
		}
	}
	return nil
}

// LacksType stands for the type in a build that does not have it.
var LacksType = new(appversion.Type)

// TypeOn returns a type as the build of a node has it, and whether the node is up. The type is nil if the node has published nothing, or has started
// again since: it may have been rolled back. What a node that is down has published last still counts.
func (n *Nodes) TypeOn(node ident.NodeID, name string) (t *appversion.Type, up bool) {
	b, up := n.Own, true
	if node != n.Here {
		published, _ := n.Published().Of(node)
		p := n.Peers.Of(node)
		if b, up = published.Build, p.Up(); up && p.Boot != 0 && p.Boot != published.Boot {
			b = nil
		}
	}
	if b == nil {
		return nil, up
	}
	if t = b.Type(name); t == nil {
		t = LacksType
	}
	return t, up
}

// VotersOf returns a type in the builds of a configuration's voters.
func (n *Nodes) VotersOf(c *consensus.Configuration, name string) (voters appversion.Voters) {
	for _, members := range [...][]consensus.Member{c.Voters, c.Outgoing} {
		if len(members) > 0 {
			set := make([]*appversion.Type, len(members))
			for i, v := range members {
				set[i], _ = n.TypeOn(ident.NodeID(v.Node), name)
			}
			voters = append(voters, set)
		}
	}
	return voters
}

// Suits reports whether the build of a node serves all calls to a group that this node's build may serve. Otherwise the group should not move its
// leadership there: the node would hand it back.
func (n *Nodes) Suits(node ident.NodeID, typeName string, c *consensus.Configuration) bool {
	own := n.OwnType(typeName)
	if own == nil || n.Mixed() == nil {
		return true
	}
	next, _ := n.TypeOn(node, typeName)
	return next == nil || n.VotersOf(c, typeName).Replaces(next, own)
}
