package tabular

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/raftfleet/raftfleet/internal/base/textfile"
)

// MaxRecordBytes limits a record of CSV or a line of JSON.
const MaxRecordBytes = 36 << 20

// A Field is a part of a record.
type Field struct {
	Text   []byte
	Quoted bool
}

// Empty reports whether a field is NULL.
func (f Field) Empty() bool { return len(f.Text) == 0 && !f.Quoted }

// A CSVReader splits text into records. Lines may end with LF, CRLF or CR.
type CSVReader struct {
	// Line is where the last record began, from 1.
	Line int

	in        *bufio.Reader
	separator byte
	escapes   bool // see NewCopyReader
	lines     int  // that have ended
	text      []byte
	ends      []int
	fields    []Field
}

// NewCSVReader returns a reader.
func NewCSVReader(from io.Reader, separator byte) *CSVReader {
	return &CSVReader{in: bufio.NewReaderSize(from, 64<<10), separator: separator}
}

// Read returns the next record, which is valid until the next call, or io.EOF. After another error, the rest of the text cannot be split.
func (r *CSVReader) Read() ([]Field, error) {
	r.Line, r.text, r.ends, r.fields = r.lines+1, r.text[:0], r.ends[:0], r.fields[:0]
	if r.lines == 0 || !r.escapes { // joined files have one at the start of a later line, but in COPY's format that would be text
		r.skip(textfile.BOM)
	}
	if _, err := r.in.Peek(1); err != nil {
		return nil, err
	}
	if r.escapes && r.skipWhole(EndOfCopy) {
		return nil, r.endOfData()
	}
	for more := true; more; {
		quoted, err := r.field()
		if err != nil {
			return nil, fmt.Errorf("field %d %w", len(r.fields)+1, err)
		}
		r.ends, r.fields = append(r.ends, len(r.text)), append(r.fields, Field{Quoted: quoted})
		if len(r.fields) > 10_000 {
			return nil, errors.New("a record has more than 10,000 fields")
		}
		if more = r.skip(string(r.separator)); !more && r.more() && !r.skip("\r\n") && !r.skip("\n") && !r.skip("\r") {
			return nil, fmt.Errorf(`field %d goes on after its closing quote: write a quote inside a field as ""`, len(r.fields))
		}
	}
	r.lines++
	from := 0
	for i, end := range r.ends {
		r.fields[i].Text, from = r.text[from:end:end], end
	}
	return r.fields, nil
}

func (r *CSVReader) more() bool {
	_, err := r.in.Peek(1)
	return err == nil
}

func (r *CSVReader) skip(prefix string) bool {
	if next, _ := r.in.Peek(len(prefix)); string(next) != prefix {
		return false
	}
	r.in.Discard(len(prefix))
	return true
}

func (r *CSVReader) field() (quoted bool, err error) {
	if r.escapes {
		return r.escapedField()
	}
	if !r.openingQuote() {
		if err = r.copyUntil(r.separator, '\n', '\r', '\r'); err == io.EOF {
			err = nil
		}
		return false, err
	}
	from := len(r.text)
	for {
		if err := r.copyUntil('"', '"', '"', '"'); err == io.EOF {
			return true, errors.New("begins with a quote that is never closed")
		} else if err != nil {
			return true, err
		}
		if r.skip(`"`); !r.skip(`"`) {
			break
		}
		r.text = append(r.text, '"')
	}
	text := r.text[from:]
	r.lines += bytes.Count(text, []byte("\n"))
	for r.skip(" ") {
	}
	return true, nil
}

// openingQuote skips a quote and the spaces before it, which people write after a separator or to align columns.
func (r *CSVReader) openingQuote() bool {
	for n := 1; ; n++ {
		next, err := r.in.Peek(n)
		switch {
		case err != nil, next[n-1] != ' ' && next[n-1] != '"':
			return false
		case next[n-1] == '"':
			r.in.Discard(n)
			return true
		}
	}
}

// copyUntil adds to the record what comes before one of four bytes.
func (r *CSVReader) copyUntil(a, b, c, d byte) error {
	for len(r.text) <= MaxRecordBytes {
		if _, err := r.in.Peek(1); err != nil {
			return err
		}
		next, _ := r.in.Peek(r.in.Buffered())
		n := 0
		for n < len(next) && next[n] != a && next[n] != b && next[n] != c && next[n] != d {
			n++
		}
		r.text = append(r.text, next[:n]...)
		if r.in.Discard(n); n < len(next) {
			return nil
		}
	}
	return fmt.Errorf("makes the record larger than %d MiB: check for a quote that is not closed", MaxRecordBytes>>20)
}
