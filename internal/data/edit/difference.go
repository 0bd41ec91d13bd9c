package edit

import "github.com/raftfleet/raftfleet/internal/data/relation"

// A Difference is what an edit would do to one row or state.
type Difference struct {
	relation.Verdict
	Key    []byte
	Stored int // the size of the stored row
	// Entries counts the index entries and stream items that the edit would write or remove. EntryBytes is the size of their keys, and of the
	// items that they may push out of their streams.
	Entries, EntryBytes int
	// Result encodes the row or state as the edit would store it, until the next row is compared. It is nil if the edit
	// stores nothing.
	Result func() ([]byte, error)
}

// History needs about so many bytes for a changed row or an entry, beside the old value. It has each key twice.
const rowOverhead, entryOverhead = 60, 50

// HistoryBytes returns about the most that the change adds to a history. It is less if only a small part of a large row changes.
func (d *Difference) HistoryBytes() int64 {
	if d.Verdict == relation.Same {
		return 0
	}
	return int64(rowOverhead + 2*len(d.Key) + d.Stored + d.Entries*entryOverhead + d.EntryBytes)
}
