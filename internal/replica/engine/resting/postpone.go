package resting

import (
	"github.com/vmihailenco/msgpack/v5"

	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

// canWait reports whether a start may leave an object without a mark to the agenda. A row must be able to describe it,
// and no other group may be waiting for one of its transactions.
func (n *Node) canWait(stored *store.MemberRecord, logged *wal.Recovered) (can bool) {
	defer func() {
		if recover() != nil { // the loaded member reports the panic
			can = false
		}
	}()
	var r durable.Record
	if msgpack.Unmarshal(stored.Record, &r) != nil {
		return false
	}
	small, tail, ok := n.Disk.OpenFoldable(stored.Key, logged.Last)
	if !ok || len(tail.Entries) > 0 && logged.State.Commit < logged.Last {
		return false
	}
	var s rsm.State
	err := s.Replay(n.Identity(&r.Spec), small.Body.Bytes(), small.Index, tail.Entries)
	sum := s.Summary()
	return err == nil && s.Sealed == 0 && !sum.Transacts && !sum.Frozen && sum.Holder == protocol.ID{}
}
