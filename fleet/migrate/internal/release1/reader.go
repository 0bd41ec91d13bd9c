package release1

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/vmihailenco/msgpack/v5"
)

var errMalformed = errors.New("malformed data")

// reader takes bytes apart. After the first failure it returns zeros.
type reader struct {
	rest   []byte
	failed bool
}

// bytes returns the next n bytes, without a copy.
func (r *reader) bytes(n uint64) []byte {
	if r.failed = r.failed || n > uint64(len(r.rest)); r.failed {
		return nil
	}
	b := r.rest[:n:n]
	r.rest = r.rest[n:]
	return b
}

// fixed reads a little-endian number of size bytes.
func (r *reader) fixed(size uint64) uint64 {
	var b [8]byte
	copy(b[:], r.bytes(size))
	return binary.LittleEndian.Uint64(b[:])
}

func (r *reader) uvarint() uint64 {
	v, n := binary.Uvarint(r.rest)
	if r.failed = r.failed || n <= 0; r.failed {
		return 0
	}
	r.rest = r.rest[n:]
	return v
}

func (r *reader) varint() int64 {
	v := r.uvarint()
	return int64(v>>1) ^ -int64(v&1)
}

// sized reads bytes after their length.
func (r *reader) sized() []byte { return r.bytes(r.uvarint()) }

// expect fails unless ok.
func (r *reader) expect(ok bool) { r.failed = r.failed || !ok }

// end returns an error unless all bytes were read without a failure.
func (r *reader) end(what string) error {
	if r.failed || len(r.rest) > 0 {
		return fmt.Errorf("%s: %w", what, errMalformed)
	}
	return nil
}

// fields reads a sequence of msgpack values. After the first failure it returns zeros.
type fields struct {
	in  *bytes.Reader
	dec *msgpack.Decoder
	err error
}

func newFields(b []byte) *fields {
	in := bytes.NewReader(b)
	return &fields{in: in, dec: msgpack.NewDecoder(in)}
}

func next[T any](f *fields, decode func() (T, error)) (v T) {
	if f.err == nil {
		v, f.err = decode()
	}
	return v
}

func (f *fields) uint() uint64   { return next(f, f.dec.DecodeUint64) }
func (f *fields) bool() bool     { return next(f, f.dec.DecodeBool) }
func (f *fields) string() string { return string(f.bytes()) }

// length reads a length, which cannot be more than the bytes that are left. It is -1 for nil.
func (f *fields) length(decode func() (int, error)) int {
	n := next(f, decode)
	if n > f.in.Len() {
		f.err = errMalformed
	}
	if f.err != nil {
		return -1
	}
	return n
}

// bytes keeps the difference between nil and empty.
func (f *fields) bytes() []byte {
	n := f.length(f.dec.DecodeBytesLen)
	if n < 0 {
		return nil
	}
	b := make([]byte, n)
	f.err = f.dec.ReadFull(b)
	return b
}

// skip skips n values that are not lists.
func (f *fields) skip(n int) {
	for ; n > 0 && f.err == nil; n-- {
		if code := next(f, f.dec.PeekCode); code>>5 == 5 || code >= 0xd9 && code <= 0xdb { // a text
			f.bytes()
		} else if code == 0xc2 || code == 0xc3 {
			f.bool()
		} else {
			f.uint()
		}
	}
}

// each calls read for each element of a list.
func (f *fields) each(read func()) {
	for n := f.length(f.dec.DecodeArrayLen); n > 0 && f.err == nil; n-- {
		read()
	}
}

// end returns an error unless all bytes were read without a failure.
func (f *fields) end(what string) error {
	if f.err != nil || f.in.Len() > 0 {
		return fmt.Errorf("%s: %w", what, errMalformed)
	}
	return nil
}
