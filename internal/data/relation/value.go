package relation

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"
)

// Class is the storage class of a value in SQLite. Nodes send these numbers, so they never change.
type Class byte

// The classes of values.
const (
	NullClass Class = iota
	IntegerClass
	RealClass
	TextClass
	BlobClass
	// AbsentClass is only in an Edit, for a column that the user has not given.
	AbsentClass
)

// A Value is the content of a cell. The zero value is NULL.
//
//	cell = class(1) [varint | float(8) | length(uvarint) bytes]
type Value struct {
	Class Class   `json:"class"`
	Int   int64   `json:"int,omitempty"`
	Float float64 `json:"float,omitempty"`
	Bytes []byte  `json:"bytes,omitempty"` // of a text or a blob
}

// Absent is the value of AbsentClass.
var Absent = Value{Class: AbsentClass}

// IntegerOf returns an integer.
func IntegerOf(n int64) Value { return Value{Class: IntegerClass, Int: n} }

// TextOf returns a text. Its bytes need not be UTF-8.
func TextOf[T string | []byte](s T) Value { return Value{Class: TextClass, Bytes: []byte(s)} }

// BlobOf returns a blob.
func BlobOf(b []byte) Value { return Value{Class: BlobClass, Bytes: b} }

// BooleanOf returns 1 or 0.
func BooleanOf(b bool) Value {
	if b {
		return IntegerOf(1)
	}
	return IntegerOf(0)
}

// UnsignedOf returns an integer, or text if it exceeds int64. The text always has 20 digits, so that all such values sort by their size.
func UnsignedOf(n uint64) Value {
	if n > math.MaxInt64 {
		return TextOf(fmt.Appendf(nil, "%020d", n))
	}
	return IntegerOf(int64(n))
}

// RealOf returns a real. NaN becomes text, because SQLite would turn it into NULL.
func RealOf(f float64) Value {
	if math.IsNaN(f) {
		return TextOf("NaN")
	}
	return Value{Class: RealClass, Float: f}
}

// Zero returns the value of a field that a stored row lacks.
func (c *Column) Zero() Value {
	switch {
	case c.Null:
	case c.Type == Integer, c.Type == Unsigned, c.Type == Boolean, c.Type == Duration:
		return IntegerOf(0)
	case c.Type == Real:
		return RealOf(0)
	case c.Type == Text:
		return TextOf("")
	case c.Type == Time:
		return TimeOf(time.Time{})
	}
	return Value{}
}

// Append appends the bytes of a cell. A row is its cells, one after another.
func (v Value) Append(dst []byte) []byte {
	dst = append(dst, byte(v.Class))
	switch v.Class {
	case IntegerClass:
		return binary.AppendVarint(dst, v.Int)
	case RealClass:
		return binary.LittleEndian.AppendUint64(dst, math.Float64bits(v.Float))
	case TextClass, BlobClass:
		return append(binary.AppendUvarint(dst, uint64(len(v.Bytes))), v.Bytes...)
	}
	return dst
}

// ErrMalformed is returned for bytes that are no cells.
var ErrMalformed = errors.New("malformed cells")

// ReadRow fills a row from the beginning of cells, and returns the rest. The values refer to cells.
func ReadRow(row []Value, cells []byte) (rest []byte, err error) {
	for i := range row {
		if len(cells) == 0 {
			return nil, ErrMalformed
		}
		v, n := Value{Class: Class(cells[0])}, 0
		switch cells = cells[1:]; v.Class {
		case NullClass, AbsentClass:
		case IntegerClass:
			if v.Int, n = binary.Varint(cells); n <= 0 {
				return nil, ErrMalformed
			}
		case RealClass:
			if n = 8; len(cells) < n {
				return nil, ErrMalformed
			}
			v.Float = math.Float64frombits(binary.LittleEndian.Uint64(cells))
		case TextClass, BlobClass:
			size, head := binary.Uvarint(cells)
			if head <= 0 || size > uint64(len(cells)-head) {
				return nil, ErrMalformed
			}
			n = head + int(size)
			v.Bytes = cells[head:n:n]
		default:
			return nil, ErrMalformed
		}
		row[i], cells = v, cells[n:]
	}
	return cells, nil
}

// Version identifies the content of a row by the cells of all its columns. See Change.Version.
func Version(cells []byte) string {
	sum := sha256.Sum256(cells)
	return hex.EncodeToString(sum[:12])
}

// sqlTime is how SQLite's functions write a time, with as many decimals as it needs. So times compare with the results of datetime(), and sort as text.
const sqlTime = "2006-01-02 15:04:05.999999999"

// TimeOf returns the text of a time in a cell.
func TimeOf(t time.Time) Value { return TextOf(FormatTime(t, sqlTime)) }

// FormatTime returns a time in UTC. One outside the years 0 to 9999 becomes its Unix time, after a sign that sorts before or after all digits.
func FormatTime(t time.Time, layout string) string {
	switch t = t.UTC(); {
	case t.Year() > 9999:
		return fmt.Sprintf("@%d.%09d", t.Unix(), t.Nanosecond())
	case t.Year() < 0:
		return fmt.Sprintf("#%d.%09d", t.Unix(), t.Nanosecond())
	}
	return t.Format(layout)
}

// ParseTime reads the text of a time in a cell, or RFC 3339.
func ParseTime(text string) (time.Time, error) {
	if strings.HasPrefix(text, "@") || strings.HasPrefix(text, "#") {
		var seconds, nanos int64
		if _, err := fmt.Sscanf(text[1:], "%d.%d", &seconds, &nanos); err == nil && FormatTime(time.Unix(seconds, nanos), "") == text {
			return time.Unix(seconds, nanos).UTC(), nil
		}
	}
	for _, layout := range [...]string{sqlTime, time.RFC3339Nano} {
		if t, err := time.Parse(layout, text); err == nil {
			return t.UTC(), nil
		}
	}
	return time.Time{}, fmt.Errorf("%.40q is not a time such as 2026-01-31T09:30:00Z", text)
}
