package tabular

import (
	"errors"
	"io"
	"strconv"
	"strings"
)

// NullOfCopy is the field for NULL in the text format of COPY, and EndOfCopy is the line that may follow the data.
const NullOfCopy, EndOfCopy = `\N`, `\.`

// NewCopyReader returns a reader for the text format of PostgreSQL's COPY, in which a quote is text and a backslash begins an escape. Each field
// that is not NULL counts as Quoted.
func NewCopyReader(from io.Reader, separator byte) *CSVReader {
	r := NewCSVReader(from, separator)
	r.escapes = true
	return r
}

// skipWhole skips a text if nothing else is in the next field.
func (r *CSVReader) skipWhole(field string) bool {
	next, _ := r.in.Peek(len(field) + 1)
	if len(next) > len(field) {
		if end := next[len(field)]; end != r.separator && end != '\n' && end != '\r' {
			return false
		}
	}
	return r.skip(field)
}

// endOfData returns io.EOF unless something follows EndOfCopy, which PostgreSQL would drop.
func (r *CSVReader) endOfData() error {
	for r.skip("\n") || r.skip("\r") {
	}
	if _, err := r.in.Peek(1); err != nil {
		return err
	}
	return errors.New(`the file goes on after \., which ends the data: remove what follows`)
}

func (r *CSVReader) escapedField() (notNull bool, err error) {
	if r.skipWhole(NullOfCopy) {
		return false, nil
	}
	for {
		if err := r.copyUntil(r.separator, '\n', '\r', '\\'); err != nil && err != io.EOF {
			return true, err
		}
		if !r.skip(`\`) {
			return true, nil
		}
		c, err := r.escape()
		if err != nil {
			return true, err
		}
		r.text = append(r.text, c)
	}
}

// escape reads what follows a backslash.
func (r *CSVReader) escape() (byte, error) {
	if c, is := r.number("", 8, 3); is {
		return c, nil
	}
	if c, is := r.number("x", 16, 2); is {
		return c, nil
	}
	c, err := r.in.ReadByte()
	switch i := strings.IndexByte("bfnrtv", c); {
	case err == io.EOF:
		return 0, errors.New(`ends with a backslash: write a backslash as \\`)
	case i >= 0:
		return "\b\f\n\r\t\v"[i], nil
	case c == '.':
		return 0, errors.New(`has \., which must be alone on the last line: write a backslash as \\`)
	case c == '\n':
		r.lines++
	}
	return c, err
}

// number reads a prefix and at least one digit, if they come next. Like PostgreSQL, it keeps the low byte.
func (r *CSVReader) number(prefix string, base, maxDigits int) (c byte, is bool) {
	next, _ := r.in.Peek(len(prefix) + maxDigits)
	digits, has := strings.CutPrefix(string(next), prefix)
	for n := len(digits); has && n > 0; n-- {
		if value, err := strconv.ParseUint(digits[:n], base, 16); err == nil {
			r.in.Discard(len(prefix) + n)
			return byte(value), true
		}
	}
	return 0, false
}
