package scan

import (
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/relation"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// addUniqueKeys adds the keys that the last row of a comparison would have, and returns their size. A row whose keys
// cannot be computed has none here, and fails in the edit itself.
func addUniqueKeys(to *relation.Comparison, t group.Type, table string, result func() ([]byte, error)) (size int) {
	row, err := result()
	if err != nil {
		return 0
	}
	for _, d := range globalindex.Of(typedef.Of(t)) {
		if !d.Unique || d.Table != table {
			continue
		}
		keys, _ := d.KeysOf(row)
		for _, key := range keys {
			to.UniqueKeys = append(to.UniqueKeys,
				relation.UniqueKey{Row: len(to.Verdicts) - 1, Index: d.Name, Key: tables.ShowKey(d.KeyShape, key), Encoded: key})
			size += 2 * len(key)
		}
	}
	return size
}
