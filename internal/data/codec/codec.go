// Package codec encodes Go values. Equal values have equal bytes on every node. Bytes from any source can be decoded
// safely. Arguments, results and states of groups have this format, between nodes and on disk.
//
// The format is a subset of msgpack. A struct is a map from the names of its fields; the entries of a map are in the
// order of their encoded keys; an integer takes its shortest form; a time is a timestamp of 12 bytes, and is decoded as
// UTC. A type with the methods of encoding.BinaryMarshaler or encoding.TextMarshaler, and those to decode, encodes
// itself. If that would lose exported fields of a struct, it has the wide form, see embedded.go. For a big.Float, see bigfloat.go.
//
// The memory that decoding needs is in proportion to the size of the input, even if the input announces larger lengths.
// Values that are nested deeper than 500 are refused.
package codec

import (
	"errors"
	"fmt"
	"io"
	"reflect"
)

// ErrMalformed is returned for bytes that are not the encoding of the type.
var ErrMalformed = errors.New("malformed data")

// maxNesting limits the recursion. It applies to encoding too, so that everything written can be read, and a cycle of
// pointers is an error.
const maxNesting = 500

// A Codec encodes and decodes the values of one Go type. It is safe for concurrent use.
type Codec struct {
	typ     reflect.Type
	layout  *layout
	foreign bool
	lends   bool
	narrow  bool // see Under
	rounds  bool // likewise

	lossy        bool // a decoded value may differ from the original in more than the zones of its times
	flat         bool
	strings      int // about how many a value has
	sharesText   bool
	writesFormer bool // see Inheriting
}

// Flat reports whether the type has no slices and no maps.
func (c *Codec) Flat() bool { return c.flat }

// maxSharedText is the size of the largest input whose strings share their memory.
const maxSharedText = 2 << 10

// ShareText lets DecodeDrift copy a small input once, instead of each string in it, if the type has several. A string then keeps the whole copy
// alive, so this is for short-lived values. Call it before the codec is used.
func (c *Codec) ShareText() { c.sharesText = c.strings >= 3 }

// Foreign reports whether a part of the type encodes itself in a way that this package cannot vouch for: equal values may
// have different bytes.
func (c *Codec) Foreign() bool { return c.foreign }

// Lends reports whether decoding passes a part of its input to methods of the type.
func (c *Codec) Lends() bool { return c.lends }

// Append appends the encoding of the value that v points to.
func (c *Codec) Append(dst []byte, v any) ([]byte, error) {
	e := encoder{b: dst, narrow: c.narrow, rounds: c.rounds}
	if err := e.encode(c.layout, reflect.ValueOf(v).Elem()); err != nil {
		return dst, err
	}
	return e.b, nil
}

// Write writes the encoding of the value that v points to, in pieces. Besides the value, it needs memory for the keys
// and small elements of the maps that it is writing.
func (c *Codec) Write(w io.Writer, v any) error {
	e := encoder{b: make([]byte, 0, 512), w: w, narrow: c.narrow, rounds: c.rounds} // most states are small
	if err := e.encode(c.layout, reflect.ValueOf(v).Elem()); err != nil {
		return err
	}
	e.flush()
	return e.err
}

// Decode decodes all of b into the zero value that v points to.
func (c *Codec) Decode(b []byte, v any) error {
	d := decoder{b: b, left: len(b), unclaimed: len(b), narrow: c.narrow, rounds: c.rounds}
	return d.decode(c.layout, reflect.ValueOf(v).Elem())
}

// Borrow is Decode for a value that is used only while b stays as it is: its slices of bytes are parts of b.
func (c *Codec) Borrow(b []byte, v any) error {
	d := decoder{b: b, left: len(b), unclaimed: len(b), narrow: c.narrow, rounds: c.rounds, borrows: true}
	return d.decode(c.layout, reflect.ValueOf(v).Elem())
}

// Check returns an error unless b is exactly one msgpack value that any decoder can read safely: no length exceeds the
// input, and values are not nested too deep.
func Check(b []byte) error {
	d := decoder{b: b, left: len(b), unclaimed: len(b)}
	d.skip()
	return d.end()
}

// caught turns a panic of a type that encodes itself into an error.
func caught(err *error, doing string, t reflect.Type) {
	if p := recover(); p != nil {
		*err = fmt.Errorf("%s %s: panic: %v: %w", doing, t, p, ErrMalformed)
	}
}

// lengths says how the length of a text, of bytes, of an array or of a map is written.
type lengths struct {
	fix   byte // code of length 0
	small int  // lengths below this are a part of the code
	code  byte // code+k comes before a length of 1<<k bytes
	least byte // the smallest k in use; the largest is 2
}

var (
	textLength  = lengths{0xa0, 32, 0xd9, 0}
	bytesLength = lengths{0, 0, 0xc4, 0}
	arrayLength = lengths{0x90, 16, 0xdb, 1}
	mapLength   = lengths{0x80, 16, 0xdd, 1}
)

func (l lengths) isFix(c byte) bool { return l.small > 0 && c&^byte(l.small-1) == l.fix }

// has reports whether code c begins a value with such a length.
func (l lengths) has(c byte) bool {
	k := c - l.code
	return l.isFix(c) || k >= l.least && k <= 2
}

const (
	codeNil     = 0xc0
	codeFalse   = 0xc2
	codeTrue    = 0xc3
	codeExt     = 0xc7 // code+k comes before a length of 1<<k bytes and a byte for the type
	codeFloat32 = 0xca
	codeFloat64 = 0xcb
	codeUint    = 0xcc // code+k comes before 1<<k bytes
	codeInt     = 0xd0 // likewise
	codeFixExt  = 0xd4 // likewise, after a byte for the type

	timeBytes = 12   // nanoseconds in 4, seconds in 8
	timeType  = 0xff // of the extension
)
