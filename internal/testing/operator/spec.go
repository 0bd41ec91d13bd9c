package operator

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strings"
)

// A world is the data of all objects at one moment. An object that does not exist is the same as an empty one.
type world map[string]object

// An object is a value: its methods return a changed copy.
type object struct {
	State    state
	Rows     map[uint64]row
	Receipts int
}

// A row is an entry with a digest in place of a long text.
type row struct {
	Amount  int64
	Text    string
	Entered int64
}

func rowOf(e entry) row {
	if len(e.Text) > 100 {
		e.Text = fmt.Sprintf("%d bytes with the checksum %x", len(e.Text), crc32.ChecksumIEEE([]byte(e.Text)))
	}
	return row{e.Amount, e.Text, e.Entered.UnixNano()}
}

func (o object) clone() object {
	rows := make(map[uint64]row, len(o.Rows))
	maps.Copy(rows, o.Rows)
	o.Rows = rows
	return o
}

// with stores a row, or deletes it if it is the zero row.
func (o object) with(id uint64, r row) object {
	o = o.clone()
	o.Rows[id] = r
	if r == (row{}) {
		delete(o.Rows, id)
	}
	return o
}

// after returns the object after some commands.
func (o object) after(changes ...change) object {
	o = o.clone()
	for _, c := range changes {
		o.State.Cents += c.Cents
		o.Receipts++
		for _, e := range c.Put {
			o.Rows[e.ID] = rowOf(e)
		}
		for _, id := range c.Delete {
			delete(o.Rows, id)
		}
		if c.End {
			o = object{}.clone()
		}
	}
	return o
}

func (o object) equal(p object) bool {
	return o.State == p.State && o.Receipts == p.Receipts && maps.Equal(o.Rows, p.Rows)
}

func (o object) empty() bool { return o.equal(object{}) }

// past returns what reads of the past can be trusted to show. They hide an object that a rewind has emptied, although it keeps its stream.
func (o object) past() object {
	if o.State == (state{}) && len(o.Rows) == 0 {
		return object{}
	}
	return o
}

func (o object) String() string {
	return fmt.Sprintf("%+v with %d rows and %d receipts", o.State, len(o.Rows), o.Receipts)
}

// difference describes how o differs from want.
func (o object) difference(want object) string {
	text := fmt.Sprintf("is %v, want %v", o, want)
	for _, id := range keysOf(o.Rows, want.Rows) {
		if o.Rows[id] != want.Rows[id] {
			return text + fmt.Sprintf("; row %d is %+v, want %+v", id, o.Rows[id], want.Rows[id])
		}
	}
	return text
}

// keysOf returns the keys that any of the maps has, in order.
func keysOf[M ~map[K]V, K cmp.Ordered, V any](all ...M) (keys []K) {
	for _, m := range all {
		keys = slices.AppendSeq(keys, maps.Keys(m))
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// mapped returns a world with what f makes of a copy of each object.
func (w world) mapped(f func(*object)) world {
	result := make(world)
	for name, o := range w {
		o = o.clone()
		f(&o)
		result[name] = o
	}
	return result
}

func (w world) clone() world { return w.mapped(func(*object) {}) }

func (w world) past() world { return w.mapped(func(o *object) { *o = o.past() }) }

func (w world) migrated(from, to int) world {
	return w.mapped(func(o *object) {
		o.State.Quota *= factor(from, to)
		for id, r := range o.Rows {
			r.Amount *= factor(from, to)
			o.Rows[id] = r
		}
	})
}

// A selection is what the flags of a command select. Its zero value selects all objects.
type selection struct{ name, prefix, typeName string }

func (s selection) has(name string) bool {
	return cmp.Or(s.name, name) == name && strings.HasPrefix(name, s.prefix) && cmp.Or(s.typeName, typeOf(name)) == typeOf(name)
}

// only returns the selected objects that are not empty.
func (w world) only(s selection) world {
	w = maps.Clone(w)
	maps.DeleteFunc(w, func(name string, o object) bool { return !s.has(name) || o.empty() })
	return w
}

// replaced returns w with the selected objects of another world.
func (w world) replaced(s selection, from world) world {
	w = maps.Clone(w)
	for _, name := range keysOf(w, from) {
		if s.has(name) {
			w[name] = from[name]
		}
	}
	return w
}
