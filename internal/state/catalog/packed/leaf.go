package packed

import (
	"encoding/binary"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// Content is what a table stores under a name.
type Content[S comparable] struct {
	ID     ident.GroupID // 0 if the row is found only by its name
	Shared S             // stored once for each leaf
	Value  []byte        // a write copies it, and a reader must not change it
}

// A Row is what a read returns.
type Row[S comparable] struct {
	Content[S]
	prefix string
	suffix []byte
}

// Name returns the name as a new string.
func (r *Row[S]) Name() string { return r.prefix + string(r.suffix) }

// AppendName appends the name to b.
func (r *Row[S]) AppendName(b []byte) []byte { return append(append(b, r.prefix...), r.suffix...) }

type entry[S comparable] struct {
	name string
	Content[S]
}

// A leaf never changes. Each of its rows has these bytes, in which lengths and the ID are varints:
//
//	length, the name without the prefix, length of the rest, ID, position in shared (1 byte), value
type leaf[S comparable] struct {
	prefix string // of all names
	data   []byte
	shared []S
	rows   int
}

// CommonPrefix returns how many bytes at the start of a and b are equal.
func CommonPrefix[T string | []byte](a, b T) (n int) {
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return n
}

func newLeaf[S comparable](rows []entry[S]) *leaf[S] {
	l := &leaf[S]{rows: len(rows)}
	if len(rows) > 0 {
		l.prefix = strings.Clone(rows[0].name[:CommonPrefix(rows[0].name, rows[len(rows)-1].name)])
	}
	data := make([]byte, 0, 4096)
	for _, row := range rows {
		if !slices.Contains(l.shared, row.Shared) {
			l.shared = append(l.shared, row.Shared)
		}
		data = l.appendRow(data, row.name, row.Content)
	}
	l.data = slices.Concat(data)
	return l
}

func (l *leaf[S]) appendRow(b []byte, name string, c Content[S]) []byte {
	head := binary.AppendUvarint(make([]byte, 0, binary.MaxVarintLen64+1), uint64(c.ID))
	head = append(head, byte(slices.Index(l.shared, c.Shared)))
	b = binfmt.AppendStrings(b, name[len(l.prefix):])
	b = binary.AppendUvarint(b, uint64(len(head)+len(c.Value)))
	return append(append(b, head...), c.Value...)
}

// field returns the bytes whose length is stored at an offset, and the offset after them.
func field(data []byte, at int) (b []byte, next int) {
	length, size := uint64(data[at]), 1
	if length >= 0x80 {
		length, size = binary.Uvarint(data[at:])
	}
	next = at + size + int(length)
	return data[at+size : next : next], next
}

// read fills in the row at an offset, and returns the offset of the next row.
func (l *leaf[S]) read(at int, row *Row[S]) int {
	row.suffix, at = field(l.data, at)
	rest, next := field(l.data, at)
	id, size := binfmt.Uvarint(rest)
	row.prefix, row.ID, row.Shared, row.Value = l.prefix, ident.GroupID(id), l.shared[rest[size]], rest[size+1:]
	return next
}

// search returns the offsets between which the row of a name lies. If it has none, both are where it would be.
func (l *leaf[S]) search(name string) (from, to int) {
	wanted, inside := strings.CutPrefix(name, l.prefix)
	if !inside && name < l.prefix {
		return 0, 0
	}
	for ; inside && from < len(l.data); from = to {
		suffix, at := field(l.data, from)
		_, to = field(l.data, at)
		switch {
		case string(suffix) < wanted:
		case string(suffix) == wanted:
			return from, to
		default:
			return from, from
		}
	}
	return len(l.data), len(l.data)
}

// searchID returns the offset of a row that the leaf has.
func (l *leaf[S]) searchID(id ident.GroupID) (from int) {
	for {
		_, at := field(l.data, from)
		rest, next := field(l.data, at)
		if found, _ := binfmt.Uvarint(rest); found == uint64(id) {
			return from
		}
		from = next
	}
}

func (l *leaf[S]) unpack(from, to int) []entry[S] {
	var row Row[S]
	rows := make([]entry[S], 0, min(l.rows, to-from))
	for from < to {
		from = l.read(from, &row)
		rows = append(rows, entry[S]{row.Name(), row.Content})
	}
	return rows
}

// with returns a leaf that has a row between two offsets. It must have the prefix, and a shared value of the leaf.
func (l *leaf[S]) with(from, to int, name string, c Content[S]) *leaf[S] {
	next := *l
	next.data = slices.Concat(l.data[:from], l.appendRow(make([]byte, 0, 256), name, c), l.data[to:])
	if from == to {
		next.rows++
	}
	return &next
}

func (l *leaf[S]) without(from, to int) *leaf[S] {
	return &leaf[S]{l.prefix, slices.Concat(l.data[:from], l.data[to:]), l.shared, l.rows - 1}
}
