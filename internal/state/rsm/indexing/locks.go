package indexing

import (
	"bytes"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/state/rsm/logentry"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/transaction"
)

// mayGet reports whether the object may get a unique key without another claim. A rewind has reserved its keys, and a lock holds back the change of its entry.
func (v *view) mayGet(index string, key []byte) bool {
	for _, w := range v.pendingWrites() {
		if _, added := w.added[globalindex.Key{Index: index, Key: string(key)}]; added && w.isLock() && !w.ends {
			return true
		}
	}
	return v.Ledger.Frozen()
}

// addPending adds to a finding which write is about to change whether the object has the key.
func (v *view) addPending(f *globalindex.Finding, key globalindex.Key) {
	rows := slices.Clone(f.Rows)
	for _, w := range v.pendingWrites() {
		rows = w.apply(key, rows)
		switch {
		case (len(rows) > 0) == (len(f.Rows) > 0):
			continue
		case w.isLock():
			f.Changer = w.transaction[:]
		default:
			f.Leaving = len(f.Rows) > 0 // a key that the entry takes has an open claim
		}
		return
	}
}

// pendingWrites returns the changes of the locks in their order, and then those of a trial.Early entry.
func (v *view) pendingWrites() []*pendingWrite {
	if v.pending != nil {
		return v.pending
	}
	for lock := range transaction.Locks(v.Ledger) {
		v.pending = append(v.pending, readWrite(lock.ID, logentry.RowsIn(lock.Requests), logentry.EndsIn(lock.Requests)))
	}
	if e := v.Early; e != nil && e.Index > v.Index {
		v.pending = append(v.pending, readWrite(protocol.ID{}, e.Changes, e.Ends))
	}
	return v.pending
}

// A pendingWrite has the changes of the object's own entries that are not applied yet. It is a rows.Writer.
type pendingWrite struct {
	transaction protocol.ID // zero for an entry
	ends        bool
	entries     map[ownEntry][]byte        // their new values, nil if they are removed
	added       map[globalindex.Key][]byte // the rows that get keys
}

type ownEntry struct{ index, entry string }

func readWrite(transaction protocol.ID, changes []byte, ends bool) *pendingWrite {
	w := &pendingWrite{transaction, ends, make(map[ownEntry][]byte), make(map[globalindex.Key][]byte)}
	_ = rows.Apply(changes, w) // the commit reports damage
	for e, value := range w.entries {
		if entry := []byte(e.entry); value != nil {
			key := keyIn(entry, value)
			w.added[globalindex.Key{Index: e.index, Key: string(key)}] = entry[len(key):]
		}
	}
	return w
}

func (w *pendingWrite) isLock() bool { return w.transaction != protocol.ID{} }

// apply returns the rows that have a key after the write, given those before it.
func (w *pendingWrite) apply(key globalindex.Key, before []globalindex.Row) []globalindex.Row {
	if w.ends {
		return nil
	}
	after := slices.DeleteFunc(before, func(r globalindex.Row) bool {
		_, changed := w.entries[ownEntry{key.Index, key.Key + string(r.Key)}]
		return changed
	})
	if row, added := w.added[key]; added {
		after = append(after, globalindex.Row{Key: row})
	}
	return after
}

func (w *pendingWrite) Set(space string, entry, value []byte) []byte {
	if index, is := strings.CutPrefix(space, entryPrefix); is {
		w.entries[ownEntry{index, string(entry)}] = bytes.Clone(value)
	}
	return nil
}

// Drop keeps the keys, since a pass makes their entries again.
func (*pendingWrite) Drop(string) (undo func()) { return nil }
