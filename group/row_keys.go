package group

import (
	"bytes"

	"github.com/raftfleet/raftfleet/internal/data/tables"
)

// rowKeys computes the encoded keys that rows have in a table or an index. It takes rows as pointers. If the program
// gave no function, one and many are both nil.
type rowKeys struct {
	format  *tables.KeyFormat
	invalid error // why the type cannot be a key
	one     func(row any) []byte
	many    func(row any, buffer [][]byte) [][]byte // appends the keys
	where   func(row any) bool                      // nil for all rows
}

func newRowKeys(key any) *rowKeys {
	format, err := tables.NewKeyFormat(typeAt(key))
	return &rowKeys{format: format, invalid: err}
}

//go:noinline
func oneKey[K, R any](keyOf func(R) K) *rowKeys {
	k := newRowKeys((*K)(nil))
	if keyOf != nil {
		k.one = func(row any) []byte {
			key := keyOf(*row.(*R))
			return k.format.Encode(&key)
		}
	}
	return k
}

//go:noinline
func manyKeys[K, R any](keysOf func(R) []K) *rowKeys {
	k := newRowKeys((*K)(nil))
	if keysOf != nil {
		k.many = func(row any, buffer [][]byte) [][]byte {
			for _, key := range keysOf(*row.(*R)) {
				buffer = append(buffer, k.format.Encode(&key))
			}
			return buffer
		}
	}
	return k
}

func (k *rowKeys) missing() bool { return k.one == nil && k.many == nil }

// all returns the keys of a row. It puts them into an empty buffer if they fit.
func (k *rowKeys) all(row any, buffer [][]byte) tables.KeySet {
	switch {
	case k.where != nil && !k.where(row):
		return nil
	case k.many == nil:
		return append(buffer, k.one(row))
	}
	return tables.NewKeySet(k.many(row, buffer))
}

// finds reports whether a row has a key.
func (k *rowKeys) finds(row any, key []byte) bool {
	if k.many != nil {
		return k.all(row, nil).Has(key)
	}
	return (k.where == nil || k.where(row)) && bytes.Equal(k.one(row), key)
}
