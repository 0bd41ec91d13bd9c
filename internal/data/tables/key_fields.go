package tables

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/internal/data/edit"
	"github.com/raftfleet/raftfleet/internal/data/relation"
	"github.com/raftfleet/raftfleet/internal/data/rows"
)

// A program may declare which fields make up the key of a table, so that a scan can skip rows. But the key function is opaque, and rows may be older than
// the declaration. So KeysOf compares the two for every row, and one difference ends all trust in the declaration, in this process. A leader calls KeysOf
// for each row that it writes, and KeyChecks does so for all others. Once those checks are complete, the declaration is proven for the whole table.

// keyFields is what a table has beside Table.KeyFields.
type keyFields struct {
	types   []relation.Type // see codec.Codec.KeyColumn
	refuted atomic.Bool
}

// DeclareKeyFields sets t.KeyFields from the names of Go fields. KeysOf must pass each row and its key to the function that it returns.
// Rows are passed as pointers.
func DeclareKeyFields(t *Table, names []string, key func(row any) []byte) (check func(row any, key []byte), err error) {
	rowType, declared := t.Form.Type(), new(keyFields)
	var parts []keyPart
	var stored, kinds []string
	for _, name := range names {
		column, index := t.Form.Codecs[t.Form.Version].KeyColumn(rowType, name)
		if index == nil {
			return nil, fmt.Errorf("%s stores no top-level field %q, and no struct that it embeds does", rowType, name)
		}
		own, err := partsOf(rowType.FieldByIndex(index).Type, index)
		if err != nil || len(own[0].path) > len(index) {
			return nil, fmt.Errorf("the field %s is no integer, boolean, string, bytes or time", name)
		}
		if column.Type == relation.Integer && own[0].kind == "uint" { // a narrow one
			column.Type = relation.Unsigned
		}
		parts, kinds = append(parts, own[0]), append(kinds, own[0].kind)
		stored, declared.types = append(stored, column.Field), append(declared.types, column.Type)
	}
	if shape := strings.Join(kinds, ","); shape != t.KeyShape {
		return nil, fmt.Errorf("the key is (%s), and the fields are (%s): name one field for each part of the key", t.KeyShape, shape)
	}
	fits := func(row any, key []byte) bool {
		v := reflect.ValueOf(row).Elem()
		for _, part := range parts {
			if _, err := v.FieldByIndexErr(part.path); err != nil { // an embedded pointer is nil
				return false
			}
		}
		return bytes.Equal(key, appendParts(make([]byte, 0, 64), v, parts))
	}
	for _, part := range parts {
		for _, sample := range []int64{0, 1, -2, 0x0123456789abcdef} {
			row := reflect.New(rowType).Elem()
			for _, other := range parts {
				allocate(row, other.path)
			}
			edit.SetSample(row.FieldByIndex(part.path), sample, 1)
			pointer := row.Addr().Interface()
			if !fits(pointer, key(pointer)) {
				return nil, fmt.Errorf("the key function does not return just %s, unchanged and in this order, for the row %+v", strings.Join(names, ", "), row)
			}
		}
	}
	t.KeyFields, t.keyFields = stored, declared
	return func(row any, key []byte) {
		if !fits(row, key) {
			declared.refuted.Store(true)
		}
	}, nil
}

// allocate replaces the nil pointers on the way to a field.
func allocate(v reflect.Value, index []int) {
	for _, i := range index {
		if v.Kind() == reflect.Pointer && v.IsNil() {
			v.Set(reflect.New(v.Type().Elem()))
		}
		v = reflect.Indirect(v).Field(i)
	}
}

// ProveKeyFields reports whether every stored row has the key that its KeyFields give. It begins the checks of the table, as a query does.
func (k *KeyChecks) ProveKeyFields(t *Table, from rows.Reader) bool {
	if k == nil || t.keyFields == nil {
		return false
	}
	k.Follow(from.Total().Sum)
	if _, err := Reading(from, k).Begin(new(Schema)).open(t, nil); err != nil {
		return false
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	c := k.of(t)
	return c != nil && len(c.misfits) == 0 && !slices.Contains(c.left, t.Name) && !t.keyFields.refuted.Load()
}

// Readable returns an error if an object has stored the table with another key, or as another kind.
func (t *Table) Readable(from rows.Reader) error {
	_, err := t.record(from)
	return err
}

// KeyRange returns a range with at least the rows whose KeyFields are within bounds. Use it only after ProveKeyFields.
func (t *Table) KeyRange(b relation.Bounds) rows.Range {
	var prefix []byte
	types := t.keyFields.types
	for _, v := range b.Equal[:min(len(b.Equal), len(types))] {
		longer, ok := appendBound(prefix, types[0], v)
		if !ok {
			return everything.Prefix(prefix)
		}
		prefix, types = longer, types[1:]
	}
	r := everything.Prefix(prefix)
	if len(types) == 0 {
		return r
	}
	if low, ok := appendBound(prefix, types[0], b.Low); ok {
		r = r.From(low)
	}
	if high, ok := appendBound(prefix, types[0], b.High); ok {
		r = r.Through(high)
	}
	return r
}

// appendBound returns a copy of a key with one more part. It returns false unless cells compare with the value as their keys compare with that part.
func appendBound(key []byte, t relation.Type, v relation.Value) (_ []byte, ok bool) {
	key, integer := slices.Clip(key), v.Class == relation.IntegerClass
	switch t {
	case relation.Boolean:
		return append(key, byte(v.Int)), integer && (v.Int == 0 || v.Int == 1)
	case relation.Integer:
		return appendInt(key, v.Int), integer
	case relation.Unsigned:
		return binary.BigEndian.AppendUint64(key, uint64(v.Int)), integer && v.Int >= 0
	case relation.Text:
		return appendText(key, string(v.Bytes)), v.Class == relation.TextClass
	case relation.Blob:
		return appendText(key, string(v.Bytes)), v.Class == relation.BlobClass
	case relation.Time:
		text := string(v.Bytes)
		if len(text) == len(time.DateOnly) { // no cell sorts between a date and its midnight
			text += " 00:00:00"
		}
		at, err := time.Parse(time.DateTime, text)
		exact := err == nil && v.Class == relation.TextClass && string(relation.TimeOf(at).Bytes) == text
		return binary.BigEndian.AppendUint32(appendInt(key, at.Unix()), uint32(at.Nanosecond())), exact
	}
	return nil, false
}
