package tables

import (
	"bytes"
	"fmt"
	"slices"
)

// A KeySet has the keys of one row in one index, sorted and without duplicates. It is empty if the index leaves the row out.
type KeySet [][]byte

// NewKeySet sorts keys in place, and drops duplicates.
func NewKeySet(keys [][]byte) KeySet {
	slices.SortFunc(keys, bytes.Compare)
	return slices.CompactFunc(keys, bytes.Equal)
}

// Has reports whether a key is in the set.
func (s KeySet) Has(key []byte) bool {
	_, found := slices.BinarySearchFunc(s, key, bytes.Compare)
	return found
}

// Check returns an error if the row with a key cannot have these entries.
func (s KeySet) Check(rowKey []byte) error {
	size := 0
	for _, key := range s {
		if len(key) > MaxKeyBytes {
			return fmt.Errorf("a key of %d bytes, the limit is %d: %w", len(key), MaxKeyBytes, ErrLimit)
		}
		size += len(key) + len(rowKey)
	}
	if len(s) > MaxRowEntries || size > MaxRowEntryBytes {
		return fmt.Errorf("a row with %d keys, whose entries have %d bytes, the limits are %d keys and %d bytes: %w",
			len(s), size, MaxRowEntries, MaxRowEntryBytes, ErrLimit)
	}
	return nil
}
