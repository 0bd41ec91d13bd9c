// Package tabular writes and reads rows as CSV and as JSON Lines.
//
// Its CSV is that of PostgreSQL's COPY: NULL is an empty field, an empty text is "", and a blob is \x and hexadecimal digits. Package encoding/csv
// cannot tell the first two apart, and changes line ends inside of fields.
//
//	write.go  both formats
//	csv.go    splitting CSV into fields
//	copy.go   splitting the text format of COPY, which has backslashes in place of quotes
//	interval.go  durations as PostgreSQL's intervals
//	parse.go  turning what people and programs write into values
package tabular

import (
	"bufio"
	"bytes"
	"encoding/hex"
	"encoding/json"
	"io"
	"math"
	"slices"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/raftfleet/raftfleet/internal/base/textfile"
	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// Format is that of a file.
type Format string

// The formats. The first two are also the extensions of files.
const (
	CSV       Format = "csv"
	JSONLines Format = "jsonl"
	// Spreadsheet is CSV with a byte order mark, and with an apostrophe before each text that a spreadsheet would run as a formula.
	Spreadsheet Format = "spreadsheet"
)

// A Writer writes one table. Call Begin, Row for each row, and End.
type Writer struct {
	// Types says what the columns mean. Without it, values are written as SQL has them.
	Types     []relation.Type
	NoHeading bool

	out    *bufio.Writer
	format Format
	names  []string
	line   []byte
}

// NewWriter returns a writer.
func NewWriter(to io.Writer, format Format) *Writer {
	return &Writer{out: bufio.NewWriterSize(to, 32<<10), format: format}
}

// Begin takes the names of the columns.
func (w *Writer) Begin(names []string) error {
	if w.names = names; w.format == Spreadsheet {
		w.out.WriteString(textfile.BOM)
	}
	if w.format == JSONLines || w.NoHeading {
		return nil
	}
	var line []byte
	for _, name := range names {
		line = append(w.appendField(line, []byte(name)), ',')
	}
	return w.endLine(line)
}

// Row writes a row.
func (w *Writer) Row(values []relation.Value) error {
	line := w.line[:0]
	if w.format == JSONLines {
		line = append(line, '{')
	}
	from, to := 0, 0 // the first field of CSV that has text and no quotes
	for i, v := range values {
		t := relation.Any
		if w.Types != nil {
			t = w.Types[i]
		}
		if w.format == JSONLines {
			line = appendJSON(append(relation.AppendQuoted(line, []byte(w.names[i])), ':'), t, v)
		} else {
			start := len(line)
			if line = w.appendCSV(line, t, v); to == 0 && len(line) > start && line[start] != '"' {
				from, to = start, len(line)
			}
		}
		line = append(line, ',')
	}
	if w.format == JSONLines {
		line = append(line[:len(line)-1], '}', ',')
	}
	if to > 0 && mayPassForCopy(line, len(values)) { // a second quoted field shows that it is CSV
		line = slices.Insert(slices.Insert(line, to, '"'), from, '"')
	}
	w.line = line
	return w.endLine(line)
}

// mayPassForCopy reports whether a row of CSV has several lines that could be valid in the text format of COPY. Each field ends with a comma.
func mayPassForCopy(row []byte, fields int) bool {
	if !bytes.ContainsAny(row, "\r\n") {
		return false
	}
	return bytes.Count(row, []byte(",")) > fields || bytes.Contains(row, []byte("\\\n")) || bytes.Contains(row, []byte("\\\r"))
}

// endLine writes a line in which each field ends with a comma.
func (w *Writer) endLine(line []byte) error {
	line[len(line)-1] = '\n'
	_, err := w.out.Write(line)
	return err
}

// End writes what is buffered.
func (w *Writer) End() error { return w.out.Flush() }

func (w *Writer) appendCSV(dst []byte, t relation.Type, v relation.Value) []byte {
	if t == relation.Duration && v.Class == relation.IntegerClass { // PostgreSQL would take a bare number for seconds
		return w.appendField(dst, appendInterval(nil, time.Duration(v.Int)))
	}
	if v.Class != relation.TextClass {
		return AppendText(dst, t, v)
	}
	if t == relation.Time || t == relation.Unsigned {
		return w.appendField(dst, AppendText(nil, t, v))
	}
	return w.appendField(dst, v.Bytes)
}

func (w *Writer) appendField(dst, text []byte) []byte {
	if w.format == Spreadsheet && isFormula(text) {
		text = append([]byte{'\''}, text...)
	}
	if !NeedsQuotes(text) {
		return append(dst, text...)
	}
	return append(append(append(dst, '"'), bytes.ReplaceAll(text, []byte(`"`), []byte(`""`))...), '"')
}

// NeedsQuotes reports whether a text is quoted in CSV. A reader may take other separators, may trim, and may take a backslash for the text format of COPY.
func NeedsQuotes(text []byte) bool {
	return len(text) == 0 || bytes.ContainsAny(text, ",;\t|\"\\\r\n"+textfile.BOM) || len(bytes.TrimSpace(text)) != len(text)
}

func isFormula(text []byte) bool {
	return bytes.IndexAny(text, "\t\r\n") == 0 || bytes.IndexAny(bytes.TrimSpace(text), "=+-@＝＋－＠") == 0
}

func appendJSON(dst []byte, t relation.Type, v relation.Value) []byte {
	switch {
	case v.Class == relation.NullClass:
		return append(dst, "null"...)
	case v.Class == relation.IntegerClass, v.Class == relation.RealClass && !math.IsInf(v.Float, 0), v.Class == relation.TextClass && t == relation.Unsigned:
		return AppendText(dst, t, v)
	case v.Class != relation.TextClass, t == relation.Time:
		return relation.AppendQuoted(dst, AppendText(nil, t, v))
	case (t == relation.List || t == relation.JSON) && json.Valid(v.Bytes):
		return append(dst, v.Bytes...)
	case t == relation.RawJSON && readsBack(v.Bytes):
		return append(dst, v.Bytes...)
	case t == relation.RawJSON:
		return appendJSON(dst, t, relation.BlobOf(v.Bytes))
	}
	return relation.AppendQuoted(dst, v.Bytes)
}

// readsBack reports whether Parser.JSON returns the same raw JSON if it is written into a line as it is.
func readsBack(raw []byte) bool {
	return FitsInJSON(raw) && !bytes.HasPrefix(raw, []byte(quotedBlob)) && !quotesJSON(raw)
}

// FitsInJSON reports whether bytes can be a value in a line of JSON, and be told from a missing value there.
func FitsInJSON(raw []byte) bool {
	oneLine := len(bytes.TrimSpace(raw)) == len(raw) && !bytes.ContainsAny(raw, "\r\n")
	return oneLine && json.Valid(raw) && utf8.Valid(raw) && raw[0] != 'n'
}

// AppendText appends a value of a column without any quotes. It appends nothing for NULL.
func AppendText(dst []byte, t relation.Type, v relation.Value) []byte {
	switch v.Class {
	case relation.IntegerClass:
		if t == relation.Boolean {
			return strconv.AppendBool(dst, v.Int != 0)
		}
		return strconv.AppendInt(dst, v.Int, 10)
	case relation.RealClass:
		return appendReal(dst, v.Float)
	case relation.BlobClass:
		return hex.AppendEncode(append(dst, `\x`...), v.Bytes)
	}
	if t == relation.Unsigned {
		return append(dst, bytes.TrimPrefix(v.Bytes, []byte("0"))...)
	}
	if t == relation.Time {
		if at, err := relation.ParseTime(string(v.Bytes)); err == nil {
			return append(dst, relation.FormatTime(at, time.RFC3339Nano)...)
		}
	}
	return append(dst, v.Bytes...)
}

// appendReal writes the fewest digits that give the same number again, and never the text of an integer.
func appendReal(dst []byte, f float64) []byte {
	switch size := math.Abs(f); {
	case math.IsInf(f, 1):
		return append(dst, "Infinity"...)
	case math.IsInf(f, -1):
		return append(dst, "-Infinity"...)
	case size >= 1e15 || size != 0 && size < 1e-4:
		return strconv.AppendFloat(dst, f, 'e', -1, 64)
	case f == math.Trunc(f):
		return strconv.AppendFloat(dst, f, 'f', 1, 64)
	}
	return strconv.AppendFloat(dst, f, 'f', -1, 64)
}
