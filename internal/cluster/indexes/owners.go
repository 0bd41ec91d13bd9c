package indexes

import (
	"bytes"
	"context"
	"slices"

	"github.com/raftfleet/raftfleet/internal/data/globalindex"
)

// Owners returns the rows that have some keys of a unique index now, by key. It claims nothing, and is no use of their
// objects.
func (s *Service) Owners(
	ctx context.Context, typeName string, shape globalindex.Shape, keys [][]byte,
) (map[string][]globalindex.Place, error) {
	keys = slices.DeleteFunc(slices.Clone(keys), func(key []byte) bool {
		return (&globalindex.Place{Key: key}).Check() != nil
	})
	slices.SortFunc(keys, bytes.Compare)
	owners := make(map[string][]globalindex.Place)
	c := census{Service: s, ignores: func(*globalindex.Place) bool { return false }}
	err := c.each(ctx, &globalindex.Shifts{Type: typeName, Shape: shape}, slices.CompactFunc(keys, bytes.Equal),
		func(key []byte, rows []globalindex.Place) {
			if len(rows) > 0 {
				owners[string(key)] = rows
			}
		})
	return owners, err
}
