package codec

import (
	"maps"
	"reflect"
	"slices"
)

// Fields returns the paths of all fields, see Drift, in order. A struct that contains itself has them only where it occurs first.
func (c *Codec) Fields() []string { return slices.Sorted(maps.Keys(c.Shapes()))[1:] } // without the whole value

// CopyFields copies the value that from points to, into the zero value that to points to, as if a type had encoded it that has only the fields
// for which has returns true. The others stay zero. A field also counts under its former names. If no field is left out, CopyFields
// returns false, and to must not be used.
func (c *Codec) CopyFields(to, from any, has func(path string) bool) (lacks bool, err error) {
	if !slices.ContainsFunc(c.Fields(), func(path string) bool { return !has(path) }) {
		return false, nil
	}
	b, err := c.Append(nil, from)
	if err != nil {
		return false, nil // it has no snapshots either, from which another replica could lack the fields
	}
	if err := c.Decode(b, to); err != nil {
		return false, err
	}
	f := fieldFilter{has: has}
	f.walk(c.layout, reflect.ValueOf(to).Elem(), "")
	return f.cleared, nil
}

type fieldFilter struct {
	has     func(path string) bool
	around  []*layout
	cleared bool
}

// walk clears the fields in v that the other type lacks. path leads to v by the names of that type.
func (f *fieldFilter) walk(l *layout, v reflect.Value, path string) {
	if inside := l.structInside(0); inside == nil || slices.Contains(f.around, inside) {
		return
	}
	switch l.kind {
	case reflect.Pointer:
		if !v.IsNil() {
			f.walk(l.elem, v.Elem(), path)
		}
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			f.walk(l.elem, v.Index(i), path)
		}
	case reflect.Map:
		for _, key := range v.MapKeys() {
			value := reflect.New(v.Type().Elem()).Elem()
			value.Set(v.MapIndex(key))
			f.walk(l.elem, value, path)
			v.SetMapIndex(key, value)
		}
	case reflect.Struct:
		f.around = append(f.around, l)
		former := slices.Sorted(maps.Keys(l.byName))
		for i, field := range l.fields {
			names := append([]string{field.name}, former...)
			inner := v.Field(field.index)
			if at := slices.IndexFunc(names, func(name string) bool { return l.byName[name] == i && f.has(path+name) }); at >= 0 {
				f.walk(field.layout, inner, path+names[at]+".")
			} else {
				setExported(inner, reflect.Zero(inner.Type()))
				f.cleared = true
			}
		}
		f.around = f.around[:len(f.around)-1]
	}
}
