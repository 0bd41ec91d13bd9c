package codec

import (
	"cmp"
	"encoding"
	"errors"
	"fmt"
	"io"
	"math"
	"math/big"
	"reflect"
	"slices"
	"time"
)

// decoder reads b and then r. It keeps the first error, and reads zeros after it.
type decoder struct {
	b      []byte
	r      io.Reader
	window []byte // the buffer that b is a part of, if r is set
	left   int    // bytes in b and r
	// unclaimed is the part of the input that no length has claimed yet. Each announced byte or element claims its
	// smallest size, so all lengths together cannot exceed the input, even in nested lists.
	unclaimed int
	depth     int
	narrow    bool
	rounds    bool
	err       error
	broken    error // the error of r, which is returned unchanged

	borrows bool   // see Codec.Borrow
	shared  string // a copy of all input, of which the decoded strings are parts; see Codec.ShareText

	drift   *Drift // nil if nobody asks, and noDrift until there is one
	whole   bool   // see Codec.DecodeDrift
	indexes []int  // of the fields around the value
	lists   int    // how many lists, maps and structs in the wide form are around it
}

func (d *decoder) decode(l *layout, v reflect.Value) (err error) {
	defer caught(&err, "decode", v.Type())
	d.value(l, v)
	if err := d.end(); err != nil {
		return fmt.Errorf("decode %s: %w", v.Type(), err)
	}
	return nil
}

// end returns the first error, or an error if there is more input after the value.
func (d *decoder) end() error {
	if d.broken != nil {
		return d.broken
	}
	if d.left > 0 {
		d.fail("%d bytes after the end", d.left)
	}
	if d.err != nil {
		return fmt.Errorf("%w: %w", d.err, ErrMalformed)
	}
	return nil
}

func (d *decoder) fail(format string, args ...any) {
	if d.err == nil {
		d.err = fmt.Errorf(format, args...)
	}
}

// next returns the next n bytes, or none after an error. They are valid until the next call.
func (d *decoder) next(n int) []byte {
	if n > d.left {
		d.fail("it ends %d bytes too early", n-d.left)
	}
	if d.err != nil {
		return nil
	}
	if n > len(d.b) && !d.fill(n) {
		return nil
	}
	p := d.b[:n]
	d.b = d.b[n:]
	d.left -= n
	return p
}

// fill reads from r until b has at least n bytes. It returns false after an error.
func (d *decoder) fill(n int) bool {
	if n > len(d.window) {
		d.window = make([]byte, max(n, min(2*pieceBytes, d.left)))
	}
	have := copy(d.window, d.b)
	more, err := io.ReadAtLeast(d.r, d.window[have:min(len(d.window), d.left)], n-have)
	d.b = d.window[:have+more]
	if err != nil {
		d.broken = err
		d.fail("%w", err)
	}
	return err == nil
}

// text returns the next n bytes as a string.
func (d *decoder) text(n int) string {
	b := d.next(n)
	if d.shared == "" || len(b) == 0 {
		return string(b)
	}
	end := len(d.shared) - d.left
	return d.shared[end-n : end]
}

// bytes fills p, which may be large.
func (d *decoder) bytes(p []byte) {
	for len(p) > 0 && d.err == nil {
		n := copy(p, d.next(min(len(p), 2*pieceBytes)))
		p = p[n:]
	}
}

func (d *decoder) code() byte {
	if len(d.b) > 0 && d.left > 0 && d.err == nil {
		c := d.b[0]
		d.b, d.left = d.b[1:], d.left-1
		return c
	}
	if p := d.next(1); p != nil {
		return p[0]
	}
	return codeNil
}

// uint reads an unsigned number of width bytes.
func (d *decoder) uint(width int) (u uint64) {
	for _, c := range d.next(width) {
		u = u<<8 | uint64(c)
	}
	return u
}

// length reads a length that begins with code c. Each byte or element that follows has at least minBytes bytes.
func (d *decoder) length(c byte, l lengths, minBytes int) (n int) {
	switch {
	case l.isFix(c):
		n = int(c) & (l.small - 1)
	case l.has(c):
		n = int(d.uint(1 << (c - l.code)))
	default:
		d.unexpected(c)
	}
	if n < 0 || n > d.unclaimed/minBytes { // negative where an int has 32 bits
		d.fail("a length of %d is not possible here", n)
		return 0
	}
	d.unclaimed -= n * minBytes
	return n
}

func (d *decoder) unexpected(c byte) {
	d.fail("code %#x is not expected %d bytes before the end", c, d.left+1)
}

// integer reads the number that begins with code c. If negative is true, bits are those of a negative int64.
func (d *decoder) integer(c byte) (bits uint64, negative bool) {
	switch {
	case c <= math.MaxInt8:
		return uint64(c), false
	case c >= 0xe0:
		return uint64(int8(c)), true
	case c >= codeUint && c <= codeUint+3:
		return d.uint(1 << (c - codeUint)), false
	case c >= codeInt && c <= codeInt+3:
		width := 1 << (c - codeInt)
		unused := 64 - 8*width
		i := int64(d.uint(width)<<unused) >> unused
		return uint64(i), i < 0
	}
	d.unexpected(c)
	return 0, false
}

func (d *decoder) value(l *layout, v reflect.Value) { d.after(d.code(), l, v) }

// after reads a value whose first byte, c, was already read.
func (d *decoder) after(c byte, l *layout, v reflect.Value) {
	if d.depth == maxNesting {
		d.err = cmp.Or(d.err, errNesting)
	}
	if d.err != nil {
		return
	}
	d.depth++
	if l.itself != 0 {
		d.itself(c, l, v)
	} else {
		d.byKind(c, l, v)
	}
	d.depth--
}

func (d *decoder) byKind(c byte, l *layout, v reflect.Value) {
	switch l.kind {
	case reflect.Map, reflect.Slice, reflect.Pointer, reflect.Interface:
		if c == codeNil {
			return
		}
	}
	switch l.kind {
	case reflect.Bool:
		if c != codeFalse && c != codeTrue {
			d.unexpected(c)
		}
		v.SetBool(c == codeTrue)
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		bits, negative := d.integer(c)
		if !negative && bits > math.MaxInt64 || v.OverflowInt(int64(bits)) {
			d.fail("a number too large for %s", v.Type())
		}
		v.SetInt(int64(bits))
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		bits, negative := d.integer(c)
		if negative || v.OverflowUint(bits) {
			d.fail("a number out of the range of %s", v.Type())
		}
		v.SetUint(bits)
	case reflect.Float32:
		if c != codeFloat32 {
			d.unexpected(c)
		}
		v.SetFloat(float64(math.Float32frombits(uint32(d.uint(4)))))
	case reflect.Float64:
		if c != codeFloat64 {
			d.unexpected(c)
		}
		v.SetFloat(math.Float64frombits(d.uint(8)))
	case reflect.String:
		v.SetString(d.text(d.length(c, textLength, 1)))
	case reflect.Slice, reflect.Array:
		d.lists++
		d.elements(c, l, v)
		d.lists--
	case reflect.Map:
		d.lists++
		d.entries(c, l, v)
		d.lists--
	case reflect.Struct:
		if d.drift != nil {
			d.driftingFields(d.length(c, mapLength, 2), l, v)
			return
		}
		if len(l.former) > 0 {
			d.fieldsOfAnyName(d.length(c, mapLength, 2), l, v)
			return
		}
		for n := d.length(c, mapLength, 2); n > 0 && d.err == nil; n-- {
			name := d.next(d.length(d.code(), textLength, 1))
			if i, ok := l.byName[string(name)]; ok {
				d.value(l.fields[i].layout, v.Field(l.fields[i].index))
			} else {
				d.skip() // a field of another release
			}
		}
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		d.after(c, l.elem, v.Elem())
	case reflect.Interface:
		if x := d.dynamic(c); x != nil {
			v.Set(reflect.ValueOf(x))
		}
	}
}

func (d *decoder) elements(c byte, l *layout, v reflect.Value) {
	isBytes := l.elem.kind == reflect.Uint8 && l.elem.itself == 0
	lengths := arrayLength
	if isBytes {
		lengths = bytesLength
	}
	n := d.length(c, lengths, 1)
	if d.borrows && isBytes && l.kind == reflect.Slice {
		v.SetBytes(slices.Clip(d.next(n)))
		return
	}
	if l.kind == reflect.Slice && n > 0 && v.IsNil() {
		v.Grow(n) // one allocation less than MakeSlice
		v.SetLen(n)
		v.SetCap(n)
	} else if l.kind == reflect.Slice {
		v.Set(reflect.MakeSlice(v.Type(), n, n))
	} else if n != v.Len() {
		d.fail("%d elements for %s", n, v.Type())
		return
	}
	if isBytes {
		d.bytes(v.Bytes())
		return
	}
	for i := 0; i < n && d.err == nil; i++ {
		d.value(l.elem, v.Index(i))
	}
}

func (d *decoder) entries(c byte, l *layout, v reflect.Value) {
	n, t := d.length(c, mapLength, 2), v.Type()
	v.Set(reflect.MakeMapWithSize(t, n))
	key, elem := reflect.New(t.Key()).Elem(), reflect.New(t.Elem()).Elem()
	for ; n > 0 && d.err == nil; n-- {
		key.SetZero()
		elem.SetZero()
		d.value(l.key, key)
		d.value(l.elem, elem)
		v.SetMapIndex(key, elem)
	}
}

func (d *decoder) time(c byte) time.Time {
	if c != codeExt || d.uint(2) != timeBytes<<8|timeType {
		d.unexpected(c)
	}
	ns, s := d.uint(4), d.uint(8)
	if ns >= 1e9 {
		d.fail("a time with %d nanoseconds", ns)
	}
	return time.Unix(int64(s), int64(ns)).UTC()
}

func (d *decoder) itself(c byte, l *layout, v reflect.Value) {
	if c == codeWide && len(l.exported) > 0 {
		d.lists++
		d.wide(l, v)
		d.lists--
	} else {
		d.byMethods(c, l, v)
	}
}

func (d *decoder) byMethods(c byte, l *layout, v reflect.Value) {
	var err error
	switch p := v.Addr().Interface(); l.itself {
	case asTime:
		*p.(*time.Time) = d.time(c)
	case asBinary:
		b := make([]byte, d.length(c, bytesLength, 1))
		d.bytes(b)
		err = p.(encoding.BinaryUnmarshaler).UnmarshalBinary(b)
	case asText:
		if b := d.next(d.length(c, textLength, 1)); l.float && !d.rounds {
			err = readFloat(p.(*big.Float), b)
		} else {
			err = p.(encoding.TextUnmarshaler).UnmarshalText(b)
		}
	}
	d.err = cmp.Or(d.err, err)
}

// dynamic reads a value for an interface: nil, a bool, an int64, a uint64 above the range of int64, a float64, a
// string, a []byte, a time.Time, a []any or a map[string]any.
func (d *decoder) dynamic(c byte) any {
	switch {
	case c == codeNil:
		return nil
	case c == codeFalse, c == codeTrue:
		return c == codeTrue
	case c == codeFloat32:
		return float64(math.Float32frombits(uint32(d.uint(4))))
	case c == codeFloat64:
		return math.Float64frombits(d.uint(8))
	case c == codeExt:
		return d.time(c)
	case textLength.has(c):
		return string(d.next(d.length(c, textLength, 1)))
	case bytesLength.has(c):
		b := make([]byte, d.length(c, bytesLength, 1))
		d.bytes(b)
		return b
	case arrayLength.has(c):
		var list []any
		d.elements(c, anyArray, reflect.ValueOf(&list).Elem())
		return list
	case mapLength.has(c):
		var m map[string]any
		d.entries(c, anyMap, reflect.ValueOf(&m).Elem())
		return m
	}
	bits, negative := d.integer(c)
	if !negative && bits > math.MaxInt64 {
		return bits
	}
	return int64(bits)
}

var (
	anyValue = &layout{kind: reflect.Interface}
	anyArray = &layout{kind: reflect.Slice, elem: anyValue}
	anyMap   = &layout{kind: reflect.Map, key: &layout{kind: reflect.String}, elem: anyValue}
)

// skip skips any value of msgpack.
func (d *decoder) skip() {
	if d.depth == maxNesting {
		d.err = cmp.Or(d.err, errNesting)
	}
	if d.err != nil {
		return
	}
	c, inside, bytes := d.code(), 0, 0
	switch {
	case c == codeNil, c == codeFalse, c == codeTrue:
	case c == codeFloat32:
		bytes = 4
	case c == codeFloat64:
		bytes = 8
	case c >= codeExt && c < codeFloat32:
		bytes = 1 + int(min(d.uint(1<<(c-codeExt)), math.MaxInt-1))
	case c >= codeFixExt && c < textLength.code:
		bytes = 1 + 1<<(c-codeFixExt)
	case textLength.has(c):
		bytes = d.length(c, textLength, 1)
	case bytesLength.has(c):
		bytes = d.length(c, bytesLength, 1)
	case arrayLength.has(c):
		inside = d.length(c, arrayLength, 1)
	case mapLength.has(c):
		inside = 2 * d.length(c, mapLength, 2)
	default:
		d.integer(c)
	}
	for ; bytes > 0 && d.err == nil; bytes -= min(bytes, pieceBytes) {
		d.next(min(bytes, pieceBytes))
	}
	d.depth++
	for ; inside > 0 && d.err == nil; inside-- {
		d.skip()
	}
	d.depth--
}

var errNesting = errors.New("values are nested deeper than 500, or pointers form a cycle")
