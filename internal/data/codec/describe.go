package codec

import (
	"encoding/json"
	"reflect"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// Describe returns the shapes of the codec's type t and of all types inside it. That of t has the number 1.
func (c *Codec) Describe(t reflect.Type) relation.Shapes {
	d := describer{numbers: make(map[reflect.Type]int)}
	d.add(hint{c.layout, t})
	return d.shapes
}

type describer struct {
	shapes  relation.Shapes
	numbers map[reflect.Type]int // also of unfinished shapes
}

// add returns the number of a type's shape.
func (d *describer) add(h hint) int {
	if number, known := d.numbers[h.goType]; known {
		return number
	}
	d.shapes = append(d.shapes, relation.Shape{})
	number, column := len(d.shapes), h.column("")
	d.numbers[h.goType] = number

	h = h.pointee()
	shape := relation.Shape{Type: column.Type, Null: column.Null, Meaning: h.meaning()}
	switch {
	case h.is(reflect.Struct):
		for i, f := range h.fields {
			declared := h.goType.Field(f.index)
			aliases := slices.DeleteFunc(slices.Compact([]string{declared.Name, jsonName(declared)}), func(name string) bool { return name == f.name })
			shape.Fields = append(shape.Fields, relation.ShapeField{
				Name: f.name, Aliases: aliases, Shape: d.add(h.field(i)), Embedded: declared.Anonymous, OmitEmpty: f.omitZero,
			})
		}
	case h.is(reflect.Slice, reflect.Array, reflect.Map) && !h.isBytes():
		shape.Elem = d.add(hint{h.elem, h.goType.Elem()})
	}
	d.shapes[number-1] = shape
	return number
}

func (h hint) meaning() relation.Meaning {
	switch {
	case h.goType == reflect.TypeFor[time.Duration]():
		return relation.MeansDuration
	case h.goType == reflect.TypeFor[json.RawMessage]():
		return relation.MeansRawJSON
	case h.itself == asBinary && readsText(h.goType):
		return relation.MeansBinary
	case h.isNullable():
		return relation.MeansNullable
	}
	return ""
}

// isNullable recognizes sql.NullString, its relatives, and the types of database drivers that follow their pattern.
func (h hint) isNullable() bool {
	if !h.is(reflect.Struct) || len(h.fields) != 2 || h.fields[1].name != "Valid" || !h.field(1).is(reflect.Bool) {
		return false
	}
	return reflect.PointerTo(h.goType).Implements(reflect.TypeFor[interface{ Scan(any) error }]())
}
