package codec

import (
	"maps"
	"reflect"
	"slices"
	"sync"
)

// A result may contain structs that are also stored, and whose fields a build has renamed. The other end of the call
// may have any earlier build, which knows nothing of that. So the result has such a field under all of its names, with
// the former ones after all other fields of the struct. Every build finds the name that it knows, and skips the rest.

// A formerName is one that a field had in earlier builds.
type formerName struct {
	encoded string
	field   int
}

// Inheriting returns a codec for the same type that follows the renamed and dropped fields which other codecs declare
// for the structs inside it. It writes a renamed field under each of its names, and reads it under any. If there is
// nothing to inherit, it returns c. The result is not for DecodeDrift.
func (c *Codec) Inheriting(from []*Codec) *Codec {
	var declaring []*layout
	for _, other := range from {
		for _, l := range other.layout.structs() {
			if len(l.byName) > len(l.fields) || len(l.dropped) > 0 {
				declaring = append(declaring, l)
			}
		}
	}
	if len(declaring) == 0 {
		return c
	}
	next, _ := New(c.typ, false) // New has accepted the type before
	result := c
	for _, l := range next.layout.structs() {
		for _, other := range declaring {
			if other.typ == l.typ {
				l.inherit(other)
				result = next
			}
		}
		next.writesFormer = next.writesFormer || len(l.former) > 0
	}
	return result
}

// structs returns the structs that l is or contains.
func (l *layout) structs() (all []*layout) {
	seen := make(map[*layout]bool)
	var walk func(l *layout)
	walk = func(l *layout) {
		if l == nil || l.itself != 0 || seen[l] {
			return
		}
		seen[l] = true
		if l.kind == reflect.Struct {
			all = append(all, l)
		}
		walk(l.key)
		walk(l.elem)
		for _, f := range l.fields {
			walk(f.layout)
		}
	}
	walk(l)
	return all
}

func (l *layout) inherit(from *layout) {
	l.dropped = append(l.dropped, from.dropped...)
	for _, name := range slices.Sorted(maps.Keys(from.byName)) {
		if _, taken := l.byName[name]; !taken {
			var e encoder
			text(&e, name)
			l.byName[name] = from.byName[name]
			l.former = append(l.former, formerName{string(e.b), from.byName[name]})
		}
	}
}

// EncodeWithin returns the encoding of the value that v points to. If former names would make that longer than limit,
// it leaves them out. Each of them is then written only once, with a value of another type, so that a build which
// needs it fails to decode the bytes instead of reading zeros.
func (c *Codec) EncodeWithin(limit int, v any) ([]byte, error) {
	value := reflect.ValueOf(v).Elem()
	scratch := scratches.Get().(*[scratchSize]byte)
	defer scratches.Put(scratch)
	e := encoder{b: scratch[:0], narrow: c.narrow, rounds: c.rounds, repeatsUpTo: limit}
	err := e.encode(c.layout, value)
	defer clear(scratch[:min(len(e.b), scratchSize)]) // an erase could not reach it
	if err == nil && c.writesFormer && len(e.b) > limit {
		e = encoder{narrow: c.narrow, rounds: c.rounds, refused: make(map[*formerName]bool)}
		err = e.encode(c.layout, value)
	}
	if err != nil {
		return nil, err
	}
	if len(e.b) <= scratchSize {
		return append([]byte(nil), e.b...), nil
	}
	return e.b, nil
}

// Short values are encoded into a scratch buffer and then copied, which takes one allocation instead of several.
const scratchSize = 4 << 10

var scratches = sync.Pool{New: func() any { return new([scratchSize]byte) }}

// formerNames returns those that are written for a struct.
func (e *encoder) formerNames(l *layout, v reflect.Value) (names []*formerName) {
	for i := range l.former {
		name := &l.former[i]
		if f := &l.fields[name.field]; e.refused[name] || (f.omitted(e.whole) && v.Field(f.index).IsZero()) {
			continue
		}
		if e.refused != nil {
			e.refused[name] = true
		}
		names = append(names, name)
	}
	return names
}

func (e *encoder) formerFields(names []*formerName, l *layout, v reflect.Value) {
	for _, name := range names {
		f := &l.fields[name.field]
		e.b = append(e.b, name.encoded...)
		switch {
		case e.repeatsUpTo != 0 && len(e.b) > e.repeatsUpTo:
			return // these bytes are discarded. To go on would take exponential time if the field contains itself
		case e.refused == nil:
			e.value(f.layout, v.Field(f.index))
		case f.layout.isBool():
			text(e, "")
		default:
			e.b = append(e.b, codeTrue)
		}
	}
}

func (l *layout) isBool() bool {
	for depth := 0; l.kind == reflect.Pointer && depth < maxNesting; depth++ {
		l = l.elem
	}
	return l.kind == reflect.Bool && l.itself == 0
}

// fieldsOfAnyName reads the n fields of a struct that has former names. Of the names of one field, the first counts.
func (d *decoder) fieldsOfAnyName(n int, l *layout, v reflect.Value) {
	var few [64]bool
	seen := few[:]
	if len(l.fields) > len(few) {
		seen = make([]bool, len(l.fields))
	}
	for ; n > 0 && d.err == nil; n-- {
		name := d.next(d.length(d.code(), textLength, 1))
		if i, known := l.byName[string(name)]; known && !seen[i] {
			seen[i] = true
			d.value(l.fields[i].layout, v.Field(l.fields[i].index))
		} else {
			d.skip()
		}
	}
}
