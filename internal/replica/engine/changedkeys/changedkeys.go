// Package changedkeys remembers which keys of large objects have changed, so that a backup can read only their rows.
//
// An object has a log with a record for each entry that has changed its rows: the keys, and the checksum of the rows
// before the entry. A record is added only if that checksum is the one with which the log ends. Otherwise the rows
// have changed in another way, for example by a snapshot from the leader, and the log starts over. So the keys
// between two checksums in a log are always complete. The logs belong to the node, and outlast the unloading of a
// replica.
package changedkeys

import (
	"encoding/binary"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/state/rsm/rowpatch"
)

// A log may use a sixteenth of the size of its rows, up to maxObjectBytes. Beyond that, it forgets its oldest
// records. When all logs together reach maxNodeBytes, each one forgets its older half.
const (
	shareOfRows    = 16
	maxObjectBytes = 32 << 20
	maxNodeBytes   = 128 << 20

	leastSegments = 8
	maxSegment    = 64 << 10
	trailerBytes  = 8 + 4
)

// Logs is safe for concurrent use. The zero value remembers nothing until Start is called.
type Logs struct {
	started atomic.Bool
	mu      sync.Mutex
	logs    map[ident.GroupID]*log
	bytes   int
}

type log struct {
	index    uint64   // of the last record's entry
	sum      uint64   // of the rows after it
	segments [][]byte // of records: notes sumBefore(8) lengthOfNotes(4). Bytes that were written never change
	bytes    int
}

// Start is called when a backup begins.
func (l *Logs) Start() { l.started.Store(true) }

// An Entry collects the keys that one entry changes.
type Entry struct {
	store  *rows.Memory
	before uint64
	notes  rows.Notes
}

var entries = sync.Pool{New: func() any { return new(Entry) }}

// Begin is called before an entry is applied to an object's rows, which may be nil. Unless it returns nil, call End
// afterward.
func (l *Logs) Begin(store *rows.Memory) *Entry {
	if store == nil || store.Total().Bytes < rowpatch.MinBytes || !l.started.Load() {
		return nil
	}
	e := entries.Get().(*Entry)
	e.store, e.before, e.notes.Changes = store, store.Total().Sum, e.notes.Changes[:0]
	store.NoteIn(&e.notes)
	return e
}

// End adds the record of the entry with an index. intact is false if the entry was not applied completely.
func (l *Logs) End(e *Entry, g ident.GroupID, index uint64, intact bool) {
	e.store.NoteIn(nil)
	if intact && len(e.notes.Changes) > 0 {
		l.add(g, index, e)
	}
	clear(e.notes.Changes) // an erase could not reach the pool
	if e.store = nil; cap(e.notes.Changes) <= maxSegment {
		entries.Put(e)
	}
}

func (l *Logs) add(g ident.GroupID, index uint64, e *Entry) {
	l.mu.Lock()
	defer l.mu.Unlock()
	own, after := l.logs[g], e.store.Total()
	if own != nil && index <= own.index { // a replica that is loaded applies its log again
		return
	}
	if own == nil || own.sum != e.before {
		own = l.startOver(g)
	}
	own.index, own.sum = index, after.Sum
	limit := int(min(after.Bytes/shareOfRows, maxObjectBytes))
	l.bytes += own.append(e, min(limit/leastSegments, maxSegment))
	for own.bytes > limit {
		l.trim(g, 1)
	}
	if l.bytes > maxNodeBytes {
		l.halve()
	}
}

func (l *Logs) startOver(g ident.GroupID) *log {
	if l.logs == nil {
		l.logs = make(map[ident.GroupID]*log)
	}
	l.forget(g)
	l.logs[g] = new(log)
	return l.logs[g]
}

// append adds a record, and returns by how many bytes the log has grown.
func (o *log) append(e *Entry, segmentBytes int) (grown int) {
	notes, last := e.notes.Changes, len(o.segments)-1
	if need := len(notes) + trailerBytes; last < 0 || need > cap(o.segments[last])-len(o.segments[last]) {
		grown = max(need, min(segmentBytes, max(o.bytes, 512))) // most objects are seldom changed
		o.segments, o.bytes, last = append(o.segments, make([]byte, 0, grown)), o.bytes+grown, last+1
	}
	record := binary.LittleEndian.AppendUint64(append(o.segments[last], notes...), e.before)
	o.segments[last] = binary.LittleEndian.AppendUint32(record, uint32(len(notes)))
	return grown
}

// halve spares the logs that have only one segment, if the others free enough.
func (l *Logs) halve() {
	for roundUp := 0; l.bytes > maxNodeBytes/4*3; roundUp = 1 {
		for g, own := range l.logs {
			l.trim(g, (len(own.segments)+roundUp)/2)
		}
	}
}

// trim forgets the oldest segments of a log.
func (l *Logs) trim(g ident.GroupID, segments int) {
	own := l.logs[g]
	for _, s := range own.segments[:segments] {
		own.bytes, l.bytes = own.bytes-cap(s), l.bytes-cap(s)
	}
	if own.segments = slices.Delete(own.segments, 0, segments); len(own.segments) == 0 {
		delete(l.logs, g)
	}
}

// Forget drops the log of an object.
func (l *Logs) Forget(g ident.GroupID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.forget(g)
}

func (l *Logs) forget(g ident.GroupID) {
	if own := l.logs[g]; own != nil {
		l.trim(g, len(own.segments))
	}
}

// Between returns the keys at which the rows with a digest may differ from those with a checksum, or false if they
// are not known.
func (l *Logs) Between(g ident.GroupID, from rowpatch.Digest, to uint64) (rows.Keys, bool) {
	keys := make(rows.Keys)
	if rowpatch.DigestOf(to) == from {
		return keys, true
	}
	sum, segments := l.read(g)
	sawFrom, sawTo := rowpatch.DigestOf(sum) == from, sum == to
	var between [][]byte
	for _, s := range slices.Backward(segments) {
		for len(s) > 0 && !(sawFrom && sawTo) {
			end := len(s) - trailerBytes
			begin, before := end-int(binary.LittleEndian.Uint32(s[end+8:])), binary.LittleEndian.Uint64(s[end:])
			if sawFrom || sawTo {
				between = append(between, s[begin:end])
			}
			sawFrom, sawTo = sawFrom || rowpatch.DigestOf(before) == from, sawTo || before == to
			s = s[:begin]
		}
	}
	if !sawFrom || !sawTo {
		return nil, false
	}
	for _, notes := range between {
		if rows.Apply(notes, keys) != nil {
			return nil, false
		}
	}
	return keys, true
}

// read returns a log as it is now, so that a long search holds up no entry.
func (l *Logs) read(g ident.GroupID) (sum uint64, segments [][]byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if own := l.logs[g]; own != nil {
		return own.sum, slices.Clone(own.segments)
	}
	return 0, nil
}
