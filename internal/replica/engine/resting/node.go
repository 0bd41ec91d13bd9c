// Package resting begins and describes members straight from the disk, without a Raft core or a state. A member begins
// as an unloaded one if it has nothing to do when its node starts, or if it is new and has a Seed.
//
// Its calls wait for the disk, so any goroutine but an event loop may make them. A Resumer belongs to one goroutine.
package resting

import (
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// Node is what this package needs of a node.
type Node struct {
	ID    ident.NodeID
	Disk  *durable.Disk
	Peers *liveness.Peers
	Add   func(ident.GroupID, *residency.Unloaded) // see residency.Table.AddUnloaded
	// DecodeConfig is rsm.DecodeConfig with a cache.
	DecodeConfig func([]byte) (group.Config, error)
	Identity     func(*durable.Spec) program.Identity
	// Types has those of this build, by name.
	Types map[string]*Type
}

// A Type is what records need to know of a group.Type.
type Type struct {
	group.Type
	isObject    bool
	removeAfter func() time.Duration // calls the program once
}

// TypesOf returns the value of Node.Types.
func TypesOf(declared []group.Type) map[string]*Type {
	types := make(map[string]*Type)
	for _, t := range declared {
		own := &Type{Type: t, removeAfter: sync.OnceValue(func() time.Duration { return removeAfterOf(t) })}
		if d := typedef.Of(t); d != nil {
			own.isObject, _ = d.Object()
		}
		types[t.TypeName()] = own
	}
	return types
}

// removeAfterOf returns the shortest time if the program panics. Its records are then loaded, and report the panic.
func removeAfterOf(t group.Type) (d time.Duration) {
	defer func() {
		if recover() != nil {
			d = time.Nanosecond
		}
	}()
	return program.RemoveAfter(t.NewMachine())
}

// mayFollow reports whether the record of a member that was not loaded yet may take messages. Only a core knows what a
// member with a lease has promised.
func (t *Type) mayFollow(s *store.Snapshot, c *consensus.Configuration, lease durable.Lease) bool {
	return t.isObject && s.Size <= durable.LongSnapshot && !c.Joint() && lease == durable.Lease{}
}

// firstLease returns the lease of an encoded group.Config, and the longest one if that cannot be read.
func (n *Node) firstLease(config []byte) durable.Lease {
	c, err := n.DecodeConfig(config)
	if err != nil {
		return durable.LongestLease
	}
	return durable.LeaseOf(c)
}
