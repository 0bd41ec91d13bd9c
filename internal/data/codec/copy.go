package codec

import (
	"reflect"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/atomics"
)

// Copy returns what decoding the whole encoding of a state would give, in a small part of the time. The state must have been encoded without an
// error, so it has no cycle. ok is false for a type with parts that encode themselves, other than times.
// Both state and copied are pointers.
func Copy(state any) (copied any, ok bool) {
	t := reflect.TypeOf(state).Elem()
	known, found := copiers.Load(t)
	if !found {
		known, _ = copiers.LoadOrStore(t, newCopier(t))
	}
	c := known.(*copier)
	if c == nil {
		return nil, false
	}
	to := reflect.New(t)
	c.copy(to.Elem(), reflect.ValueOf(state).Elem())
	return to.Interface(), true
}

// copiers has a *copier for each reflect.Type, nil if there can be none.
var copiers atomics.Map

// A copier copies the values of one layout.
type copier struct {
	*layout
	flat      bool // an assignment does it: the value refers to nothing that can change, and all of it is encoded as it is
	key, elem *copier
	fields    []*copier
}

func newCopier(t reflect.Type) *copier {
	c, err := New(t, true)
	if err != nil {
		return nil
	}
	b := copierBuilder{known: make(map[*layout]*copier)}
	if built := b.of(c.layout, t); !b.failed {
		return built
	}
	return nil
}

type copierBuilder struct {
	known  map[*layout]*copier // also unfinished ones, which are not flat
	failed bool
}

func (b *copierBuilder) of(l *layout, t reflect.Type) *copier {
	if c := b.known[l]; c != nil {
		return c
	}
	c := &copier{layout: l}
	if b.known[l] = c; l.itself != 0 {
		b.failed = b.failed || l.itself != asTime
		return c
	}
	switch l.kind {
	case reflect.Map:
		c.key, c.elem = b.of(l.key, t.Key()), b.of(l.elem, t.Elem())
		b.failed = b.failed || !c.key.flat
	case reflect.Slice, reflect.Pointer:
		c.elem = b.of(l.elem, t.Elem())
	case reflect.Array:
		c.elem = b.of(l.elem, t.Elem())
		c.flat = c.elem.flat
	case reflect.Struct:
		flat := len(l.fields) == t.NumField()
		for _, f := range l.fields {
			inner := b.of(f.layout, t.Field(f.index).Type)
			c.fields, flat = append(c.fields, inner), flat && inner.flat
		}
		c.flat = flat
	default:
		c.flat = true
	}
	return c
}

// copy fills a zero value.
func (c *copier) copy(to, from reflect.Value) {
	switch {
	case c.flat && to.CanSet(): // of an embedded struct that is not exported, only the fields can be set
		to.Set(from)
	case c.itself == asTime:
		t, _ := reflect.TypeAssert[time.Time](from)
		*to.Addr().Interface().(*time.Time) = time.Unix(t.Unix(), int64(t.Nanosecond())).UTC()
	case c.kind == reflect.Struct:
		for i, f := range c.layout.fields {
			c.fields[i].copy(to.Field(f.index), from.Field(f.index))
		}
	case c.kind == reflect.Array:
		c.copyElements(to, from)
	case from.IsNil():
	case c.kind == reflect.Slice:
		to.Set(reflect.MakeSlice(to.Type(), from.Len(), from.Len()))
		c.copyElements(to, from)
	case c.kind == reflect.Pointer:
		to.Set(reflect.New(to.Type().Elem()))
		c.elem.copy(to.Elem(), from.Elem())
	default:
		c.copyEntries(to, from)
	}
}

func (c *copier) copyElements(to, from reflect.Value) {
	if c.elem.flat {
		reflect.Copy(to, from)
		return
	}
	for i := range from.Len() {
		c.elem.copy(to.Index(i), from.Index(i))
	}
}

func (c *copier) copyEntries(to, from reflect.Value) {
	t := to.Type()
	to.Set(reflect.MakeMapWithSize(t, from.Len()))
	key, elem, copied := reflect.New(t.Key()).Elem(), reflect.New(t.Elem()).Elem(), reflect.New(t.Elem()).Elem()
	for entries := from.MapRange(); entries.Next(); {
		key.SetIterKey(entries)
		elem.SetIterValue(entries)
		copied.SetZero()
		c.elem.copy(copied, elem)
		to.SetMapIndex(key, copied)
	}
}
