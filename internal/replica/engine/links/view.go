package links

import (
	"cmp"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// A Link is the state of the network between this node and a peer.
type Link struct {
	Node      ident.NodeID
	Boot      uint64        // of the process that has sent the last heartbeat
	RoundTrip time.Duration // the median of the last heartbeats; 0 if it is unknown, as for a node of release 5
	Silent    bool          // this node does not hear the peer
	Unheard   bool          // it does, but the peer does not hear this node
	Lossy     bool          // many heartbeats are late, although neither node is busy, or all take very long
	BadFor    time.Duration // since when one of those three has been true
	Steady    bool          // none of them has been true for a while
	// Avoided says that the link has been broken lately for some seconds, so leaders keep away from its ends.
	Avoided bool
	// Flaps says that it keeps breaking, as when only small packets pass and each new connection works for a moment.
	Flaps bool
	// Relay is the node that calls go through, or 0 if they go directly.
	Relay ident.NodeID
}

// IsBad reports whether the link fails now. Without a Relay, the peer may be down, or this node may be cut off.
func (l Link) IsBad() bool { return l.Silent || l.Unheard || l.Lossy }

// A View has the links at one moment. It never changes.
type View struct {
	links    []Link // by node
	outlier  bool
	troubled map[ident.NodeID]bool
	missed   map[ident.NodeID]int            // how many nodes do not hear each node
	avoided  map[ident.NodeID][]ident.NodeID // for each end of an avoided link, the other ends in ascending order
}

// note adds what a node says of its links. Call sort after the last one.
func (v *View) note(from ident.NodeID, troubles []trouble) {
	for _, t := range troubles {
		if v.troubled == nil {
			v.troubled, v.avoided = make(map[ident.NodeID]bool), make(map[ident.NodeID][]ident.NodeID)
			v.missed = make(map[ident.NodeID]int)
		}
		if t.is&silent != 0 {
			v.missed[t.node]++
		}
		if v.troubled[t.node] = true; t.is&avoided != 0 {
			v.avoided[from] = append(v.avoided[from], t.node)
			v.avoided[t.node] = append(v.avoided[t.node], from)
		}
	}
}

func (v *View) sort() {
	for node, ends := range v.avoided {
		slices.Sort(ends)
		v.avoided[node] = slices.Compact(ends)
	}
}

// All returns the links in the order of their nodes. The caller must not change them.
func (v *View) All() []Link { return v.links }

// To returns the link to a node, and whether that is a peer.
func (v *View) To(node ident.NodeID) (Link, bool) {
	if i, found := slices.BinarySearchFunc(v.links, node, func(l Link, node ident.NodeID) int { return cmp.Compare(l.Node, node) }); found {
		return v.links[i], true
	}
	return Link{}, false
}

// Relay returns the node through which calls to another node should go, or 0.
func (v *View) Relay(to ident.NodeID) ident.NodeID {
	if !v.troubled[to] {
		return 0
	}
	l, _ := v.To(to)
	return l.Relay
}

// Vouches reports whether a node runs although a link to it is broken. Gossip cannot tell: its probes through third nodes time out across regions.
func (v *View) Vouches(node ident.NodeID) bool {
	if !v.troubled[node] {
		return false
	}
	l, known := v.To(node)
	return known && (l.Relay != 0 || !l.Silent && l.Boot != 0) // a new peer is not silent at first, even if it is dead
}

// Hears reports whether this node and a process exchange heartbeats.
func (v *View) Hears(node ident.NodeID, boot uint64) bool {
	l, _ := v.To(node)
	return l.Boot == boot && l.RoundTrip != 0 && !l.Silent && !l.Unheard
}

// IsOutlier reports whether most links of this node are lossy, while its peers have fewer such links. Then the fault is probably at this end.
func (v *View) IsOutlier() bool { return v.outlier }

// AvoidedBy returns the other ends of a node's avoided links, in ascending order. The caller must not change them.
func (v *View) AvoidedBy(node ident.NodeID) []ident.NodeID { return v.avoided[node] }

// AvoidsAny reports whether any link of a node is avoided.
func (v *View) AvoidsAny(node ident.NodeID) bool { return len(v.avoided[node]) > 0 }

// Avoids reports whether the link between any two nodes is avoided.
func (v *View) Avoids(a, b ident.NodeID) bool { return contains(v.avoided[a], b) }

// ReachesAll reports whether a node has no avoided link to any of some other nodes.
func (v *View) ReachesAll(node ident.NodeID, others []ident.NodeID) bool {
	return !slices.ContainsFunc(others, func(other ident.NodeID) bool { return v.Avoids(node, other) })
}

// Relayed returns the peers that are called through a relay.
func (v *View) Relayed() (nodes []ident.NodeID) {
	for _, l := range v.links {
		if l.Relay != 0 {
			nodes = append(nodes, l.Node)
		}
	}
	return nodes
}

// missedByMany is how many nodes must miss another one until it is suspected. One or two may be cut off themselves.
const missedByMany = 3

// Suspected returns the ends of avoided links, and the nodes that several others do not hear, in no order.
func (v *View) Suspected() []ident.NodeID {
	var nodes []ident.NodeID
	for node, ends := range v.avoided {
		if len(ends) > 1 || len(v.avoided[ends[0]]) == 1 { // otherwise the fault is at the other end
			nodes = append(nodes, node)
		}
	}
	for node, count := range v.missed {
		if count >= missedByMany {
			nodes = append(nodes, node)
		}
	}
	return nodes
}
