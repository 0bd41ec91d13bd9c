// Package resting begins and describes members straight from the disk, without a Raft core or a state. A member begins
// as an unloaded one if it has nothing to do when its node starts, or if it is new and gets a Seed.
//
// Its calls wait for the disk, so any goroutine but an event loop may make them. A Resumer belongs to one goroutine.
package resting

import (
	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// Node is what this package needs of a node.
type Node struct {
	ID    ident.NodeID
	Disk  *durable.Disk
	Peers *liveness.Peers
	Add   func(ident.GroupID, *residency.Unloaded) // see residency.Table.AddUnloaded
	// Objects has the names of the types whose groups are objects.
	Objects map[string]bool
	// DueOfMark is applier.DueOfMark for a declared type.
	DueOfMark func(typeName string, mark store.Due) (due int64, known bool)
}

// mayFollow reports whether the record of a member that was not loaded yet may take messages. Only a core knows what a
// member with a lease has promised.
func (n *Node) mayFollow(typeName string, s *store.Snapshot, c *consensus.Configuration, lease durable.Lease) bool {
	return n.Objects[typeName] && s.Size <= durable.LongSnapshot && !c.Joint() && lease == durable.Lease{}
}

// firstLease returns the lease of an encoded group.Config, and the longest one if that cannot be read.
func firstLease(config []byte) durable.Lease {
	c, err := rsm.DecodeConfig(config)
	if err != nil {
		return durable.LongestLease
	}
	return durable.LeaseOf(c)
}
