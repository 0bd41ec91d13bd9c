package durable

import (
	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// A Tail has the entries behind a snapshot.
type Tail struct {
	Entries [][]byte
	Term    uint64 // of the last entry, or of the snapshot if there is none
}

// longestFoldable limits the bytes of a Tail. It is far more than a record ever keeps.
const longestFoldable = 4 * LongSnapshot

// OpenFoldable returns a member's snapshot, and its entries from there up to last. It returns false if only a loaded
// member can apply them: they are large or cannot be read, the rows are on disk, or an entry changes the members.
func (d *Disk) OpenFoldable(k store.Key, last uint64) (small *SmallSnapshot, tail Tail, ok bool) {
	small = d.OpenSmall(k)
	if small == nil || small.Index > last || d.Rows.Has(k) {
		return nil, Tail{}, false
	}
	entries, err := d.Log.Entries(LogKey(k), small.Index+1, last+1, longestFoldable)
	if err != nil || small.Index+uint64(len(entries)) != last {
		return nil, Tail{}, false
	}
	tail = Tail{Entries: make([][]byte, len(entries)), Term: small.Term}
	for i, e := range entries {
		if consensus.EntryKind(e.Kind) == consensus.EntryConfig {
			return nil, Tail{}, false
		}
		tail.Entries[i], tail.Term = e.Data, e.Term
	}
	return small, tail, true
}
