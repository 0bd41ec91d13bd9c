package dataimport

import (
	"hash/maphash"

	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// A Watch notices that an object was removed, ended or restored between two of its batches. What happens to an object
// after its last batch is a later change like any other. The tables of an export share one Watch.
type Watch struct {
	// Replaced is called with such objects. Its error stops the import.
	Replaced func(objects map[string]bool) error
	// IgnoreEarlierRuns leaves out the batches that were sent before an interruption.
	IgnoreEarlierRuns bool

	last map[uint64]lastSent // by a hash of the key and the object. A collision only causes a needless call
}

type lastSent struct {
	batch, life uint64
	knowsLife   bool
}

var watchSeed = maphash.MakeSeed()

func (w *Watch) skipped(b *batch, e relation.Edit) {
	if w != nil && !w.IgnoreEarlierRuns {
		w.note(b, e)
	}
}

func (w *Watch) sent(b *batch, e relation.Edit) error {
	if w == nil {
		return nil
	}
	if replaced := w.note(b, e); len(replaced) > 0 {
		return w.Replaced(replaced)
	}
	return nil
}

func (w *Watch) note(b *batch, e relation.Edit) (replaced map[string]bool) {
	if replaced = make(map[string]bool); w.last == nil {
		w.last = make(map[uint64]lastSent)
	}
	for _, c := range b.changes {
		id := maphash.Comparable(watchSeed, [2]string{e.Key, c.Object})
		now, told := b.continuity[c.Object]
		if last := w.last[id]; told && (now.PreviousBatch < last.batch || last.knowsLife && now.Life != last.life) {
			replaced[c.Object] = true
		}
		w.last[id] = lastSent{e.Batch, now.Life, told}
	}
	return replaced
}
