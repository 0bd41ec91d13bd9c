package history

import (
	"github.com/raftfleet/raftfleet/internal/data/rows"
)

// A log entry normally carries the versions of its changes, so that followers apply it without reading a row. If a change has overwritten too much for
// that, the entry carries only a Derivation. Each replica then writes the versions itself, from the values that it is about to overwrite.
//
// All replicas must write the same bytes. So what derive writes is part of the cluster version, and must not change without a new one.

// A Derivation says where the versions of one change go.
type Derivation struct {
	Slot      uint8  `msgpack:"s"`
	Time      int64  `msgpack:"t"`
	Number    uint64 `msgpack:"n"` // of the first Position
	Operation string `msgpack:"o"`
	Token     string `msgpack:"b"`
	// Sum is the checksum of the rows that the leader has derived.
	Sum uint64 `msgpack:"c"`
}

// Derive records the versions of a change without adding them to the entry. Of several versions of a key, the first counts. It must be
// followed by an Add for the same change, which records the whole label. The evaluation cannot read the derived versions.
func (w *Writer) Derive(at int64, label Label, versions []Version) Derivation {
	in := w.place(at, versions)
	w.storeLog() // the changes in one row of the log have consecutive numbers
	d := Derivation{Slot: w.slotNumber(len(w.Segments) - 1), Time: at, Number: w.Count, Operation: label.Operation, Token: label.Token}
	sizes := make(map[string]rows.Size, 2)
	w.Count, d.Sum = d.derive(versions, func(space string, key, value []byte) {
		sizes[space] = sizes[space].With(space, key, value)
	})
	w.journal.Grow(in.versions, sizes[in.versions])
	w.journal.Grow(in.log, sizes[in.log])
	return d
}

// Apply writes the rows that Derive has left out of the entry. It returns false if they are not those of the leader.
func (d Derivation) Apply(versions []Version, to rows.Writer) bool {
	if d.Slot >= maxSegments {
		return false
	}
	_, sum := d.derive(versions, func(space string, key, value []byte) { to.Set(space, key, value) })
	return sum == d.Sum
}

// derive passes each row of the change to insert, which must not keep the value. It returns the next free number and the checksum of the rows.
// Values are stored whole, so the result does not depend on how deltas are computed.
func (d Derivation) derive(versions []Version, insert func(space string, key, value []byte)) (next, sum uint64) {
	var written rows.Size
	write := func(space string, key, value []byte) {
		written = written.With(space, key, value)
		insert(space, key, value)
	}
	in, label := slots[d.Slot], Label{Operation: d.Operation, Token: d.Token}
	position, seen := Position{d.Time, d.Number}, make(map[string]bool, len(versions))
	var value []byte
	for ; len(versions) > 0; position = position.Next() {
		change := label.Append(nil)
		for ; len(versions) > 0 && len(change) < partBytes; versions = versions[1:] {
			v := Version{Space: versions[0].Space, Key: versions[0].Key, Old: versions[0].Old}
			key := versionKey(v.Space, v.Key)
			if seen[string(key)] {
				continue
			}
			seen[string(key)] = true
			value = v.appendTo(value[:0], key, 0)
			write(in.versions, position.appendTo(key), value)
			change = appendString(appendString(change, v.Space), v.Key)
		}
		var row logRow
		row.add(position, change)
		write(in.log, position.appendTo(nil), row.changes)
	}
	return position.Number, written.Sum
}
