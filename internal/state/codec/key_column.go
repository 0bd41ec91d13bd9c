package codec

import (
	"reflect"

	"github.com/raftfleet/raftfleet/internal/state/relation"
)

// KeyColumn returns the column of a top-level field of the codec's type t, by its name in Go, and false if no such field is stored. The column has no
// Type if the field encodes itself, because then its cells may have another order than its values.
func (c *Codec) KeyColumn(t reflect.Type, goName string) (relation.Column, bool) {
	root := hint{c.layout, t}
	for i := 0; root.is(reflect.Struct) && i < len(root.fields); i++ {
		if t.Field(root.fields[i].index).Name != goName {
			continue
		}
		h := root.field(i)
		column := h.column(root.fields[i].name)
		if h.itself != 0 && h.itself != asTime || column.Type == relation.List {
			column.Type = ""
		}
		return column, true
	}
	return relation.Column{}, false
}
