package records

import (
	"errors"
	"math"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// errNeedsLoad says that only a loaded member can fold a tail.
var errNeedsLoad = errors.New("the tail cannot be folded without a load")

// ReadState returns the snapshot that a record would have after its committed entries. It writes nothing and runs no
// code of the program. After any error, load the member instead: that also finds out whether it is damaged.
func (n *Node) ReadState(g ident.GroupID, u *residency.Unloaded) (s store.Snapshot, body []byte, err error) {
	defer func() {
		if recover() != nil { // the same entry stops the loaded member, which reports the panic
			err = errNeedsLoad
		}
	}()
	key := store.Key{Group: g, Member: u.Common.Member}
	small := n.Disk.OpenSmall(key)
	if small == nil || small.Index > u.Index || n.Disk.Rows.Has(key) {
		return s, nil, errNeedsLoad
	}
	s = small.Snapshot
	tail, err := n.Disk.Log.Entries(durable.LogKey(key), s.Index+1, u.Index+1, math.MaxUint64)
	if err != nil || s.Index+uint64(len(tail)) != u.Index {
		return s, nil, errNeedsLoad
	}
	entries := make([][]byte, len(tail))
	for i, e := range tail {
		if consensus.EntryKind(e.Kind) == consensus.EntryConfig {
			return s, nil, errNeedsLoad
		}
		entries[i], s.Term = e.Data, e.Term
	}
	id, err := n.Identity(g, u)
	if err == nil {
		body, err = rsm.Fold(id, small.Body.Bytes(), s.Index, entries)
	}
	s.Index, s.Size, s.CRC = u.Index, int64(len(body)), 0
	return s, body, err
}

// fold prepares the snapshot that replaces the whole log of a record, including its vote and its mark.
func (n *Node) fold(g ident.GroupID, u *residency.Unloaded) (durable.Prepared, error) {
	key := store.Key{Group: g, Member: u.Common.Member}
	logged, _ := n.Disk.Log.Load(durable.LogKey(key))
	if logged.Last != u.Index || logged.State.Idle {
		return durable.Prepared{}, errNeedsLoad
	}
	s, body, err := n.ReadState(g, u)
	if err != nil {
		return durable.Prepared{}, err
	}
	mark := durable.MarkInLog(&logged)
	s.VoteTerm, s.Vote, s.Idle, s.Due = logged.State.Term, logged.State.Vote, mark.Index != 0, mark.Due
	w, err := n.Disk.CreateSmall(key, body)
	return durable.Prepared{Writer: w, Header: s}, err
}
