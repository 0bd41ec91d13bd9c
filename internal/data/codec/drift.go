package codec

import (
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"
)

// Drift says how the fields in encoded bytes differ from those of a type. A field is named by its path: the encoded names of the fields
// that lead to it, with dots in between. Lists, maps and pointers add nothing to a path. A struct type that occurs in several places has
// the path of the first.
type Drift struct {
	Unknown []string // only the bytes have them
	Missing []string // only the type has them
	Lost    []string // those of Unknown that AppendWhole cannot carry along, because they are not in the outermost struct
	Dropped []string // the bytes have them, and the type declares them as dropped
	// DroppedInside says that some of Dropped are not in the outermost struct, so that KeepDropped cannot keep them.
	DroppedInside bool

	carried  []byte  // names and values of the unknown fields that are not lost
	count    int     // of these
	dropped  *Drift  // likewise carries the dropped fields
	defaults [][]int // indexes of the missing fields that no list or map leads to
}

// KeepDropped returns a drift with which AppendWhole also writes the dropped fields of the outermost struct.
func (d *Drift) KeepDropped() *Drift {
	if d.dropped == nil {
		return d
	}
	return &Drift{carried: slices.Concat(d.carried, d.dropped.carried), count: d.count + d.dropped.count}
}

// noDrift is what decoding returns for bytes that have just the fields of their type. Nobody changes it.
var noDrift = new(Drift)

// drifted returns the drift, to which the caller adds something.
func (d *decoder) drifted() *Drift {
	if d.drift == noDrift {
		d.drift = new(Drift)
	}
	return d.drift
}

// mostDrift is how many fields a list of a Drift names.
const mostDrift = 20

func note(list *[]string, l *layout, name string) {
	if path := l.path + name; len(*list) < mostDrift && !slices.Contains(*list, path) {
		*list = append(*list, path)
	}
}

// DecodeDrift is Decode, and also returns the drift. whole says that AppendWhole wrote b: then a field with omitempty can be missing too.
func (c *Codec) DecodeDrift(b []byte, v any, whole bool) (*Drift, error) {
	d := decoder{b: b, left: len(b), unclaimed: len(b), narrow: c.narrow, rounds: c.rounds, drift: noDrift, whole: whole}
	if c.sharesText && len(b) <= maxSharedText {
		d.shared = string(b)
	}
	err := d.decode(c.layout, reflect.ValueOf(v).Elem())
	return d.drift, err
}

// ReadDrift is DecodeDrift for the next size bytes of r. Errors of r are returned as they are.
func (c *Codec) ReadDrift(r io.Reader, size int, v any) (*Drift, error) {
	d := decoder{r: r, left: size, unclaimed: size, narrow: c.narrow, rounds: c.rounds, drift: noDrift}
	err := d.decode(c.layout, reflect.ValueOf(v).Elem())
	return d.drift, err
}

// AppendWhole is Append, but ignores omitempty, so that a zero can be told from a field that the writer did not have. It also writes the
// fields that carry, which may be nil, has kept.
func (c *Codec) AppendWhole(dst []byte, v any, carry *Drift) ([]byte, error) {
	b, _, err := c.AppendExact(dst, v, carry)
	return b, err
}

// AppendExact is AppendWhole, and also reports whether decoding is known to give a value that equals the original in every field.
func (c *Codec) AppendExact(dst []byte, v any, carry *Drift) (b []byte, exact bool, err error) {
	e := encoder{b: dst, whole: true, carry: carry}
	if err := e.encode(c.layout, reflect.ValueOf(v).Elem()); err != nil {
		return dst, false, err
	}
	return e.b, !c.lossy && !e.lostZone, nil
}

// FillMissing copies the missing fields to the value that v points to, from the one that defaults points to. Fields inside lists and maps
// stay zero.
func (d *Drift) FillMissing(v, defaults any) {
	for _, index := range d.defaults {
		if from, err := reflect.ValueOf(defaults).Elem().FieldByIndexErr(index); err == nil {
			setExported(reflect.ValueOf(v).Elem().FieldByIndex(index), from)
		}
	}
}

// setExported is Set, also for an embedded struct of an unexported type.
func setExported(to, from reflect.Value) {
	if to.CanSet() {
		to.Set(from)
	} else if to.Kind() == reflect.Struct {
		for i := range to.NumField() {
			setExported(to.Field(i), from.Field(i))
		}
	}
}

// driftingFields reads the n fields of a struct, and notes the drift.
func (d *decoder) driftingFields(n int, l *layout, v reflect.Value) {
	var few [64]bool
	seen := few[:]
	if len(l.fields) > len(few) {
		seen = make([]bool, len(l.fields))
	}
	for next := 0; n > 0 && d.err == nil; n-- {
		name := d.next(d.length(d.code(), textLength, 1))
		i, known := next, next < len(l.fields) && l.fields[next].name == string(name) // most fields come in their order
		if !known {
			i, known = l.byName[string(name)]
		}
		switch {
		case known && !seen[i]:
			f := &l.fields[i]
			seen[i], next = true, i+1
			if inside := f.layout.kind; d.lists > 0 || inside != reflect.Struct && inside != reflect.Pointer { // no default is filled in there
				d.value(f.layout, v.Field(f.index))
				break
			}
			d.indexes = append(d.indexes, f.index)
			d.value(f.layout, v.Field(f.index))
			d.indexes = d.indexes[:len(d.indexes)-1]
		case known: // under its old and its new name
			d.fail("the field %s%s is stored twice", l.path, l.fields[i].name)
		case slices.Contains(l.dropped, string(name)):
			d.dropped(l, string(name))
		default:
			d.unknown(l, string(name))
		}
	}
	for i := range l.fields {
		if f := &l.fields[i]; !seen[i] && !f.omitted(d.whole) {
			note(&d.drifted().Missing, l, f.name)
			if d.lists == 0 {
				d.drift.defaults = append(d.drift.defaults, append(slices.Clone(d.indexes), f.index))
			}
		}
	}
}

// unknown skips the value of a field that the type lacks.
func (d *decoder) unknown(l *layout, name string) {
	before := d.b
	d.skip()
	if d.drift == nil || d.err != nil {
		return
	}
	note(&d.drifted().Unknown, l, name)
	if !d.canCarry(l) {
		note(&d.drifted().Lost, l, name)
		return
	}
	d.drift.carry(name, before[:len(before)-len(d.b)])
}

// dropped skips the value of a field that is declared as dropped.
func (d *decoder) dropped(l *layout, name string) {
	before := d.b
	d.skip()
	if d.err != nil {
		return
	}
	note(&d.drifted().Dropped, l, name)
	if !d.canCarry(l) {
		d.drift.DroppedInside = true
		return
	}
	if d.drift.dropped == nil {
		d.drift.dropped = new(Drift)
	}
	d.drift.dropped.carry(name, before[:len(before)-len(d.b)])
}

func (d *decoder) canCarry(l *layout) bool { return d.depth <= 1 && d.r == nil && l.itself == 0 }

func (d *Drift) carry(name string, value []byte) {
	e := encoder{b: d.carried}
	text(&e, name)
	d.carried = append(e.b, value...)
	d.count++
}

// name gives l and the layouts inside it their paths.
func (l *layout) name(path string) {
	if l == nil || l.named {
		return
	}
	l.path, l.named = path, true
	l.elem.name(path)
	l.key.name(path)
	for _, f := range l.fields {
		f.layout.name(path + f.name + ".")
	}
	for _, f := range l.exported {
		f.layout.name(path + f.name + ".")
	}
}

// Rename makes the codec read the field with a path into the field of the same struct that is named to. Call it before the codec is used.
func (c *Codec) Rename(path, to string) error {
	l, name, err := c.former(path)
	if err != nil {
		return err
	}
	i, ok := l.byName[strings.TrimPrefix(to, strings.TrimSuffix(path, name))]
	if !ok {
		return fmt.Errorf("the struct that had the field %q has no field %q", path, to)
	}
	l.byName[name] = i
	return nil
}

// Drop makes the codec skip the field with a path, and not count it as unknown. Call it before the codec is used.
func (c *Codec) Drop(path string) error {
	l, name, err := c.former(path)
	if err == nil {
		l.dropped = append(l.dropped, name)
	}
	return err
}

// former returns the struct that had a field which is gone, and the name of the field.
func (c *Codec) former(path string) (l *layout, name string, err error) {
	names := strings.Split(path, ".")
	l, name = c.layout.structInside(0), names[len(names)-1]
	for _, outer := range names[:len(names)-1] {
		if l == nil {
			break
		}
		i, ok := l.byName[outer]
		if !ok {
			return nil, "", fmt.Errorf("%q leads through %q, and there is no such field", path, outer)
		}
		l = l.fields[i].layout.structInside(0)
	}
	if l == nil || name == "" {
		return nil, "", fmt.Errorf("%q is not the path of a struct's field, such as Items.Price", path)
	}
	if _, taken := l.byName[name]; taken || slices.Contains(l.dropped, name) {
		return nil, "", fmt.Errorf("the field %q still exists, or was declared already", path)
	}
	return l, name, nil
}

// structInside returns the struct that l is, or that its lists, maps and pointers lead to. It returns nil if there is none.
func (l *layout) structInside(depth int) *layout {
	if l == nil || l.itself != 0 || depth == maxNesting {
		return nil
	}
	if l.kind == reflect.Struct {
		return l
	}
	if inside := l.elem.structInside(depth + 1); inside != nil {
		return inside
	}
	return l.key.structInside(depth + 1)
}
