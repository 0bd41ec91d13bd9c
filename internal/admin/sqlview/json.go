package sqlview

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// The functions in this file take valid JSON without space around it.

// rewriteMembers appends an object or array with what each appends for its values, and any other value as it is.
func rewriteMembers(dst []byte, s relation.Shape, value []byte, each func(dst []byte, shape int, value []byte) []byte) []byte {
	if value[0] != '{' && value[0] != '[' {
		return append(dst, value...)
	}
	dst = append(dst, value[0])
	begin := len(dst)
	for name, member := range relation.Members(value) {
		if len(dst) > begin {
			dst = append(dst, ',')
		}
		shape := s.Elem
		if name != nil {
			dst = append(append(dst, name...), ':')
		}
		if name != nil && s.Fields != nil {
			shape = findField(s, unquote(name)).Shape
		}
		dst = each(dst, shape, member)
	}
	return append(dst, value[len(value)-1])
}

// findField follows the rules of codec.Codec.Assign. It returns the zero value if there is no such field.
func findField(s relation.Shape, name []byte) (found relation.ShapeField) {
	for _, f := range s.Fields {
		if f.Name == string(name) {
			return f
		}
	}
	wanted := relation.Snake(string(name))
	alike := func(name string) bool { return relation.Snake(name) == wanted }
	for _, f := range s.Fields {
		if !alike(f.Name) && !slices.ContainsFunc(f.Aliases, alike) {
			continue
		}
		if found.Shape != 0 {
			return relation.ShapeField{}
		}
		found = f
	}
	return found
}

// unquote returns nil for a string that is not well formed.
func unquote(quoted []byte) []byte {
	text, _ := relation.Unquote(quoted)
	return text
}

// member returns the value of a field, or nil if there is no such field or no object.
func member(object []byte, name string) []byte {
	if len(object) == 0 || object[0] != '{' {
		return nil
	}
	for quoted, value := range relation.Members(object) {
		if string(unquote(quoted)) == name {
			return value
		}
	}
	return nil
}

// container returns the JSON object or array in a cell, or nil.
func container(v relation.Value) []byte {
	text := bytes.TrimSpace(v.Bytes)
	if v.Class != relation.TextClass || len(text) == 0 || text[0] != '{' && text[0] != '[' || !json.Valid(text) {
		return nil
	}
	return text
}

// isNullStruct reports whether a value, which may be nil, has the form in which release 5 wrote a nullable shape.
func isNullStruct(s relation.Shape, value []byte) bool {
	if len(value) == 0 || value[0] != '{' {
		return false
	}
	var names []string
	for name := range relation.Members(value) {
		names = append(names, string(unquote(name)))
	}
	has := func(f relation.ShapeField) bool {
		return slices.ContainsFunc(names, func(name string) bool { return strings.EqualFold(name, f.Name) })
	}
	return len(names) == 2 && has(s.Fields[0]) && has(s.Fields[1])
}

// isZeroJSON reports whether a value, which may be nil, is known to be the zero value of its shape.
func isZeroJSON(shapes relation.Shapes, shape int, value []byte) bool {
	s := shapes.At(shape)
	switch {
	case value == nil, value[0] == 'n':
		return true
	case s.Null:
		return false
	case value[0] != '{' && value[0] != '[':
		v := cellOf(s.Type, value)
		if v.Class == relation.BlobClass { // an array of bytes, or a type such as a UUID in a backup
			return len(bytes.Trim(v.Bytes, "\x00")) == 0
		}
		return isZero(&relation.Column{Type: s.Type}, v) || string(v.Bytes) == "00000000-0000-0000-0000-000000000000" // a UUID
	}
	for name, inner := range relation.Members(value) {
		shape := s.Elem
		if name != nil {
			shape = findField(s, unquote(name)).Shape
		}
		if !isZeroJSON(shapes, shape, inner) {
			return false
		}
	}
	return true
}

// appendNullStruct appends that form for a value that is not NULL.
func appendNullStruct(dst []byte, s relation.Shape, value []byte) []byte {
	dst = append(relation.AppendQuoted(append(dst, '{'), []byte(s.Fields[0].Name)), ':')
	return append(append(dst, value...), `,"Valid":true}`...)
}

// cellOf returns the cell that a source would send for a value inside JSON if it were a top-level field.
func cellOf(t relation.Type, value []byte) relation.Value {
	switch value[0] {
	case 'n':
		return relation.Value{}
	case 't', 'f':
		return relation.BooleanOf(value[0] == 't')
	case '{', '[':
		return relation.TextOf(value)
	case '"':
		return cellOfString(t, unquote(value))
	}
	if n, err := strconv.ParseInt(string(value), 10, 64); err == nil && t != relation.Real {
		return relation.IntegerOf(n)
	}
	if n, err := strconv.ParseUint(string(value), 10, 64); err == nil && t != relation.Real {
		return relation.UnsignedOf(n)
	}
	f, _ := strconv.ParseFloat(string(value), 64) // a number that is too large gives an infinity
	return relation.RealOf(f)
}

func cellOfString(t relation.Type, text []byte) relation.Value {
	switch t {
	case relation.Time:
		if at, err := relation.ParseTime(string(text)); err == nil {
			return relation.TimeOf(at)
		}
	case relation.Blob:
		if b, err := base64.StdEncoding.AppendDecode(nil, text); err == nil {
			return relation.BlobOf(b)
		}
	case relation.Real:
		if f, err := strconv.ParseFloat(string(text), 64); err == nil {
			return relation.RealOf(f)
		}
	}
	return relation.TextOf(text)
}

// jsonOf is the reverse of cellOf, for a cell that is not NULL.
func jsonOf(t relation.Type, v relation.Value) []byte {
	switch {
	case v.Class == relation.IntegerClass && t == relation.Boolean && v.Int>>1 == 0:
		return strconv.AppendBool(nil, v.Int == 1)
	case v.Class == relation.IntegerClass:
		return strconv.AppendInt(nil, v.Int, 10)
	case v.Class == relation.RealClass && math.IsInf(v.Float, 0):
		return relation.AppendQuoted(nil, strconv.AppendFloat(nil, v.Float, 'g', -1, 64))
	case v.Class == relation.RealClass:
		return strconv.AppendFloat(nil, v.Float, 'g', -1, 64)
	case v.Class == relation.BlobClass:
		return relation.AppendQuoted(nil, base64.StdEncoding.AppendEncode(nil, v.Bytes))
	case t == relation.Time:
		return relation.AppendQuoted(nil, WithZone(v).Bytes)
	case t != relation.Text && container(v) != nil:
		return container(v)
	}
	return relation.AppendQuoted(nil, v.Bytes)
}

// WithZone returns a time in RFC 3339 if it is spelled as in a time column, and any other value as it is.
func WithZone(v relation.Value) relation.Value {
	if v.Class != relation.TextClass || !startsWithTime(v.Bytes) {
		return v
	}
	at, err := relation.ParseTime(string(v.Bytes))
	if err != nil {
		return v
	}
	return relation.TextOf(relation.FormatTime(at, time.RFC3339Nano))
}

// timePattern has a zero for each digit.
const timePattern = "0000-00-00 00:00:00"

func startsWithTime(text []byte) bool {
	if len(text) < len(timePattern) {
		return false
	}
	for i, c := range text[:len(timePattern)] {
		if c >= '0' && c <= '9' {
			c = '0'
		}
		if c != timePattern[i] {
			return false
		}
	}
	return true
}
