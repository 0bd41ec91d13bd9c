// Package routes addresses consensus messages: it knows the node of each member of a group, and the header that names the group.
// A Table belongs to whoever drives the member's core.
package routes

import (
	"encoding/binary"
	"slices"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// MessageHeader is the size of the group's ID, with which a message between nodes begins. The receiver needs it to find the event
// loop. Then comes the message as the core encodes it, or an audit.Message.
const MessageHeader = 8

// AppendMessage encodes a message with its header.
func AppendMessage(dst []byte, g ident.GroupID, msg *consensus.Message) []byte {
	return consensus.AppendMessage(binary.LittleEndian.AppendUint64(dst, uint64(g)), msg)
}

// A Table knows the nodes of the other members of a group.
type Table struct {
	// near has the first voters once more. With many groups, each pointer on the way to the configuration is a cache miss. It may be outdated, since
	// a member never changes its node.
	near      [3]consensus.Member
	outsiders []consensus.Member // senders that are not in the configuration
}

// KeepNear makes the first voters quick to find.
func (r *Table) KeepNear(voters []consensus.Member) { clear(r.near[copy(r.near[:], voters):]) }

// ForgetOutsiders frees the memory of the senders that are not in the configuration.
func (r *Table) ForgetOutsiders() { r.outsiders = nil }

// NodeOf returns the node of a member, 0 if it is not known.
func (r *Table) NodeOf(core *consensus.Core, id consensus.MemberID) ident.NodeID {
	for _, p := range r.near {
		if p.ID == id {
			return ident.NodeID(p.Node)
		}
	}
	if p, ok := core.Configuration().Member(id); ok {
		return ident.NodeID(p.Node)
	}
	for _, s := range r.outsiders {
		if s.ID == id {
			return ident.NodeID(s.Node)
		}
	}
	return 0
}

// SpeaksFor reports whether a node may send messages of a member. A member never changes its node. The node of a member that
// is not in the configuration is remembered: this replica may not know yet that it was added.
func (r *Table) SpeaksFor(core *consensus.Core, node ident.NodeID, id consensus.MemberID) bool {
	if slices.Contains(r.near[:], consensus.Member{ID: id, Node: uint64(node)}) {
		return true
	}
	if known, ok := core.Configuration().Member(id); ok {
		return ident.NodeID(known.Node) == node
	}
	for i := range r.outsiders {
		if r.outsiders[i].ID == id {
			r.outsiders[i].Node = uint64(node)
			return true
		}
	}
	if len(r.outsiders) == 8 {
		r.outsiders = slices.Delete(r.outsiders, 0, 1)
	}
	r.outsiders = append(r.outsiders, consensus.Member{ID: id, Node: uint64(node)})
	return true
}

// Others returns the nodes of a configuration except here. It returns none for a nil configuration.
func Others(c *consensus.Configuration, here ident.NodeID) (nodes []ident.NodeID) {
	if c == nil {
		return nil
	}
	for _, p := range c.All() {
		if n := ident.NodeID(p.Node); n != here {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// KeepsLeadership reports whether a message keeps followers from electing another leader. A leader whose disk hangs must not
// send it.
func KeepsLeadership(k consensus.MessageKind) bool {
	return k == consensus.MsgAppend || k == consensus.MsgHeartbeat || k == consensus.MsgSleep
}

// FromLeader reports whether an encoded message keeps a leadership.
func FromLeader(b []byte) bool {
	return len(b) > MessageHeader && KeepsLeadership(consensus.MessageKind(b[MessageHeader]))
}
