package grouptest

import (
	"encoding"
	"fmt"
	"math/rand/v2"
	"reflect"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
)

// stateOf returns the state of a machine, if its fields make up the snapshot.
func stateOf(m group.Machine) (_ reflect.Value, ok bool) {
	typed, ok := program.Find[interface{ State() any }](m)
	if !ok {
		return reflect.Value{}, false
	}
	_, own := typed.State().(group.Snapshotter)
	return reflect.ValueOf(typed.State()), !own
}

// encodesItself reports whether a type is encoded by its own methods, and not by its fields.
func encodesItself(t reflect.Type) bool {
	p := reflect.PointerTo(t)
	return p.Implements(reflect.TypeFor[encoding.TextMarshaler]()) || p.Implements(reflect.TypeFor[encoding.BinaryMarshaler]())
}

// fields returns the fields of a struct that snapshots hold.
func fields(v reflect.Value) (all []reflect.StructField) {
	for f := range v.Type().Fields() {
		if (f.IsExported() || f.Anonymous) && f.Tag.Get("msgpack") != "-" {
			all = append(all, f)
		}
	}
	return all
}

// reorder fills every map in v again, in another order. So a command that depends on the order of a map is found sooner.
func reorder(v reflect.Value) {
	if encodesItself(v.Type()) {
		return
	}
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() {
			reorder(v.Elem())
		}
	case reflect.Struct:
		for _, f := range fields(v) {
			reorder(v.FieldByIndex(f.Index))
		}
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			reorder(v.Index(i))
		}
	case reflect.Map:
		keys := v.MapKeys()
		values := make([]reflect.Value, len(keys))
		for i, k := range keys {
			values[i] = v.MapIndex(k)
			reorder(values[i])
		}
		v.Clear()
		for _, i := range rand.Perm(len(keys)) {
			v.SetMapIndex(keys[i], values[i])
		}
	}
}

// A fact is what stands at one place of a state, such as .Seen["eve"].
type fact struct{ place, value string }

// facts returns what a state consists of.
func facts(place string, v reflect.Value) (all []fact) {
	size := ""
	switch kind := v.Kind(); {
	case encodesItself(v.Type()):
	case kind == reflect.Pointer && !v.IsNil():
		return facts(place, v.Elem())
	case kind == reflect.Struct:
		for _, f := range fields(v) {
			all = append(all, facts(place+"."+f.Name, v.FieldByIndex(f.Index))...)
		}
		return all
	case kind == reflect.Array, kind == reflect.Slice && !v.IsNil() && v.Type().Elem().Kind() != reflect.Uint8:
		for i := range v.Len() {
			all = append(all, facts(fmt.Sprintf("%s[%d]", place, i), v.Index(i))...)
		}
		size = fmt.Sprintf("of %d elements", v.Len())
	case kind == reflect.Map && !v.IsNil():
		for _, k := range v.MapKeys() {
			all = append(all, facts(fmt.Sprintf("%s[%s]", place, show(k)), v.MapIndex(k))...)
		}
		size = fmt.Sprintf("of %d entries", v.Len())
	}
	if size == "" {
		size = show(v)
	}
	return append(all, fact{place, size})
}

// show returns a value as text, for messages.
func show(v reflect.Value) string {
	x, text := v.Interface(), ""
	if at, ok := x.(time.Time); ok {
		text = at.UTC().Format(time.RFC3339Nano)
	} else if b, ok := x.([]byte); ok && b != nil || v.Kind() == reflect.String {
		text = fmt.Sprintf("%q", x)
	} else if k := v.Kind(); (k == reflect.Pointer || k == reflect.Map || k == reflect.Slice) && v.IsNil() {
		text = "nil"
	} else {
		text = fmt.Sprint(x)
	}
	return shorten(text)
}

// shorten cuts a text that is too long for a message.
func shorten(text string) string {
	const most = 200
	if len(text) > most {
		return text[:most] + "…"
	}
	return text
}

// difference returns the first place where two states differ, and what they have there.
func difference(a, b reflect.Value) (place, inA, inB string) {
	const nothing = "nothing"
	left := make(map[string]string)
	second := facts("", b)
	for _, f := range second {
		left[f.place] = f.value
	}
	for _, f := range facts("", a) {
		other, ok := left[f.place]
		if !ok {
			return f.place, f.value, nothing
		}
		if other != f.value {
			return f.place, f.value, other
		}
		delete(left, f.place)
	}
	for _, f := range second {
		if value, ok := left[f.place]; ok {
			return f.place, nothing, value
		}
	}
	return "", "", ""
}
