package tables

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"reflect"
	"strings"
	"time"
)

// A KeyFormat encodes keys so that the order of their bytes is their natural one, and none is the beginning of another.
// Its methods take a pointer to a key.
type KeyFormat struct {
	// Shape names the kinds of the parts. Types with the same shape have the same bytes.
	Shape string
	Type  reflect.Type
	parts []keyPart
}

// A keyPart is a value inside a key that is no struct.
type keyPart struct {
	path []int
	kind string
}

// NewKeyFormat returns an error if the type cannot be a key.
func NewKeyFormat(t reflect.Type) (*KeyFormat, error) {
	parts, err := partsOf(t, nil)
	kinds := make([]string, len(parts))
	for i, p := range parts {
		kinds[i] = p.kind
	}
	return &KeyFormat{strings.Join(kinds, ","), t, parts}, err
}

func partsOf(t reflect.Type, path []int) (parts []keyPart, err error) {
	switch zero, kind := reflect.Zero(t), t.Kind(); {
	case t == reflect.TypeFor[time.Time]():
		return []keyPart{{path, "time"}}, nil
	case kind == reflect.Bool:
		return []keyPart{{path, "bool"}}, nil
	case zero.CanInt():
		return []keyPart{{path, "int"}}, nil
	case zero.CanUint():
		return []keyPart{{path, "uint"}}, nil
	case kind == reflect.String, (kind == reflect.Slice || kind == reflect.Array) && t.Elem().Kind() == reflect.Uint8:
		return []keyPart{{path, "bytes"}}, nil
	case kind != reflect.Struct || t.NumField() == 0:
		return nil, fmt.Errorf("%s cannot be a key: use integers, booleans, strings, bytes, times, or structs of these", t)
	}
	for f := range t.Fields() {
		if !f.IsExported() {
			return nil, fmt.Errorf("%s cannot be a key: export its field %s", t, f.Name)
		}
		inner, err := partsOf(f.Type, append(path[:len(path):len(path)], f.Index[0]))
		if err != nil {
			return nil, err
		}
		parts = append(parts, inner...)
	}
	return parts, nil
}

// Encode returns the bytes of a key.
func (f *KeyFormat) Encode(key any) []byte {
	return encodeParts(reflect.ValueOf(key).Elem(), f.parts)
}

// Fields returns the bytes with which all keys begin that have the first n fields of a struct.
func (f *KeyFormat) Fields(key any, n int) ([]byte, error) {
	if last := f.parts[len(f.parts)-1].path; last == nil || n < 1 || n > last[0]+1 {
		return nil, fmt.Errorf("%w: a key of type %s does not have %d fields", ErrInvalid, f.Type, n)
	}
	parts := f.parts
	for parts[len(parts)-1].path[0] >= n {
		parts = parts[:len(parts)-1]
	}
	return encodeParts(reflect.ValueOf(key).Elem(), parts), nil
}

// Prefix returns the bytes with which all keys begin that continue the last part of a key.
func (f *KeyFormat) Prefix(key any) ([]byte, error) {
	if f.parts[len(f.parts)-1].kind != "bytes" {
		return nil, fmt.Errorf("%w: a key of type %s does not end with a string or bytes", ErrInvalid, f.Type)
	}
	b := f.Encode(key)
	return b[:len(b)-len(endOfBytes)], nil
}

// In a string, escapedZero stands for a zero byte. So endOfBytes sorts before whatever could follow.
const endOfBytes, escapedZero = "\x00\x01", "\x00\xff"

func encodeParts(key reflect.Value, parts []keyPart) []byte {
	return bytes.Clone(appendParts(make([]byte, 0, 64), key, parts))
}

func appendParts(b []byte, key reflect.Value, parts []keyPart) []byte {
	for _, p := range parts {
		v := key
		if p.path != nil {
			v = key.FieldByIndex(p.path)
		}
		switch {
		case p.kind == "uint":
			b = binary.BigEndian.AppendUint64(b, v.Uint())
		case p.kind == "int":
			b = appendInt(b, v.Int())
		case p.kind == "time":
			t, _ := reflect.TypeAssert[time.Time](v)
			b = binary.BigEndian.AppendUint32(appendInt(b, t.Unix()), uint32(t.Nanosecond()))
		case p.kind == "bool" && v.Bool():
			b = append(b, 1)
		case p.kind == "bool":
			b = append(b, 0)
		case v.Kind() == reflect.String:
			b = appendText(b, v.String())
		default:
			b = appendText(b, string(v.Bytes()))
		}
	}
	return b
}

func appendInt(b []byte, n int64) []byte { return binary.BigEndian.AppendUint64(b, uint64(n)^1<<63) }

func appendText(b []byte, s string) []byte {
	return append(append(b, strings.ReplaceAll(s, "\x00", escapedZero)...), endOfBytes...)
}
