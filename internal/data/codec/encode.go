package codec

import (
	"cmp"
	"encoding"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"math/big"
	"math/bits"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/atomics"
)

// pieceBytes is about how much is written at once.
const pieceBytes = 32 << 10

// encoder appends to b. If w is set, it writes b to w whenever b is large enough. It keeps the first error.
type encoder struct {
	b         []byte
	w         io.Writer
	depth     int
	err       error
	narrow    bool
	rounds    bool
	comparing bool // see exported
	whole     bool // see Codec.AppendWhole
	lostZone  bool // a time had a zone or a monotonic reading, which decoding does not restore
	carry     *Drift
	failedIn  []string // the names of the fields around the error, the innermost first

	repeatsUpTo int                  // the limit of EncodeWithin, or 0
	refused     map[*formerName]bool // nil unless former names get no values; it has those that were written
}

func (e *encoder) encode(l *layout, v reflect.Value) (err error) {
	defer caught(&err, "encode", v.Type())
	e.value(l, v)
	if path := e.failedIn; len(path) > 0 {
		slices.Reverse(path)
		if len(path) > 8 {
			path = append(path[:8], "…")
		}
		return fmt.Errorf("encode %s: %w, in the field %s", v.Type(), e.err, strings.Join(path, "."))
	}
	if e.err != nil {
		return fmt.Errorf("encode %s: %w", v.Type(), e.err)
	}
	return nil
}

func (e *encoder) fail(err error) { e.err = cmp.Or(e.err, err) }

func (e *encoder) flush() {
	if e.err == nil {
		_, err := e.w.Write(e.b)
		e.fail(err)
	}
	e.b = e.b[:0]
}

// raw appends s. If there is a writer, it does so in pieces.
func raw[T string | []byte](e *encoder, s T) {
	for e.w != nil && len(e.b)+len(s) > pieceBytes {
		n := min(len(s), pieceBytes)
		e.b = append(e.b, s[:n]...)
		s = s[n:]
		e.flush()
	}
	e.b = append(e.b, s...)
}

func text[T string | []byte](e *encoder, s T) {
	e.length(textLength, len(s))
	raw(e, s)
}

func (e *encoder) length(l lengths, n int) {
	switch {
	case n < l.small:
		e.b = append(e.b, l.fix|byte(n))
	case uint64(n) > math.MaxUint32:
		e.fail(fmt.Errorf("%d elements or bytes in one value: at most 4294967295 can be encoded", n))
	default:
		e.sized(l.code, uint64(n), max(bits.Len(uint(n)), 1+8*int(l.least)))
	}
}

// sized appends code+k, and then the lowest size bits of u in 1<<k bytes.
func (e *encoder) sized(code byte, u uint64, size int) {
	k := bits.Len(uint(size-1) / 8)
	e.b = append(e.b, code+byte(k))
	for shift := 8 << k; shift > 0; shift -= 8 {
		e.b = append(e.b, byte(u>>(shift-8)))
	}
}

func (e *encoder) uint(u uint64) {
	if u <= math.MaxInt8 {
		e.b = append(e.b, byte(u))
	} else {
		e.sized(codeUint, u, bits.Len64(u))
	}
}

func (e *encoder) int(i int64) {
	switch {
	case i >= 0:
		e.uint(uint64(i))
	case i >= -32:
		e.b = append(e.b, byte(i))
	default:
		e.sized(codeInt, uint64(i), 1+bits.Len64(uint64(^i)))
	}
}

func (e *encoder) float(f float64) {
	e.b = binary.BigEndian.AppendUint64(append(e.b, codeFloat64), math.Float64bits(f))
}

func (e *encoder) value(l *layout, v reflect.Value) {
	if e.depth >= maxNesting {
		e.fail(errNesting)
	}
	if e.w != nil && len(e.b) >= pieceBytes {
		e.flush()
	}
	if e.err != nil {
		return
	}
	e.depth++
	if l.itself != 0 {
		e.itself(l, v)
	} else {
		e.byKind(l, v)
	}
	e.depth--
}

func (e *encoder) byKind(l *layout, v reflect.Value) {
	switch l.kind {
	case reflect.Map, reflect.Slice, reflect.Pointer, reflect.Interface:
		if v.IsNil() {
			e.b = append(e.b, codeNil)
			return
		}
	}
	switch l.kind {
	case reflect.Bool:
		code := byte(codeFalse)
		if v.Bool() {
			code = codeTrue
		}
		e.b = append(e.b, code)
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		e.int(v.Int())
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		e.uint(v.Uint())
	case reflect.Float32:
		e.b = binary.BigEndian.AppendUint32(append(e.b, codeFloat32), math.Float32bits(float32(v.Float())))
	case reflect.Float64:
		e.float(v.Float())
	case reflect.String:
		text(e, v.String())
	case reflect.Slice, reflect.Array:
		e.elements(l, v)
	case reflect.Map:
		e.entries(l, v)
	case reflect.Struct:
		e.fields(l, v)
	case reflect.Pointer:
		e.value(l.elem, v.Elem())
	case reflect.Interface:
		e.dynamic(v.Elem())
	}
}

func (e *encoder) elements(l *layout, v reflect.Value) {
	if l.elem.kind == reflect.Uint8 && l.elem.itself == 0 {
		e.length(bytesLength, v.Len())
		if l.kind == reflect.Slice || v.CanAddr() {
			raw(e, v.Bytes())
			return
		}
		for i := range v.Len() {
			e.b = append(e.b, byte(v.Index(i).Uint()))
		}
		return
	}
	e.length(arrayLength, v.Len())
	for i := range v.Len() {
		e.value(l.elem, v.Index(i))
	}
}

func (e *encoder) fields(l *layout, v reflect.Value) {
	var former []*formerName
	if len(l.former) > 0 {
		former = e.formerNames(l, v)
	}
	n := len(l.fields) + len(former)
	for i := range l.fields {
		if f := &l.fields[i]; f.omitted(e.whole) && v.Field(f.index).IsZero() {
			n--
		}
	}
	if e.carry != nil && e.depth == 1 {
		e.length(mapLength, n+e.carry.count)
		e.b = append(e.b, e.carry.carried...)
	} else {
		e.length(mapLength, n)
	}
	for i := range l.fields {
		f := &l.fields[i]
		field := v.Field(f.index)
		if f.omitted(e.whole) && field.IsZero() {
			continue
		}
		e.b = append(e.b, f.encoded...)
		if e.value(f.layout, field); e.err != nil {
			if e.err == errNesting {
				e.failedIn = append(e.failedIn, f.name)
			}
			return
		}
	}
	if len(former) > 0 {
		e.formerFields(former, l, v)
	}
}

// smallElem is the size in bytes up to which the elements of a map are copied while its keys are sorted. To look up
// each of them again would take longer.
const smallElem = 32

// entries writes a map in the order of its encoded keys.
func (e *encoder) entries(l *layout, m reflect.Value) {
	type entry struct {
		order string // the text of the key, or else its encoding
		at    int    // in keys and elems
	}
	t, n := m.Type(), m.Len()
	isText, small := l.key.kind == reflect.String && l.key.itself == 0, t.Elem().Size() <= smallElem
	entries, key := make([]entry, n), reflect.New(t.Key()).Elem()
	var elems, keys reflect.Value // the small elements, or else the keys to look them up by
	if small {
		elems = reflect.MakeSlice(reflect.SliceOf(t.Elem()), n, n)
	} else if !isText {
		keys = reflect.MakeSlice(reflect.SliceOf(t.Key()), n, n)
	}
	encoded, ends := encoder{depth: e.depth, narrow: e.narrow, rounds: e.rounds, comparing: e.comparing, whole: e.whole}, []int(nil)
	for i, at := m.MapRange(), 0; i.Next(); at++ {
		key.SetIterKey(i)
		entries[at].at = at
		if isText {
			entries[at].order = key.String()
		} else {
			encoded.value(l.key, key)
			ends = append(ends, len(encoded.b))
		}
		if small {
			elems.Index(at).SetIterValue(i)
		} else if !isText {
			keys.Index(at).Set(key)
		}
	}
	e.fail(encoded.err)
	e.lostZone = e.lostZone || encoded.lostZone
	all, from := string(encoded.b), 0
	for at, end := range ends {
		entries[at].order, from = all[from:end], end
	}
	slices.SortFunc(entries, func(a, b entry) int { return strings.Compare(a.order, b.order) })

	e.length(mapLength, n)
	for _, next := range entries {
		if isText {
			text(e, next.order)
		} else {
			raw(e, next.order)
		}
		switch {
		case small:
			e.value(l.elem, elems.Index(next.at))
		case isText:
			key.SetString(next.order)
			e.value(l.elem, m.MapIndex(key))
		default:
			e.value(l.elem, m.MapIndex(keys.Index(next.at)))
		}
	}
}

func (e *encoder) itself(l *layout, v reflect.Value) {
	if !v.CanAddr() { // the methods may need a pointer
		settable := reflect.New(v.Type()).Elem()
		settable.Set(v)
		v = settable
	}
	if len(l.exported) > 0 && !e.narrow {
		e.wide(l, v)
	} else {
		e.byMethods(l, v)
	}
}

func (e *encoder) byMethods(l *layout, v reflect.Value) {
	switch p := v.Addr().Interface(); l.itself {
	case asTime:
		t := p.(*time.Time)
		e.lostZone = e.lostZone || *t != t.UTC()
		e.b = binary.BigEndian.AppendUint32(append(e.b, codeExt, timeBytes, timeType), uint32(t.Nanosecond()))
		e.b = binary.BigEndian.AppendUint64(e.b, uint64(t.Unix()))
	case asBinary:
		b, err := p.(encoding.BinaryMarshaler).MarshalBinary()
		e.fail(err)
		e.length(bytesLength, len(b))
		raw(e, b)
	case asText:
		if l.float && !e.rounds {
			text(e, appendWholeFloat(nil, p.(*big.Float)))
			return
		}
		b, err := p.(encoding.TextMarshaler).MarshalText()
		e.fail(err)
		text(e, b)
	}
}

// dynamic writes the value in an interface. Its type is not known earlier.
func (e *encoder) dynamic(v reflect.Value) {
	if n, ok := v.Interface().(json.Number); ok {
		e.number(n)
		return
	}
	known, ok := dynamicCodecs.Load(v.Type())
	if !ok {
		c, err := New(v.Type(), false)
		if err != nil {
			e.fail(err)
			return
		}
		known, _ = dynamicCodecs.LoadOrStore(v.Type(), c)
	}
	rounds := e.rounds
	e.rounds = true // the reader gets the text of a big.Float
	e.value(known.(*Codec).layout, v)
	e.rounds = rounds
}

var dynamicCodecs atomics.Map // by reflect.Type

// number writes a number from JSON. Integers of up to 64 bits are exact.
func (e *encoder) number(n json.Number) {
	if i, err := strconv.ParseInt(n.String(), 10, 64); err == nil {
		e.int(i)
	} else if u, err := strconv.ParseUint(n.String(), 10, 64); err == nil {
		e.uint(u)
	} else if f, err := n.Float64(); err == nil {
		e.float(f)
	} else {
		text(e, n.String()) // too large for a float64
	}
}
