package dataedit

import (
	"bytes"
	"context"
	"slices"

	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// Indexes are the fleet's unique global indexes. See indexes.Service.
type Indexes interface {
	Prepare(ctx context.Context, types []string) error
	UniqueShapes() map[string][]globalindex.Shape
	Owners(ctx context.Context, typeName string, shape globalindex.Shape,
		keys [][]byte) (map[string][]globalindex.Place, error)
}

// compareKeys serves relation.Edit.CheckKeys.
func (ed *Editor) compareKeys(ctx context.Context, e *relation.Edit) ([]relation.Comparison, error) {
	if err := ed.Indexes.Prepare(ctx, []string{e.Table.Type}); err != nil {
		return nil, err
	}
	shapes := slices.DeleteFunc(ed.Indexes.UniqueShapes()[e.Table.Type], func(s globalindex.Shape) bool {
		return s.Table != e.Table.Source
	})
	if len(shapes) == 0 {
		return slices.Repeat([]relation.Comparison{{NoUniqueIndex: true}}, len(e.Changes)), nil
	}
	all, err := ed.Compare(ctx, e)
	if err != nil {
		return nil, err
	}
	keys := make(map[string][][]byte) // by index
	for i := range all {
		for _, k := range all[i].UniqueKeys {
			keys[k.Index] = append(keys[k.Index], k.Encoded)
		}
	}
	owners := make(map[string]map[string][]globalindex.Place)
	for _, shape := range shapes {
		if owners[shape.Name], err = ed.Indexes.Owners(ctx, e.Table.Type, shape, keys[shape.Name]); err != nil {
			return nil, err
		}
	}
	for i := range all {
		c := &all[i]
		// An index that only a canary has constrains nothing.
		c.UniqueKeys = slices.DeleteFunc(c.UniqueKeys, func(k relation.UniqueKey) bool { return owners[k.Index] == nil })
		for j := range c.UniqueKeys {
			k := &c.UniqueKeys[j]
			setOwner(k, owners[k.Index][string(k.Encoded)], e.Changes[i].Object, c.KeyHash(k.Row))
		}
	}
	return all, nil
}

// setOwner prefers the row itself, since an edit may keep a key that is a duplicate already.
func setOwner(k *relation.UniqueKey, owners []globalindex.Place, object string, row []byte) {
	for _, p := range owners {
		k.Taken, k.Owner, k.OwnerRow = true, p.Object, relation.AppendKeyHash(nil, p.Row)
		if k.Owner == object && bytes.Equal(k.OwnerRow, row) {
			return
		}
	}
}
