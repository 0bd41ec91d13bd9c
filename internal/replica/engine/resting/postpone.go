package resting

import (
	"github.com/vmihailenco/msgpack/v5"

	"github.com/raftfleet/raftfleet/consensus"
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
	small := n.Disk.OpenSmall(stored.Key)
	if small == nil || n.Disk.Rows.Has(stored.Key) {
		return false
	}
	tail, ok := n.committedTail(stored.Key, small.Index, logged)
	var r durable.Record
	if !ok || msgpack.Unmarshal(stored.Record, &r) != nil {
		return false
	}
	var s rsm.State
	err := s.Replay(n.Identity(&r.Spec), small.Body.Bytes(), small.Index, tail)
	sum := s.Summary()
	return err == nil && s.Sealed == 0 && !sum.Transacts && !sum.Frozen && sum.Holder == protocol.ID{}
}

// committedTail returns the entries behind a snapshot, or false unless all are committed and none changes the members.
func (n *Node) committedTail(k store.Key, snapshot uint64, logged *wal.Recovered) (tail [][]byte, ok bool) {
	if logged.Last == snapshot {
		return nil, true
	}
	if logged.Base > snapshot || logged.Last < snapshot || logged.State.Commit < logged.Last {
		return nil, false
	}
	entries, err := n.Disk.Log.Entries(durable.LogKey(k), snapshot+1, logged.Last+1, durable.LongSnapshot)
	for _, e := range entries {
		if consensus.EntryKind(e.Kind) == consensus.EntryConfig {
			return nil, false
		}
		tail = append(tail, e.Data)
	}
	return tail, err == nil && snapshot+uint64(len(tail)) == logged.Last
}
