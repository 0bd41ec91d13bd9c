package codec

import (
	"bytes"
	"encoding"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/textfile"
	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// Assign is the reverse of a Projector. It sets a field of v, which is an addressable value of the codec's type, or all of v if field is empty.
// NULL sets the zero value, and an absent cell nothing. Errors are for the person who wrote the cell. After one, v must not be used.
func (c *Codec) Assign(v reflect.Value, field string, cell relation.Value) (err error) {
	if cell.Class == relation.AbsentClass {
		return nil
	}
	defer caught(&err, "decode", v.Type())
	h := hint{c.layout, v.Type()}
	if field != "" || h.is(reflect.Struct) {
		for name := range strings.SplitSeq(field, relation.PathSeparator) {
			if h.is(reflect.Pointer) {
				h, v = h.pointee(), behind(v, cell)
			}
			i, known := h.byName[name]
			if !known {
				return fmt.Errorf("the program has no field %q", field)
			}
			h, v = h.field(i), v.Field(h.fields[i].index)
		}
	}
	setExported(v, reflect.Zero(v.Type()))
	if cell.Class == relation.NullClass {
		return nil
	}
	var e encoder
	if err := e.cell(h.pointee(), cell); err != nil {
		return err
	}
	d := decoder{b: e.b, left: len(e.b), unclaimed: len(e.b)}
	d.value(h.layout, v)
	return d.err
}

// behind returns the embedded struct to which a pointer leads. It replaces a nil pointer, unless the cell to be assigned is NULL.
func behind(pointer reflect.Value, cell relation.Value) reflect.Value {
	if !pointer.IsNil() {
		return pointer.Elem()
	}
	fresh := reflect.New(pointer.Type().Elem())
	if cell.Class != relation.NullClass {
		pointer.Set(fresh)
	}
	return fresh.Elem()
}

// cell encodes a cell that is not NULL.
func (e *encoder) cell(h hint, v relation.Value) error {
	t, isText := h.columnType(), v.Class == relation.TextClass
	switch {
	case isText && len(h.exported) > 0 && bytes.HasPrefix(v.Bytes, []byte("[")) && json.Valid(v.Bytes):
		return e.json(h, v.Bytes)
	case isText && (t == relation.List || t == relation.JSON):
		if !json.Valid(v.Bytes) {
			return fmt.Errorf("%.40q is not JSON", v.Bytes)
		}
		return e.json(h, bytes.TrimSpace(v.Bytes))
	case isText && h.itself == asBinary && t == relation.Text:
		return e.binaryOfText(h, v.Bytes)
	case isText && t == relation.Text:
		text(e, v.Bytes)
	case isText && t == relation.Time:
		at, err := relation.ParseTime(string(v.Bytes))
		if e.depth > 0 && len(v.Bytes) > 10 && v.Bytes[10] == ' ' {
			at, err = nestedTime(string(v.Bytes))
		}
		e.byMethods(h.layout, reflect.ValueOf(&at).Elem())
		return err
	case v.Class == relation.BlobClass && (t == relation.Blob || h.itself == asBinary):
		e.length(bytesLength, len(v.Bytes))
		raw(e, v.Bytes)
	case t == relation.Boolean && v.Class == relation.IntegerClass && v.Int>>1 == 0:
		e.b = append(e.b, codeFalse+byte(v.Int))
	case t == relation.Real && v.Class != relation.BlobClass:
		return e.real(h, v)
	case (t == relation.Integer || t == relation.Unsigned) && v.Class == relation.IntegerClass:
		e.int(v.Int)
	case (t == relation.Integer || t == relation.Unsigned) && isText:
		return e.digits(string(v.Bytes))
	default:
		return fmt.Errorf("the value does not fit the type %s", h.goType)
	}
	return e.err
}

// nestedTime reads a time as PostgreSQL writes it in an array. Unlike that of a cell, it is not known to be in UTC.
func nestedTime(text string) (time.Time, error) {
	for _, zone := range [...]string{"Z07", "Z07:00", "Z07:00:00"} {
		if at, err := time.Parse(time.DateTime+zone, text); err == nil {
			return at, nil
		}
	}
	return time.Time{}, fmt.Errorf("%.40q is inside a list or JSON, so it needs its zone, as in 2026-01-31T09:30:00Z", text)
}

func (e *encoder) digits(number string) error {
	digits, _ := textfile.Integer(number)
	if n, err := strconv.ParseInt(digits, 10, 64); err == nil {
		e.int(n)
	} else if u, err := strconv.ParseUint(digits, 10, 64); err == nil {
		e.uint(u)
	} else {
		return fmt.Errorf("%.40q is not an integer of up to 64 bits", number)
	}
	return nil
}

func (e *encoder) real(h hint, v relation.Value) (err error) {
	f := v.Float
	switch v.Class {
	case relation.IntegerClass:
		f = float64(v.Int)
	case relation.TextClass:
		if f, err = strconv.ParseFloat(string(v.Bytes), 64); err != nil {
			return fmt.Errorf("%.40q is not a number that fits %s", v.Bytes, h.goType)
		}
	}
	switch {
	case h.kind == reflect.Float64:
		e.float(f)
	case math.IsInf(float64(float32(f)), 0) && !math.IsInf(f, 0):
		return fmt.Errorf("%g is too large for %s", f, h.goType)
	default:
		e.b = binary.BigEndian.AppendUint32(append(e.b, codeFloat32), math.Float32bits(float32(f)))
	}
	return nil
}

// nestedBytes reads base64, or \x and hexadecimal digits.
func nestedBytes(text []byte) ([]byte, error) {
	if digits, isHex := bytes.CutPrefix(text, []byte(`\x`)); isHex {
		return hex.AppendDecode(nil, digits)
	}
	return base64.StdEncoding.AppendDecode(nil, text)
}

// binaryOfText encodes a type such as a UUID from its text. An export of a backup has its bytes instead: in hexadecimal, or in base64 inside JSON.
func (e *encoder) binaryOfText(h hint, s []byte) error {
	v := reflect.New(h.goType)
	err := v.Interface().(encoding.TextUnmarshaler).UnmarshalText(bytes.Clone(s))
	if err != nil {
		b, bad := nestedBytes(s)
		v = reflect.New(h.goType)
		if bad != nil || e.depth == 0 && !bytes.HasPrefix(s, []byte(`\x`)) || v.Interface().(encoding.BinaryUnmarshaler).UnmarshalBinary(b) != nil {
			return fmt.Errorf("%.40q is no %s: %w", s, h.goType, err)
		}
	}
	e.byMethods(h.layout, v.Elem())
	return e.err
}

// json encodes valid JSON without space around it.
func (e *encoder) json(h hint, b []byte) (err error) {
	if e.depth++; e.depth > maxNesting {
		return errNesting
	}
	defer func() { e.depth-- }()
	if b[0] == 'n' {
		e.value(h.layout, reflect.New(h.goType).Elem())
		return e.err
	}
	h = h.pointee()
	cell := relation.TextOf(b) // of a number
	switch t := h.columnType(); {
	case b[0] == '[' && len(h.exported) > 0:
		return e.wideOfJSON(h, b)
	case b[0] == '[' && t == relation.List, b[0] == '{' && t == relation.JSON:
		return e.container(h, b)
	case b[0] == '"' && t != relation.List && t != relation.JSON:
		if cell.Bytes, err = relation.Unquote(b); err == nil && t == relation.Blob {
			cell.Class = relation.BlobClass
			cell.Bytes, err = nestedBytes(cell.Bytes)
		} else if truth, bad := strconv.ParseBool(string(cell.Bytes)); bad == nil && t == relation.Boolean { // from an array of PostgreSQL
			cell = relation.BooleanOf(truth)
		}
	case (b[0] == 't' || b[0] == 'f') && t == relation.Boolean:
		cell = relation.BooleanOf(b[0] == 't')
	case b[0] == '"', b[0] > '9', h.is(reflect.String), t == relation.List, t == relation.JSON:
		return fmt.Errorf("%.40s does not fit the type %s", b, h.goType)
	}
	if err != nil {
		return fmt.Errorf("%.40s: %w", b, err)
	}
	return e.cell(h, cell)
}

func (e *encoder) container(h hint, b []byte) error {
	n, lengths := 0, mapLength
	for range relation.Members(b) {
		n++
	}
	if b[0] == '[' {
		lengths = arrayLength
	}
	e.length(lengths, n)
	seen := make(map[string]bool)
	for name, value := range relation.Members(b) {
		from := len(e.b)
		inner, err := e.member(h, name)
		if key := e.b[from:]; err == nil && name != nil {
			if seen[string(key)] {
				return fmt.Errorf("%.40s occurs twice", name)
			}
			seen[string(key)] = true
		}
		if name == nil && value[0] == 'n' && !slices.Contains([]reflect.Kind{reflect.Pointer, reflect.Slice, reflect.Map, reflect.Interface}, inner.goType.Kind()) {
			return fmt.Errorf("the array has a NULL, which an element of type %s cannot hold: remove or replace it", inner.goType)
		}
		if err == nil {
			err = e.json(inner, value)
		}
		if err != nil && name != nil && e.depth < 5 {
			return fmt.Errorf("%.40s: %w", name, err)
		} else if err != nil {
			return err
		}
	}
	return nil
}

// member encodes the name of a field or the key of a map, and returns the type of what follows.
func (e *encoder) member(h hint, quoted []byte) (hint, error) {
	if quoted == nil {
		return hint{h.elem, h.goType.Elem()}, nil
	}
	name, err := relation.Unquote(quoted)
	if err != nil {
		return hint{}, err
	}
	if h.is(reflect.Struct) {
		i, known := h.fieldNamed(string(name))
		if !known {
			return hint{}, fmt.Errorf("%s has no such field", h.goType)
		}
		text(e, h.fields[i].name)
		return h.field(i), nil
	}
	key := hint{h.key, h.goType.Key()}
	if t := key.columnType(); t != relation.Text && t != relation.Blob && json.Valid(name) {
		quoted = bytes.TrimSpace(name) // see jsonWriter.mapKey
	}
	return hint{h.elem, h.goType.Elem()}, e.json(key, quoted)
}

// wideOfJSON encodes the wide form, which jsonWriter shows without knowing its type.
func (e *encoder) wideOfJSON(h hint, b []byte) error {
	var parts [][]byte
	for _, part := range relation.Members(b) {
		parts = append(parts, part)
	}
	if len(parts) != 2 || parts[1][0] != '{' || parts[0][0] == '[' {
		return fmt.Errorf("%.40s does not fit the type %s", b, h.goType)
	}
	e.b = append(e.b, codeWide)
	var err error
	if parts[0][0] == 'n' {
		e.b = append(e.b, codeNil)
	} else {
		err = e.json(h, parts[0])
	}
	fields := encoder{depth: e.depth}
	n := 0
	for quoted, value := range relation.Members(parts[1]) {
		i := slices.IndexFunc(h.exported, func(f exportedField) bool { return strconv.Quote(f.name) == string(quoted) })
		if i < 0 {
			return fmt.Errorf("%s has no field %.40s", h.goType, quoted)
		}
		f := h.exported[i]
		text(&fields, f.name)
		err, n = errors.Join(err, fields.json(hint{f.layout, h.goType.FieldByIndex(f.index).Type}, value)), n+1
	}
	e.length(mapLength, n)
	raw(e, fields.b)
	return err
}
