package codec

import (
	"reflect"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// KeyColumn returns the column of a field of the codec's type t, and the field's index for reflect. The field is named as in a Go selector, so it may
// be promoted, or follow the names of the embedded structs that contain it. The index is nil if no such field is stored. The column has no Type if
// the field encodes itself, because then its cells may have another order than its values.
func (c *Codec) KeyColumn(t reflect.Type, selector string) (column relation.Column, index []int) {
	h, embedded := hint{c.layout, t}, true
	var path []string
	for name := range strings.SplitSeq(selector, ".") {
		if !embedded || !h.pointee().is(reflect.Struct) {
			return column, nil
		}
		declared, found := h.pointee().goType.FieldByName(name)
		if !found {
			return column, nil
		}
		for _, position := range declared.Index {
			h = h.pointee()
			i := slices.IndexFunc(h.fields, func(f field) bool { return f.index == position })
			if i < 0 || h.isNullable() && path != nil {
				return column, nil
			}
			h, path = h.field(i), append(path, h.fields[i].name)
		}
		index, embedded = append(index, declared.Index...), declared.Anonymous
	}
	column = h.column(strings.Join(path, relation.PathSeparator))
	if h.itself != 0 && h.itself != asTime || column.Type == relation.List {
		column.Type = ""
	}
	return column, index
}
