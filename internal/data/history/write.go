package history

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/raftfleet/raftfleet/internal/data/rows"
)

// partBytes is the size at which a row of the log is complete, and at which a change is continued in another one.
const partBytes = 64 << 10

// A Writer changes a history during one evaluation.
type Writer struct {
	Record
	// Paused says that there is no room for history. Each change then only moves its beginning.
	Paused bool
	// MaxVersionBytes limits one version, unless it is 0.
	MaxVersionBytes int

	journal         *rows.Journal
	seen            map[string]bool // the keys of one change
	log             logRow          // the changes that are not stored yet
	change, version []byte          // memory
}

// NewWriter returns a writer that continues a record.
func NewWriter(j *rows.Journal, r Record) *Writer {
	return &Writer{Record: r, journal: j, seen: make(map[string]bool)}
}

// Save ends the evaluation. It stores the rest of the log, and the record if that has changed.
func (w *Writer) Save() {
	w.storeLog()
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
	w.log = logRow{}
	for !w.Empty() {
		w.dropOldest(why)
	}
	if w.journal.Size(gapSpace).Rows > 0 {
		w.journal.Drop(gapSpace)
	}
	w.Floor = max(w.Floor, at)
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
		case !Records(c.Space):
		case c.Dropped || skips != nil && skips(c.Space):
			if !slices.Contains(gaps, c.Space) {
				gaps = append(gaps, c.Space)
			}
		default:
			v := Version{Space: c.Space, Key: c.Key, Old: c.Old}
			if len(v.Old) > smallValue {
				v.New = w.journal.Get(c.Space, c.Key)
			}
			if all = append(all, v); slices.Contains(spaces, c.Space) {
				continue
			}
			left := w.journal.Size(c.Space).Rows
			if spaces = append(spaces, c.Space); left == 0 {
				gaps = append(gaps, Emptied(c.Space))
			}
			if c.Before.Rows != left {
				all = append(all, Version{Space: sizeSpace, Key: []byte(c.Space), Old: binary.AppendVarint(binary.AppendVarint(nil, c.Before.Rows), c.Before.Bytes)})
			}
		}
	}
	for _, space := range gaps {
		w.Floor = max(w.Floor, at)
		w.journal.Set(gapSpace, []byte(space), binary.BigEndian.AppendUint64(nil, uint64(at)))
	}
	return all
}

// Add records a change. Of several versions of a key, the first counts. If they need more than room bytes of the entry, it records nothing and
// returns false.
func (w *Writer) Add(at int64, label Label, versions []Version, room int) bool {
	if w.Paused {
		w.Restart(at, NoSpace)
		return true
	}
	in := w.place(at, versions)
	began, log, count := w.journal.Len(), w.log, w.Count
	clear(w.seen)
	for more := true; more; more = len(versions) > 0 {
		position := Position{at, w.Count}
		for w.change = label.Append(w.change[:0]); len(versions) > 0 && len(w.change) < partBytes; versions = versions[1:] {
			v := &versions[0]
			key := versionKey(v.Space, v.Key)
			if w.seen[string(key)] {
				continue
			} else if len(versions) > 1 {
				w.seen[string(key)] = true
			}
			left := min(cmp.Or(w.MaxVersionBytes, room), room-(w.journal.Len()-began)-len(w.log.changes))
			key = position.appendTo(key)
			if w.version = v.appendTo(w.version[:0], key, left); len(w.version) > left {
				w.journal.RollBack(began)
				w.log, w.Count = log, count
				return false
			}
			w.insert(in.versions, key, w.version)
			w.change = appendString(appendString(w.change, v.Space), v.Key)
		}
		if w.log.add(position, w.change); len(w.log.changes) >= partBytes {
			w.storeLog()
		}
		w.Count++
	}
	w.Floor = max(w.Floor, at)
	return true
}

func (w *Writer) storeLog() {
	if len(w.log.changes) > 0 {
		w.insert(w.slot(len(w.Segments)-1).log, w.log.first.appendTo(nil), w.log.changes)
		w.log = logRow{}
	}
}

// insert adds a row. Only a rewind reads the history in the evaluation that writes it.
func (w *Writer) insert(space string, key, value []byte) {
	if w.Rewind.Pending() {
		w.journal.Set(space, key, value)
	} else {
		w.journal.InsertUnseen(space, key, value)
	}
}
