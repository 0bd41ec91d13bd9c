package codec

import (
	"encoding"
	"encoding/json"
	"iter"
	"math"
	"reflect"
	"slices"
	"strconv"

	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// Columns returns a column for each field of the codec's type t, or one for the whole value if that is no struct. They have no names yet.
func (c *Codec) Columns(t reflect.Type) []relation.Column {
	root := hint{c.layout, t}
	if !root.is(reflect.Struct) {
		return []relation.Column{root.column("")}
	}
	columns := []relation.Column{}
	for i, f := range root.fields {
		columns = append(columns, root.field(i).column(f.name))
		columns[i].Optional = f.optional
	}
	return columns
}

func (h hint) field(i int) hint {
	return hint{h.fields[i].layout, h.goType.Field(h.fields[i].index).Type}
}

// pointee returns what a pointer points to, or else h. A type of states has no pointers to pointers.
func (h hint) pointee() hint {
	if h.is(reflect.Pointer) {
		return hint{h.elem, h.goType.Elem()}
	}
	return h
}

func (h hint) isBytes() bool {
	return h.is(reflect.Slice, reflect.Array) && h.elem.kind == reflect.Uint8 && h.elem.itself == 0
}

// readsText reports whether a type that encodes itself as bytes can also be written and read as text.
func readsText(t reflect.Type) bool {
	p := reflect.PointerTo(t)
	return p.Implements(textMarshaler) && p.Implements(reflect.TypeFor[encoding.TextUnmarshaler]())
}

func (h hint) column(field string) relation.Column {
	return relation.Column{Field: field, Type: h.pointee().columnType(), Null: h.is(reflect.Pointer, reflect.Slice, reflect.Map)}
}

func (h hint) columnType() relation.Type {
	switch {
	case h.itself == asTime:
		return relation.Time
	case h.itself == asText, h.itself == asBinary && readsText(h.goType), h.is(reflect.String):
		return relation.Text
	case h.itself == asBinary, h.isBytes():
		return relation.Blob
	case h.is(reflect.Bool):
		return relation.Boolean
	case h.is(reflect.Uint, reflect.Uint64):
		return relation.Unsigned
	case h.is(reflect.Float32, reflect.Float64):
		return relation.Real
	case h.is(reflect.Slice, reflect.Array):
		return relation.List
	case h.is(reflect.Map, reflect.Struct):
		return relation.JSON
	}
	return relation.Integer
}

// StoredColumns yields the top-level fields of encoded bytes, each with the type that its value suggests, which is "" for nil. It cannot tell a map
// with strings as keys from a struct. For all other values, it yields one column for the whole value. It stops at malformed bytes.
func StoredColumns(b []byte) iter.Seq2[[]byte, relation.Type] {
	return func(yield func(field []byte, t relation.Type) bool) {
		d := decoder{b: b, left: len(b), unclaimed: len(b)}
		if len(b) == 0 {
			return
		}
		n := 0
		if mapLength.has(b[0]) {
			n = d.length(d.code(), mapLength, 2)
		}
		if !mapLength.has(b[0]) || n > 0 && (len(d.b) == 0 || !textLength.has(d.b[0])) {
			yield(nil, storedType(b[0]))
			return
		}
		for ; n > 0; n-- {
			name := d.next(d.length(d.code(), textLength, 1))
			if d.err != nil || len(d.b) == 0 || !yield(name, storedType(d.b[0])) {
				return
			}
			d.skip()
		}
	}
}

func storedType(c byte) relation.Type {
	switch {
	case c == codeNil:
		return ""
	case c == codeFalse, c == codeTrue:
		return relation.Boolean
	case c == codeFloat32, c == codeFloat64:
		return relation.Real
	case c == codeExt:
		return relation.Time
	case c == codeUint+3:
		return relation.Unsigned
	case textLength.has(c):
		return relation.Text
	case bytesLength.has(c):
		return relation.Blob
	case arrayLength.has(c):
		return relation.List
	case mapLength.has(c):
		return relation.JSON
	}
	return relation.Integer
}

// A Projector turns encoded values into the cells of some columns, without decoding the rest. It is not safe for concurrent use.
type Projector struct {
	columns []relation.Column
	root    hint
	byField map[string]int // positions in columns
	hints   []hint         // of the columns
	found   [][]byte       // likewise, their encoded values
	nested  jsonWriter
}

// NewProjector returns a projector for columns that are not built in. c is the codec of t, or nil if the type is not known.
func NewProjector(columns []relation.Column, c *Codec, t reflect.Type) *Projector {
	p := &Projector{columns: columns, byField: make(map[string]int), hints: make([]hint, len(columns)), found: make([][]byte, len(columns))}
	p.nested = jsonWriter{limit: math.MaxInt, exact: true}
	p.nested.encoder = json.NewEncoder(&p.nested.out)
	p.nested.encoder.SetEscapeHTML(false)
	if c != nil {
		p.root = hint{c.layout, t}
	}
	for i, column := range columns {
		p.byField[column.Field] = i
		if column.Field == "" {
			p.hints[i] = p.root
		} else if p.root.is(reflect.Struct) {
			if at, known := p.root.byName[column.Field]; known {
				p.hints[i], p.byField[p.root.fields[at].name] = p.root.field(at), i // it may be asked for by a former name
			}
		}
	}
	return p
}

// MarkTimes makes the projector write times inside JSON with relation.TimeMark.
func (p *Projector) MarkTimes() { p.nested.marks = true }

// UseJSONNames makes the projector name the fields inside JSON as ToJSON does.
func (p *Projector) UseJSONNames() { p.nested.tags = true }

// Append appends the cells for an encoded value. A field that the value lacks is zero. drifted says that the type has other fields than the
// bytes, so that the cells may differ from what the program sees. For that, decode the value, and call Append with the result of AppendWhole.
func (p *Projector) Append(dst, b []byte) (cells []byte, drifted bool, err error) {
	clear(p.found)
	p.nested.drifted = false
	if whole, is := p.byField[""]; is {
		p.found[whole] = b
	}
	if _, is := p.byField[""]; (!is || len(p.columns) > 1) && len(b) > 0 && mapLength.has(b[0]) {
		if err := p.findFields(b); err != nil {
			return dst, false, err
		}
	}
	for i, encoded := range p.found {
		v := p.columns[i].Zero()
		if encoded != nil {
			if v, err = p.cell(encoded, p.hints[i].pointee()); err != nil {
				return dst, false, err
			}
		}
		dst = v.Append(dst)
	}
	return dst, p.nested.drifted, nil
}

func (p *Projector) findFields(b []byte) error {
	d := decoder{b: b, left: len(b), unclaimed: len(b)}
	n, typed := d.length(d.code(), mapLength, 2), p.root.is(reflect.Struct)
	drifted := typed && n != len(p.root.fields)
	for i := 0; i < n && d.err == nil; i++ {
		var name []byte
		if len(d.b) > 0 && textLength.has(d.b[0]) {
			name = d.next(d.length(d.code(), textLength, 1))
		} else {
			d.skip()
		}
		drifted = drifted || typed && p.root.fields[i].name != string(name)
		value := d.b
		d.skip()
		if at, wanted := p.byField[string(name)]; wanted && len(name) > 0 {
			p.found[at] = value[:len(value)-len(d.b)]
		}
	}
	p.nested.drifted = drifted
	return d.end()
}

// cell returns a value that is valid until the next call.
func (p *Projector) cell(b []byte, h hint) (v relation.Value, err error) {
	d := &p.nested.decoder
	*d = decoder{b: b, left: len(b), unclaimed: len(b)}
	if len(b) > 0 && (arrayLength.has(b[0]) || mapLength.has(b[0])) {
		p.nested.out.Reset()
		p.nested.write(h)
		return relation.TextOf(p.nested.out.Bytes()), d.end()
	}
	switch c := d.code(); {
	case c == codeNil:
	case c == codeFalse, c == codeTrue:
		v = relation.BooleanOf(c == codeTrue)
	case c == codeFloat32:
		v = relation.RealOf(widen(math.Float32frombits(uint32(d.uint(4)))))
	case c == codeFloat64:
		v = relation.RealOf(math.Float64frombits(d.uint(8)))
	case c == codeExt:
		v = relation.TimeOf(d.time(c))
	case textLength.has(c):
		v = relation.TextOf(d.next(d.length(c, textLength, 1)))
	case bytesLength.has(c):
		v = relation.BlobOf(d.next(d.length(c, bytesLength, 1)))
		if text, ok := asTextOf(v.Bytes, h); ok && readsText(h.goType) {
			v = relation.TextOf(text)
		}
	default:
		bits, negative := d.integer(c)
		if v = relation.IntegerOf(int64(bits)); !negative {
			v = relation.UnsignedOf(bits)
		}
	}
	return v, d.end()
}

// widen returns the number that people read in a float32, such as 0.1 and not 0.10000000149.
func widen(f float32) float64 {
	if short, _ := strconv.ParseFloat(strconv.FormatFloat(float64(f), 'g', -1, 32), 64); float32(short) == f {
		return short
	}
	return float64(f)
}

// fieldNamed finds a field of a struct as people write its name: as it is stored, as in its json tag, or with other separators and letter case.
func (h hint) fieldNamed(name string) (int, bool) {
	if i, known := h.byName[name]; known {
		return i, true
	}
	var like []int
	for i, f := range h.fields {
		declared := h.goType.Field(f.index)
		if slices.Contains([]string{relation.Snake(f.name), relation.Snake(declared.Name), relation.Snake(jsonName(declared))}, relation.Snake(name)) {
			like = append(like, i)
		}
	}
	if len(like) != 1 {
		return 0, false
	}
	return like[0], true
}
