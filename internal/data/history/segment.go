package history

import (
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/raftfleet/raftfleet/internal/data/rows"
)

// Changes are stored in a few segments, each with a space for its log and one for its versions. Only the newest segment is written, and trimming drops the
// oldest as a whole. To delete versions one by one would cost as much as to write them.
const (
	// A segment is complete when it has this share of the window or of the size limit.
	segmentShare = 4
	// maxSegments is only reached while nothing is trimmed, or after changes of the policy.
	maxSegments = 8
)

// A Segment describes the changes of some time.
type Segment struct {
	Last   int64  `msgpack:"l"` // the time of the last one
	Spaces uint64 `msgpack:"s"` // the spaceBit of each space that has versions, so that reads of the others need no search
}

func spaceBit(space string) uint64 { return 1 << (xxhash.Sum64String(space) % 64) }

// A slot has the names of a segment's spaces.
type slot struct {
	log      string // position → the changes of one entry from there on
	versions string // space, key, position → what the change has overwritten
}

// The segments take these in turn.
var slots = func() (all [maxSegments]slot) {
	for i := range all {
		all[i] = slot{"\x01l" + string(rune('0'+i)), "\x01v" + string(rune('0'+i))}
	}
	return all
}()

func (s slot) bytes(in rows.Reader) int64 { return in.Size(s.log).Bytes + in.Size(s.versions).Bytes }

// slot returns that of Segments[i].
func (r *Record) slot(i int) slot { return slots[r.slotNumber(i)] }

func (r *Record) slotNumber(i int) uint8 { return uint8((int(r.First) + i) % maxSegments) }

// A placed segment can be read without the record.
type placed struct {
	Segment
	slot
}

func (s placed) has(space string) bool { return s.Spaces&spaceBit(space) != 0 }

// segmentsFrom returns those that have changes at or after a time, the oldest first.
func (r *Record) segmentsFrom(at int64) (some []placed) {
	for i, s := range r.Segments {
		if s.Last >= at {
			some = append(some, placed{s, r.slot(i)})
		}
	}
	return some
}

// Bytes returns the part of the rows that is history.
func Bytes(from rows.Reader) int64 {
	n := from.Size(recordSpace).Bytes + from.Size(gapSpace).Bytes
	for _, s := range slots {
		n += s.bytes(from)
	}
	return n
}

// place counts a change in the newest segment, or in a new one, and returns its slot.
func (w *Writer) place(at int64, versions []Version) slot {
	n := len(w.Segments)
	if n == 0 || n < maxSegments &&
		(time.Duration(at-w.Opened) >= w.Policy.Keep/segmentShare || w.slot(n-1).bytes(w.journal) >= w.Policy.MaxBytes()/segmentShare) {
		w.storeLog()
		w.Segments, w.Opened = append(w.Segments, Segment{}), at
		n++
	}
	newest := &w.Segments[n-1]
	newest.Last = max(newest.Last, at)
	for i := range versions {
		newest.Spaces |= spaceBit(versions[i].Space)
	}
	return w.slot(n - 1)
}

// dropOldest drops a segment. The history then begins with the last change that it had.
func (w *Writer) dropOldest(why Cause) {
	w.journal.Drop(w.slot(0).log)
	w.journal.Drop(w.slot(0).versions)
	w.begin(w.Segments[0].Last, why)
	w.Segments, w.First = w.Segments[1:], (w.First+1)%maxSegments
}

// TrimDue returns when the oldest segment leaves the window, 0 if there is none, and whether the history is over its limit.
func (r *Record) TrimDue(from rows.Reader) (at int64, full bool) {
	if r.Empty() {
		return 0, false
	}
	return r.Segments[0].Last + int64(r.Policy.Keep), Bytes(from) > r.Policy.MaxBytes()
}

// Trim drops the segments that have left the window, and more while the history is over its limit. Call it before Add.
func (w *Writer) Trim(now int64) {
	for {
		switch due, full := w.TrimDue(w.journal); {
		case due != 0 && due <= now:
			w.dropOldest(Aged)
		case full:
			w.dropOldest(Full)
		default:
			return
		}
	}
}
