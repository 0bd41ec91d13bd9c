package indexing

import (
	"strings"

	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/state/rsm/logentry"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/transaction"
)

// mayGet reports whether the object may get a unique key without another claim. A rewind has reserved its keys, and a lock holds back the change of its entry.
func (v *view) mayGet(index string, key []byte) bool {
	_, locked := v.takerOf(index, key)
	return locked || v.Ledger.Frozen()
}

// takerOf returns the first transaction whose lock gives the object a unique key.
func (v *view) takerOf(index string, key []byte) (taker protocol.ID, found bool) {
	if v.takers == nil && v.Ledger.Locked() {
		v.takers = make(map[globalindex.Key]protocol.ID)
		for lock := range transaction.Locks(v.Ledger) {
			added := make(addedEntries)
			_ = rows.Apply(logentry.RowsIn(lock.Requests), added) // the commit reports damage
			for _, k := range added {
				if _, earlier := v.takers[k]; !earlier {
					v.takers[k] = lock.ID
				}
			}
		}
	}
	taker, found = v.takers[globalindex.Key{Index: index, Key: string(key)}]
	return taker, found
}

// addedEntries is a rows.Writer that collects the keys of the object's own entries, by space and entry.
type addedEntries map[[2]string]globalindex.Key

func (a addedEntries) Set(space string, entry, value []byte) []byte {
	if index, is := strings.CutPrefix(space, entryPrefix); is && value == nil {
		delete(a, [2]string{space, string(entry)})
	} else if is {
		a[[2]string{space, string(entry)}] = globalindex.Key{Index: index, Key: string(keyIn(entry, value))}
	}
	return nil
}

// Drop keeps the keys, since a pass makes their entries again.
func (addedEntries) Drop(string) (undo func()) { return nil }
