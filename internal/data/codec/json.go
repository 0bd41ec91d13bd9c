package codec

import (
	"bytes"
	"cmp"
	"encoding"
	"encoding/json"
	"errors"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// ErrLongJSON is returned by ToJSON for a value whose JSON exceeds the limit.
var ErrLongJSON = errors.New("the JSON is too long")

// ToJSON returns encoded bytes as JSON of at most limit bytes, for people. It follows the bytes and not a type, so it shows all that they
// have. Bytes become base64, times RFC 3339, and NaN and infinities strings. A key of a map that is no string becomes a string with its JSON.
//
// If c is not nil, it is the codec of t. Fields of t then have the name of their json tag, or else their name in Go, and a value that
// encodes itself is shown as its text, if it has one. unknown has the paths of the first fields that t lacks, see Drift.
func ToJSON(b []byte, c *Codec, t reflect.Type, limit int) (text []byte, unknown []string, err error) {
	w := &jsonWriter{decoder: decoder{b: b, left: len(b), unclaimed: len(b)}, limit: limit}
	w.encoder = json.NewEncoder(&w.out)
	w.encoder.SetEscapeHTML(false)
	var h hint
	if c != nil {
		h = hint{c.layout, t}
	}
	if w.write(h); w.err == ErrLongJSON {
		return nil, nil, w.err
	}
	if err := w.end(); err != nil {
		return nil, nil, err
	}
	return w.out.Bytes(), w.lacking, nil
}

// MarshalJSON is json.Marshal for people: it does not escape <, > and &.
func MarshalJSON[T any](v T) ([]byte, error) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	err := e.Encode(v)
	return bytes.TrimSuffix(b.Bytes(), []byte("\n")), err
}

// hint is what a value is expected to be. The bytes may hold something else. The zero value expects nothing.
type hint struct {
	*layout
	goType reflect.Type
}

func (h hint) is(kinds ...reflect.Kind) bool {
	return h.layout != nil && h.itself == 0 && slices.Contains(kinds, h.kind)
}

type jsonWriter struct {
	decoder
	out     bytes.Buffer
	encoder *json.Encoder // to out
	limit   int
	lacking []string

	// exact is for the cells of a Projector, which Assign must be able to read back. Fields then keep their stored names.
	exact   bool
	drifted bool // a struct has other fields than its type
	marks   bool // see Projector.MarkTimes
	tags    bool // see Projector.UseJSONNames
}

func (w *jsonWriter) write(h hint) {
	if w.depth == maxNesting {
		w.err = cmp.Or(w.err, errNesting)
	}
	if w.err != nil {
		return
	}
	for i := 0; h.is(reflect.Pointer) && i < maxNesting; i++ { // a pointer type may point to itself
		h = hint{h.elem, h.goType.Elem()}
	}
	w.depth++
	switch c := w.code(); {
	case arrayLength.has(c):
		w.array(w.length(c, arrayLength, 1), h)
	case mapLength.has(c):
		w.object(w.length(c, mapLength, 2), h)
	case c == codeFloat32:
		w.float(float64(math.Float32frombits(uint32(w.uint(4)))), 32)
	default:
		w.scalar(w.dynamic(c), h)
	}
	w.depth--
	if w.out.Len() > w.limit {
		w.err = cmp.Or(w.err, ErrLongJSON)
	}
}

// scalar writes what decoder.dynamic returns for a value with nothing inside.
func (w *jsonWriter) scalar(v any, h hint) {
	switch x := v.(type) {
	case float64:
		w.float(x, 64)
		return
	case string:
		if w.exact {
			w.out.Write(relation.AppendQuoted(w.out.AvailableBuffer(), []byte(x)))
			return
		}
	case time.Time:
		if w.marks {
			w.out.WriteString(`"` + strings.Replace(relation.FormatTime(x, time.RFC3339Nano), "T", relation.TimeMark, 1) + `"`)
			return
		}
		if w.exact {
			w.plain(relation.FormatTime(x, time.RFC3339Nano))
			return
		}
		v = x.Format(time.RFC3339Nano) // encoding/json refuses years after 9999
	case []byte:
		if text, ok := asTextOf(x, h); ok && (!w.exact || readsText(h.goType)) {
			w.scalar(text, hint{})
			return
		}
	}
	w.plain(v)
}

// asTextOf returns the text of a value that MarshalBinary has encoded.
func asTextOf(b []byte, h hint) (text string, ok bool) {
	if h.layout == nil || h.itself != asBinary {
		return "", false
	}
	defer func() { _ = recover() }() // then the bytes are shown
	v := reflect.New(h.goType).Interface()
	m, has := v.(encoding.TextMarshaler)
	if !has || v.(encoding.BinaryUnmarshaler).UnmarshalBinary(bytes.Clone(b)) != nil {
		return "", false
	}
	b, err := m.MarshalText()
	return string(b), err == nil
}

func (w *jsonWriter) float(f float64, bits int) {
	switch {
	case math.IsNaN(f) || math.IsInf(f, 0):
		w.plain(strconv.FormatFloat(f, 'g', -1, bits))
	case bits == 32:
		w.plain(float32(f))
	default:
		w.plain(f)
	}
}

// plain writes a value that encoding/json cannot refuse.
func (w *jsonWriter) plain(v any) {
	if err := w.encoder.Encode(v); err != nil {
		w.fail("%w", err)
		return
	}
	w.out.Truncate(w.out.Len() - 1) // the newline
}

func (w *jsonWriter) array(n int, h hint) {
	var elem hint
	if h.is(reflect.Slice, reflect.Array) {
		elem = hint{h.elem, h.goType.Elem()}
	}
	w.out.WriteByte('[')
	for i := 0; i < n && w.err == nil; i++ {
		if i > 0 {
			w.out.WriteByte(',')
		}
		w.write(elem)
	}
	w.out.WriteByte(']')
}

func (w *jsonWriter) object(n int, h hint) {
	var key, elem hint
	if h.is(reflect.Map) {
		key, elem = hint{h.key, h.goType.Key()}, hint{h.elem, h.goType.Elem()}
	}
	w.drifted = w.drifted || h.is(reflect.Struct) && n != len(h.fields)
	w.out.WriteByte('{')
	for i := 0; i < n && w.err == nil; i++ {
		if i > 0 {
			w.out.WriteByte(',')
		}
		if h.is(reflect.Struct) && len(w.b) > 0 && textLength.has(w.b[0]) {
			elem = w.fieldName(h)
		} else {
			w.mapKey(key)
		}
		w.out.WriteByte(':')
		w.write(elem)
	}
	w.out.WriteByte('}')
}

// fieldName writes the name of the next field of a struct, and returns what its value is expected to be.
func (w *jsonWriter) fieldName(of hint) hint {
	stored := string(w.next(w.length(w.code(), textLength, 1)))
	i, known := of.byName[stored]
	w.drifted = w.drifted || !known || of.fields[i].name != stored
	if !known {
		if !slices.Contains(of.dropped, stored) {
			note(&w.lacking, of.layout, stored)
		}
		w.plain(stored)
		return hint{}
	}
	f := of.goType.Field(of.fields[i].index)
	if w.exact && !w.tags {
		w.plain(stored)
	} else {
		w.plain(jsonName(f))
	}
	return hint{of.fields[i].layout, f.Type}
}

func jsonName(f reflect.StructField) string {
	if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); name != "" && name != "-" {
		return name
	}
	return f.Name
}

func (w *jsonWriter) mapKey(h hint) {
	from := w.out.Len()
	if w.write(h); w.err == nil && w.out.Bytes()[from] != '"' {
		text := string(w.out.Bytes()[from:])
		w.out.Truncate(from)
		w.plain(text)
	}
}
