package history

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/raftfleet/raftfleet/internal/state/delta"
	"github.com/raftfleet/raftfleet/internal/state/rows"
)

const (
	// maxVersionBytes leaves room for a version in a frame of a snapshot.
	maxVersionBytes = 7 << 20
	// partBytes is the size of the keys at which a change is continued in another one. Trimming removes whole changes.
	partBytes = 64 << 10
	// One step of trimming writes and reads about so much.
	trimBytes, trimReadBytes = 512 << 10, 8 << 20

	// A version of the state is a delta from the next one. It is whole if it is small, and after maxDeltas, so that a read applies few deltas.
	smallState, maxDeltas = 128, 64
)

// The first byte of a version of the state.
const (
	wholeState = iota
	deltaState
)

// A Version is what a key had before a change. Old is nil if it had nothing.
type Version struct {
	Space    string
	Key, Old []byte
}

// A Writer changes a history during one evaluation.
type Writer struct {
	Record
	// Paused says that there is no room for history. Each change then only moves its beginning.
	Paused bool

	journal *rows.Journal
	seen    map[string]bool // the keys of one change
}

// NewWriter returns a writer that continues a record.
func NewWriter(j *rows.Journal, r Record) *Writer {
	return &Writer{Record: r, journal: j, seen: make(map[string]bool)}
}

// Save stores the record if it has changed.
func (w *Writer) Save() {
	b, _ := recordCodec.Append(make([]byte, 0, 128), &w.Record) // it has nothing that can fail
	if !bytes.Equal(b, w.journal.Get(recordSpace, recordKey)) {
		w.journal.Set(recordSpace, recordKey, b)
	}
}

// Remove deletes the history with its record. The writer must not be used any more.
func (w *Writer) Remove() {
	w.Restart(0, Dropped)
	w.journal.Set(recordSpace, recordKey, nil)
}

// Restart drops all changes. The object is then known from a time on, which must not be before its last change.
func (w *Writer) Restart(at int64, why Cause) {
	for _, space := range changeSpaces {
		if w.journal.Size(space).Rows > 0 {
			w.journal.Drop(space)
		}
	}
	w.Floor, w.Oldest, w.Deltas = max(w.Floor, at), 0, 0
	w.begin(at, why)
}

func (w *Writer) begin(at int64, why Cause) {
	if at >= w.Since {
		w.Since, w.Cause = at, why
	}
}

// Overwritten appends the versions for the journal's changes from a count on. A space that was dropped, or for which skips returns true, gets none, and
// can no longer be read as of an earlier time.
func (w *Writer) Overwritten(all []Version, from int, at int64, skips func(space string) bool) []Version {
	var spaces, gaps []string
	for c := range w.journal.Changes(from) {
		switch {
		case Owns(c.Space):
		case c.Dropped || skips != nil && skips(c.Space):
			if !slices.Contains(gaps, c.Space) {
				gaps = append(gaps, c.Space)
			}
		default:
			if all = append(all, Version{c.Space, c.Key, c.Old}); slices.Contains(spaces, c.Space) {
				continue
			}
			if spaces = append(spaces, c.Space); c.Before.Rows != w.journal.Size(c.Space).Rows {
				all = append(all, Version{sizeSpace, []byte(c.Space), binary.AppendVarint(binary.AppendVarint(nil, c.Before.Rows), c.Before.Bytes)})
			}
		}
	}
	for _, space := range gaps {
		w.Floor = max(w.Floor, at)
		w.journal.Set(gapSpace, []byte(space), binary.BigEndian.AppendUint64(nil, uint64(at)))
	}
	return all
}

// StateVersion returns the version for a change of the encoded state.
func (w *Writer) StateVersion(old, now []byte) Version {
	v := Version{Space: StateSpace}
	if w.Deltas++; len(old) >= maxVersionBytes || len(old) > smallState && len(now) > 0 && w.Deltas <= maxDeltas {
		v.Old = delta.Append([]byte{deltaState}, now, old)
		return v
	}
	v.Old, w.Deltas = append([]byte{wholeState}, old...), 0
	return v
}

// Add records a change. Of several versions of a key, the first counts. If they need more than room bytes of the entry, the history begins anew.
func (w *Writer) Add(at int64, label Label, versions []Version, room int) {
	if w.Paused {
		w.Restart(at, NoSpace)
		return
	}
	began := w.journal.Len()
	clear(w.seen)
	var change []byte
	endPart := func() {
		w.journal.Insert(logSpace, Position{at, w.Count}.appendTo(nil), change)
		w.Count, change = w.Count+1, nil
	}
	for _, v := range versions {
		key := versionKey(v.Space, v.Key)
		if len(versions) > 1 {
			if w.seen[string(key)] {
				continue
			}
			w.seen[string(key)] = true
		}
		if len(v.Old) > maxVersionBytes || w.journal.Len()-began+len(v.Old) > room {
			w.journal.RollBack(began)
			w.Restart(at, TooLarge)
			return
		}
		w.journal.Insert(versionSpace, Position{at, w.Count}.appendTo(key), encodeVersion(v.Old))
		if change == nil {
			change = label.Append(make([]byte, 0, 96))
		}
		if change = appendString(appendString(change, v.Space), v.Key); len(change) > partBytes {
			endPart()
		}
	}
	if change != nil {
		endPart()
	}
	if w.Floor = max(w.Floor, at); w.Oldest == 0 {
		w.Oldest = at
	}
}

// TrimDue returns when an idle object should call Trim, 0 for never. It waits a little longer than the policy asks, so that one step removes much.
func (r *Record) TrimDue(from rows.Reader) (at int64, full bool) {
	if r.Oldest == 0 {
		return 0, false
	}
	return r.Oldest + int64(r.Policy.Keep+r.Policy.Keep/16), changeBytes(from) > r.Policy.MaxBytes()
}

// Trim removes some of the oldest changes, if they have left the window or the history is over its limit.
func (w *Writer) Trim(now int64) {
	due, full := w.TrimDue(w.journal)
	if due == 0 || due > now && !full {
		return
	}
	limit, began, read := w.Policy.MaxBytes(), w.journal.Len(), w.journal.Replaced()
	if changeBytes(w.journal) > 2*limit+64<<20 { // the steps do not keep up with very large commands
		w.Restart(w.Floor, Full)
		return
	}
	if full {
		limit -= min(limit/16, trimBytes)
	}
	for from := (Position{Time: w.Oldest}); ; {
		some := w.oldest(from)
		if len(some) == 0 {
			w.Oldest = 0
			return
		}
		for _, c := range some {
			why := Aged
			if c.Time > now-int64(w.Policy.Keep) {
				why = Full
			}
			if w.Oldest = c.Time; why == Full && changeBytes(w.journal) <= limit || w.journal.Len()-began > trimBytes || w.journal.Replaced()-read > trimReadBytes {
				return
			}
			for space, key := range c.Keys() {
				w.journal.Set(versionSpace, c.appendTo(versionKey(space, key)), nil)
			}
			w.journal.Set(logSpace, c.appendTo(nil), nil)
			w.begin(c.Time, why)
			from = c.Next()
		}
	}
}

// oldest returns a few changes from a position on.
func (w *Writer) oldest(from Position) (some []*Change) {
	for c := range Changes(w.journal, from, Position{}, false) {
		if some = append(some, c); len(some) == 64 {
			break
		}
	}
	return some
}
