// Package resting begins and describes members straight from the disk, without a Raft core or a state. A member begins
// as an unloaded one if it has nothing to do when its node starts, or if it is new and gets a Seed.
//
// Its calls wait for the disk, so any goroutine but an event loop may make them. A Resumer belongs to one goroutine.
package resting

import (
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
)

// Node is what this package needs of a node.
type Node struct {
	ID    ident.NodeID
	Disk  *durable.Disk
	Peers *liveness.Peers
	Add   func(ident.GroupID, *residency.Unloaded) // see residency.Table.AddUnloaded
}
