package codec

import (
	"maps"
	"reflect"
	"slices"
	"strings"
)

// Former returns the paths under which the codec reads fields that have another path today, each with that path. It is "" for a field that
// was declared as dropped.
func (c *Codec) Former() map[string]string {
	former := map[string]string{}
	var walk func(stored, today string, l *layout, around []*layout)
	walk = func(stored, today string, l *layout, around []*layout) {
		if stored != today {
			former[stored] = today
		}
		if inside := l.structInside(0); inside != nil && !slices.Contains(around, inside) {
			for name, i := range inside.byName {
				walk(join(stored, name), join(today, inside.fields[i].name), inside.fields[i].layout, append(around, inside))
			}
			for _, name := range inside.dropped {
				former[join(stored, name)] = ""
			}
		}
	}
	walk("", "", c.layout, nil)
	return former
}

func join(path, name string) string { return strings.TrimPrefix(path+"."+name, ".") }

// StoredFields returns the paths of the fields in encoded bytes, by the names that they have there, in order. It does not look inside fields
// that the type lacks, or that have another shape in it.
func (c *Codec) StoredFields(b []byte) []string {
	w := fieldLister{decoder: decoder{b: b, left: len(b), unclaimed: len(b)}, found: map[string]bool{}}
	w.list(c.layout, "")
	return slices.Sorted(maps.Keys(w.found))
}

type fieldLister struct {
	decoder
	found  map[string]bool
	around []*layout
}

func (w *fieldLister) list(l *layout, path string) {
	inside := l.structInside(0)
	switch {
	case inside == nil || slices.Contains(w.around, inside) || len(w.b) == 0:
		w.skip()
	case l.kind == reflect.Pointer:
		w.list(l.elem, path)
	case (l.kind == reflect.Slice || l.kind == reflect.Array) && arrayLength.has(w.b[0]):
		for n := w.length(w.code(), arrayLength, 1); n > 0 && w.err == nil; n-- {
			w.list(l.elem, path)
		}
	case l.kind == reflect.Map && mapLength.has(w.b[0]):
		for n := w.length(w.code(), mapLength, 2); n > 0 && w.err == nil; n-- {
			w.list(l.key, path)
			w.list(l.elem, path)
		}
	case l.kind == reflect.Struct && mapLength.has(w.b[0]):
		w.around = append(w.around, l)
		for n := w.length(w.code(), mapLength, 2); n > 0 && w.err == nil; n-- {
			name := string(w.next(w.length(w.code(), textLength, 1)))
			w.found[join(path, name)] = true
			if i, known := l.byName[name]; known {
				w.list(l.fields[i].layout, join(path, name))
			} else {
				w.skip()
			}
		}
		w.around = w.around[:len(w.around)-1]
	default:
		w.skip()
	}
}
