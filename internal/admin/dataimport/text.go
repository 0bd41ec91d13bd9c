package dataimport

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/raftfleet/raftfleet/internal/admin/tabular"
	"github.com/raftfleet/raftfleet/internal/base/textfile"
	"github.com/raftfleet/raftfleet/internal/state/relation"
)

const (
	// The heading is among the first headRecords, and within headBytes.
	headRecords, headBytes = 30, 256 << 10
	// maxWideBytes limits a file in UTF-16, which is converted in memory.
	maxWideBytes = 64 << 20
)

// Text returns the rows of CSV, or of JSON Lines if the text begins with a brace.
func Text(from io.Reader, t *relation.Table, o Options) Rows {
	return func(yield func(*Row, error) bool) {
		r := newReader(t, o, yield)
		in, err := asUTF8(from)
		if err != nil {
			r.problem("", err.Error())
			return
		}
		head, _ := in.Peek(headBytes) // an error comes again when the rows are read
		switch first := bytes.TrimLeft(head, textfile.BOM+" \t\r\n"); {
		case len(first) == 0: // JSON Lines without rows
		case first[0] == '{':
			r.readLines(in)
		case first[0] == '[':
			r.problem("", "the file is a JSON array: write one object on each line, for example with jq -c '.[]'")
		default:
			r.readCSV(in, head)
		}
	}
}

// JSON returns the row of one JSON object, which may have several lines.
func JSON(text []byte, t *relation.Table, o Options) Rows {
	return func(yield func(*Row, error) bool) {
		newReader(t, o, yield).readObject(0, text, make(map[string]target))
	}
}

func asUTF8(from io.Reader) (*bufio.Reader, error) {
	in := bufio.NewReaderSize(from, headBytes)
	switch head, _ := in.Peek(4); {
	case bytes.HasPrefix(head, []byte("PK\x03\x04")), bytes.HasPrefix(head, []byte("\x1f\x8b")), bytes.HasPrefix(head, []byte("\xd0\xcf\x11\xe0")):
		return nil, errors.New("the file is a workbook or is compressed: save or unpack it as CSV")
	case len(head) < 2, head[0] != 0 && head[1] != 0 && head[0] < 0xfe:
		return in, nil
	}
	text, err := textfile.ReadAll(in, "the file, which is not UTF-8,", maxWideBytes)
	return bufio.NewReaderSize(bytes.NewReader(text), headBytes), err
}

func (r *reader) readLines(in io.Reader) {
	lines, targets := bufio.NewScanner(in), make(map[string]target)
	lines.Buffer(nil, tabular.MaxRecordBytes)
	n := 1
	for ; !r.ended && lines.Scan(); n++ {
		if line := bytes.TrimSpace(bytes.TrimPrefix(lines.Bytes(), []byte(textfile.BOM))); len(line) > 0 {
			r.readObject(n, line, targets)
		}
	}
	if r.begin(n); errors.Is(lines.Err(), bufio.ErrTooLong) {
		r.problem("", fmt.Sprintf("it is longer than %d MiB", tabular.MaxRecordBytes>>20))
	} else if lines.Err() != nil {
		r.send(nil, lines.Err())
	}
}

// readObject reads one row. targets has those of the quoted names in earlier ones.
func (r *reader) readObject(line int, text []byte, targets map[string]target) {
	r.begin(line)
	if text = bytes.TrimSpace(text); !json.Valid(text) {
		r.problem("", "this is not one whole JSON object: "+json.Unmarshal(text, new(struct{})).Error())
		return
	}
	if text[0] != '{' {
		r.problem("", "this is not a JSON object")
		return
	}
	r.checkText("", text)
	for quoted, value := range relation.Members(text) {
		unquoted, _ := relation.Unquote(quoted) // a bad name is unknown
		name := string(unquoted)
		t, seen := targets[name]
		if !seen {
			if t = r.target(name); t.known && len(targets) < 10_000 {
				targets[name] = t
			}
		}
		switch {
		case name == VersionField:
			r.row.Version = strings.Trim(string(value), `"`)
		case !t.known:
			r.unknown(name)
		case t.column >= 0 && r.row.Cells[t.column].Class != relation.AbsentClass, t.object && r.row.Object != "":
			r.problem(name, "it occurs twice")
		default:
			r.set(t, name, func(t relation.Type) (relation.Value, error) { return r.Parser.JSON(t, value) })
		}
	}
	r.end()
}

func (r *reader) checkText(column string, text []byte) {
	if !r.RawText && !utf8.Valid(text) {
		r.problem(column, "the text is not UTF-8, but perhaps Windows-1252: save the file as UTF-8, or keep its bytes with --raw-text")
	}
}

// findHeading returns the separator and the number of the record with which the most columns are known. What comes before is a title.
func (r *reader) findHeading(head []byte) (separator byte, record int) {
	separators, most := []byte(",;\t|"), 0
	if r.Separator != 0 {
		separators = []byte{r.Separator}
	}
	for _, s := range separators {
		records := tabular.NewCSVReader(bytes.NewReader(head), s)
		for n := range headRecords {
			fields, err := records.Read()
			if err != nil {
				break
			}
			known := make(map[target]bool)
			for _, f := range fields {
				if t := r.target(string(f.Text)); t.known {
					known[t] = true
				}
			}
			if len(known) > most {
				separator, record, most = s, n, len(known)
			}
		}
	}
	return separator, record
}

func (r *reader) readCSV(in io.Reader, head []byte) {
	separator, heading := r.findHeading(head)
	if separator == 0 {
		r.problem("", fmt.Sprintf("the file has no heading that names columns of %s (%s): add one, as COPY does with HEADER", r.table.Name, r.columnNames()))
		return
	}
	r.Parser.Points, r.mayEscape = separator != ';', separator == '\t' && r.Separator == 0
	records := tabular.NewCSVReader(in, separator)
	var names []string
	var targets []target
	for n := 0; !r.ended; n++ {
		fields, err := records.Read()
		r.begin(records.Line)
		switch {
		case err == io.EOF:
			return
		case err != nil:
			r.problem("", err.Error())
			return
		case n == heading:
			for _, f := range fields {
				names = append(names, strings.TrimSpace(string(f.Text)))
			}
			targets, _ = r.targets(records.Line, names)
			r.ended = r.ended || r.failed
		case n > heading && slices.ContainsFunc(fields, hasContent):
			r.readRecord(names, targets, fields)
		}
	}
}

// copyEscape matches what COPY writes for NULL and for special characters, unless it is asked for CSV.
var copyEscape = regexp.MustCompile(`^\\N$|\\[\\bfnrtv]`)

func hasContent(f tabular.Field) bool { return f.Quoted || len(bytes.TrimSpace(f.Text)) > 0 }

func (r *reader) readRecord(names []string, targets []target, fields []tabular.Field) {
	if len(fields) < len(names) && names[len(fields)] != "" || slices.ContainsFunc(fields[min(len(names), len(fields)):], hasContent) {
		r.problem("", fmt.Sprintf("the heading has %d fields, and this line has %d: check its separators and quotes", len(names), len(fields)))
		return
	}
	if slices.EqualFunc(names, fields, func(name string, f tabular.Field) bool { return name == string(f.Text) }) {
		r.problem("", "it repeats the heading: remove the line")
		return
	}
	for i, f := range fields[:min(len(names), len(fields))] {
		if !targets[i].known && hasContent(f) {
			r.problem("", fmt.Sprintf("field %d has no heading: give it one, or leave such fields out with --column =", i+1))
		}
		if targets[i].object || targets[i].column >= 0 {
			r.checkText(names[i], f.Text)
			if r.mayEscape && !f.Quoted && copyEscape.Match(f.Text) {
				r.problem(names[i], "its backslash looks like PostgreSQL's text format: write the file with CSV HEADER, or give a tab as --separator to keep backslashes")
			}
		}
		r.set(targets[i], names[i], func(t relation.Type) (relation.Value, error) {
			if f.Empty() {
				return relation.Value{}, nil
			}
			return r.Parser.Text(t, f.Text)
		})
	}
	r.end()
}
