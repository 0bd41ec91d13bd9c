package tables

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"sync/atomic"

	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/data/codec"
	"github.com/raftfleet/raftfleet/internal/data/rows"
)

// recordSpace has a record under the name of each table and stream. Their rows are in the space of that name.
const recordSpace = ""

func indexSpace(table, index string) string { return table + "\x00" + index }

// duplicateSpace has the keys that several entries of a unique index have, for operators.
func duplicateSpace(indexSpace string) string { return indexSpace + "\x00" }

// A record is what an object has stored about a table or stream. It lets every build keep what others have begun. Records are shared: change only a clone.
type record struct {
	KeyShape string   `msgpack:"k"`
	Needs    []string `msgpack:"n,omitempty"` // those of all forms that were written

	Indexes []storedIndex `msgpack:"i,omitempty"`
	Feeds   []string      `msgpack:"f,omitempty"`

	Trimmed   Position   `msgpack:"t,omitempty"` // of the last item that is gone
	Consumers []consumer `msgpack:"c,omitempty"`
	// Salt is mixed into the incarnations, so that no other stream has the same positions, not even a later one of this name. See Leader.NamesStreams.
	Salt uint64 `msgpack:"s,omitempty"`

	// Left is nil unless a rewind has left the items of another object in the stream.
	Left *leftItems `msgpack:"l,omitempty"`

	Failure  string `msgpack:"e,omitempty"` // why the last upkeep has failed
	FailedAt int64  `msgpack:"a,omitempty"` // without a Failure: when trimming last had to wait for other builds
}

// A storedIndex has the entries of all rows with keys up to Cursor, and of those that were written since it began.
type storedIndex struct {
	Name       string    `msgpack:"n"`
	Form       IndexForm `msgpack:"f"`
	RowVersion int       `msgpack:"v"`
	Built      bool      `msgpack:"b,omitempty"`
	Cursor     []byte    `msgpack:"c,omitempty"`
	// Of a unique index.
	Duplicates int64 `msgpack:"d,omitempty"` // entries beyond the first of their key
	Enforced   bool  `msgpack:"e,omitempty"` // it was once ready, so the program relies on it
}

// A consumer has taken the items up to Done. Those up to Sent are in its effect, unless that is over.
type consumer struct {
	Name string `msgpack:"n"`
	Done uint64 `msgpack:"d"`
	Sent uint64 `msgpack:"s"`
	// Keyed says that the key of the effect is the name of the stream. Otherwise it is empty, see Leader.NamesStreams.
	Keyed bool `msgpack:"k,omitempty"`
}

func (r *record) clone() *record {
	c := *r
	c.Needs, c.Indexes, c.Feeds, c.Consumers = slices.Clone(r.Needs), slices.Clone(r.Indexes), slices.Clone(r.Feeds), slices.Clone(r.Consumers)
	return &c
}

func (r *record) index(name string) *storedIndex {
	for i := range r.Indexes {
		if r.Indexes[i].Name == name {
			return &r.Indexes[i]
		}
	}
	return nil
}

func (r *record) hasConsumer(name string) bool {
	return slices.ContainsFunc(r.Consumers, func(c consumer) bool { return c.Name == name })
}

func mustCodec[T any]() *codec.Codec {
	c, err := codec.New(reflect.TypeFor[T](), true)
	if err != nil {
		panic(err)
	}
	return c
}

var recordCodec = mustCodec[record]()

// decodedRecord saves most operations the decoding.
type decodedRecord struct {
	encoded []byte
	record  *record
	among   atomic.Uint64 // the checksum of all records of an object that has this one, or 0
}

func decodeRecord(name string, b []byte) (*record, error) {
	r := new(record)
	if drift, err := recordCodec.DecodeDrift(b, r, false); err != nil || len(drift.Unknown) > 0 {
		return nil, fmt.Errorf("table %q was written by a later release: %w", name, ErrMismatch)
	}
	return r, nil
}

// StoredShape returns the KeyShape of a table or stream if a stored value is its record, and otherwise "". It needs no declaration.
func StoredShape(space string, key, value []byte) (string, error) {
	if space != recordSpace || value == nil {
		return "", nil
	}
	r, err := decodeRecord(string(key), value)
	if err != nil {
		return "", err
	}
	return r.KeyShape, nil
}

// unwritten is the record of all tables that were never written.
var unwritten record

// record returns what is stored about the table. Its KeyShape is empty if the table was never written. The result is
// shared, and must not be changed.
func (t *Table) record(from rows.Reader) (*record, error) {
	last, sum := atomics.Load(&t.last), recordsSum(from)
	if last != nil && sum != 0 && last.among.Load() == sum {
		return last.record, nil
	}
	b := from.Get(recordSpace, []byte(t.Name))
	if b == nil {
		return &unwritten, nil
	}
	if last != nil && bytes.Equal(last.encoded, b) {
		last.among.Store(sum)
		return last.record, nil
	}
	r, err := decodeRecord(t.Name, b)
	if err != nil {
		return nil, err
	}
	if r.KeyShape != t.KeyShape {
		return nil, &Unreadable{mismatch(t.Name, keyMark(r.KeyShape), fmt.Sprintf("its key is (%s), and (%s) in this build: a key cannot change, so copy the rows to a table of another name", r.KeyShape, t.KeyShape))}
	}
	atomics.Store(&t.last, &decodedRecord{encoded: b, record: r})
	return r, nil
}

// recordsSum returns the checksum of all records, or 0 if the reader does not know it. Each use of a table needs its record, and to compare the
// checksum is much cheaper than to read the record from a disk's cache.
func recordsSum(from rows.Reader) uint64 {
	if timed, ok := from.(*timedReader); ok {
		from = timed.Reader
	}
	if present, ok := from.(*rows.Memory); ok {
		return present.Size(recordSpace).Sum
	}
	return 0
}

// save stores a record if it has changed.
func (tx *Tx) save(name string, r *record) {
	b, _ := recordCodec.Append(nil, r) // it has nothing that can fail
	if !bytes.Equal(b, tx.rows.Get(recordSpace, []byte(name))) {
		tx.set(recordSpace, []byte(name), b)
	}
}
