package records

import (
	"errors"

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
	small, tail, ok := n.Disk.OpenFoldable(store.Key{Group: g, Member: u.Common.Member}, u.Index)
	if !ok {
		return s, nil, errNeedsLoad
	}
	s = small.Snapshot
	id, err := n.Identity(g, u)
	if err == nil {
		body, err = rsm.Fold(id, small.Body.Bytes(), s.Index, tail.Entries)
	}
	s.Index, s.Term, s.Size, s.CRC = u.Index, tail.Term, int64(len(body)), 0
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
