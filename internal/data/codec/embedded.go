package codec

import (
	"bytes"
	"cmp"
	"errors"
	"maps"
	"reflect"
	"strings"

	"github.com/raftfleet/raftfleet/internal/base/feature"
)

// A struct inherits the marshal methods of a type that it embeds, and those know nothing of its other fields: struct{ time.Time; Cents int }
// would lose its cents. Reflection cannot tell inherited methods from the struct's own. So the encoder tries them: if the exported fields
// do not all come back, the value gets the wide form, an array of
//
//  1. what the methods wrote, or nil if they panic because an embedded pointer is nil;
//  2. a map from the names of the exported fields to their values.
//
// Other values keep the form of release 2, which cannot read the wide one.

// exportedField is a field that the wide form keeps.
type exportedField struct {
	name   string
	index  []int
	layout *layout
}

const codeWide = 0x92 // an array of two

var errWide = errors.New("the wide form of a struct is not allowed yet")

// Under returns the codec for a version of a group's rules. Without feature.WideCodec it is narrow: like release 2, it neither writes nor
// reads the wide form. Without feature.WholeFloats it rounds a big.Float. 0 stands for the newest version.
func (c *Codec) Under(rules int) *Codec {
	version := feature.Version(rules)
	if version == 0 || feature.WholeFloats.In(version) {
		return c
	}
	older := *c
	older.narrow, older.rounds = !feature.WideCodec.In(version), true
	return &older
}

// mayInherit reports whether a struct that encodes itself embeds a type that may have given it the methods.
func mayInherit(t reflect.Type) bool {
	for i := range t.NumField() {
		if f := t.Field(i); f.Anonymous {
			methods := f.Type
			if methods.Kind() != reflect.Pointer && methods.Kind() != reflect.Interface {
				methods = reflect.PointerTo(methods)
			}
			if methods.Implements(binaryMarshaler) || methods.Implements(textMarshaler) {
				return true
			}
		}
	}
	return false
}

// exportedFields returns the fields of such a struct that can be encoded, and those of the unexported structs that it embeds. It refuses
// nothing, since release 2 did not look at them.
func (b *builder) exportedFields(t reflect.Type, prefix string, index []int) (all []exportedField) {
	for i := range t.NumField() {
		f := t.Field(i)
		tag, _, _ := strings.Cut(f.Tag.Get("msgpack"), ",")
		name, at := prefix+cmp.Or(tag, f.Name), append(index[:len(index):len(index)], i)
		switch {
		case tag == "-":
		case f.IsExported():
			trial := *b // an error leaves unfinished layouts behind
			trial.known = maps.Clone(b.known)
			if l, err := trial.layout(f.Type, ""); err == nil {
				all = append(all, exportedField{name, at, l})
			}
		case f.Anonymous && f.Type.Kind() == reflect.Struct:
			all = append(all, b.exportedFields(f.Type, name+".", at)...)
		}
	}
	return all
}

// wide encodes an addressable struct that may have inherited its methods.
func (e *encoder) wide(l *layout, v reflect.Value) {
	own, back := encoder{}, reflect.New(v.Type()).Elem()
	var read error
	works := func() (works bool) {
		defer func() {
			if p := recover(); p != nil && !embedsPointer(v.Type()) {
				panic(p)
			}
		}()
		if own.byMethods(l, v); own.err == nil && !e.comparing {
			d := decoder{b: own.b, left: len(own.b), unclaimed: len(own.b)}
			d.byMethods(d.code(), l, back)
			read = d.err
		}
		return true
	}()
	if e.fail(own.err); e.err != nil {
		return
	}
	switch {
	case !works:
		own.b = []byte{codeNil}
	case !e.comparing && (read != nil || bytes.Equal(e.exported(l, v, true), e.exported(l, back, true))):
		raw(e, own.b)
		return
	}
	e.b = append(e.b, codeWide)
	raw(e, own.b)
	raw(e, e.exported(l, v, e.comparing))
}

func embedsPointer(t reflect.Type) bool {
	for i := range t.NumField() {
		if f := t.Field(i); f.Anonymous {
			if k := f.Type.Kind(); k == reflect.Pointer || k == reflect.Interface || k == reflect.Struct && embedsPointer(f.Type) {
				return true
			}
		}
	}
	return false
}

// exported returns the map of the wide form. If it is only for comparing, all structs inside are wide. To try each of them would double the
// work with each level.
func (e *encoder) exported(l *layout, v reflect.Value, comparing bool) []byte {
	inner := encoder{depth: e.depth + 1, rounds: e.rounds, comparing: comparing, whole: e.whole}
	inner.length(mapLength, len(l.exported))
	for _, f := range l.exported {
		text(&inner, f.name)
		inner.value(f.layout, v.FieldByIndex(f.index))
	}
	e.fail(inner.err)
	return inner.b
}

// wide decodes what follows codeWide.
func (d *decoder) wide(l *layout, v reflect.Value) {
	if d.narrow {
		d.fail("%w", errWide)
		return
	}
	if c := d.code(); c != codeNil {
		d.byMethods(c, l, v)
	}
next:
	for n := d.length(d.code(), mapLength, 2); n > 0 && d.err == nil; n-- {
		name := d.next(d.length(d.code(), textLength, 1))
		for _, f := range l.exported {
			if f.name == string(name) {
				field := v.FieldByIndex(f.index)
				field.SetZero()
				d.value(f.layout, field)
				continue next
			}
		}
		d.unknown(l, string(name))
	}
}
