package dataimport

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"github.com/raftfleet/raftfleet/internal/admin/tabular"
	"github.com/raftfleet/raftfleet/internal/base/textfile"
	"github.com/raftfleet/raftfleet/internal/data/relation"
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
		in, marked, err := asUTF8(from)
		if err == nil {
			err = skipLines(in, o.SkipLines)
		}
		if err != nil {
			r.problem("", err.Error())
			return
		}
		head, _ := in.Peek(headBytes) // an error comes again when the rows are read
		switch first := bytes.TrimLeft(head, textfile.BOM+" \t\r\n"); {
		case len(first) == 0: // JSON Lines without rows
		case first[0] == '{':
			r.readLines(in, r.newJSONLines(first))
		case first[0] == '[':
			r.problem("", "the file is a JSON array: write one object on each line, for example with jq -c '.[]'")
		case r.Format == JSONLines:
			r.problem("", "the file does not begin with a JSON object: leave out --format json")
		default:
			r.readCSV(in, head, marked)
		}
	}
}

// JSON returns the row of one JSON object, which may have several lines.
func JSON(text []byte, t *relation.Table, o Options) Rows {
	return func(yield func(*Row, error) bool) {
		newReader(t, o, yield).readObject(0, text, make(map[string]target))
	}
}

// asUTF8 also reports whether the text is UTF-16 or has a byte order mark.
func asUTF8(from io.Reader) (_ *bufio.Reader, marked bool, err error) {
	in := bufio.NewReaderSize(from, headBytes)
	switch head, _ := in.Peek(4); {
	case bytes.HasPrefix(head, []byte("PK\x03\x04")), bytes.HasPrefix(head, []byte("\x1f\x8b")), bytes.HasPrefix(head, []byte("\xd0\xcf\x11\xe0")):
		return nil, false, errors.New("the file is a workbook or is compressed: save or unpack it as CSV")
	case len(head) < 2, head[0] != 0 && head[1] != 0 && head[0] < 0xfe:
		return in, bytes.HasPrefix(head, []byte(textfile.BOM)), nil
	}
	text, err := textfile.ReadAll(in, "the file, which is not UTF-8,", maxWideBytes)
	return bufio.NewReaderSize(bytes.NewReader(text), headBytes), true, err
}

// skipLines reads n lines, which may end with LF, CRLF or CR.
func skipLines(in *bufio.Reader, n int) error {
	for skipped := 0; skipped < n; {
		c, err := in.ReadByte()
		next, _ := in.Peek(1)
		switch {
		case err != nil && err != io.EOF:
			return err
		case len(next) == 0:
			return fmt.Errorf("nothing is left of the file after --skip-lines %d", n)
		case c == '\n', c == '\r' && next[0] != '\n':
			skipped++
		}
	}
	return nil
}

func (r *reader) readLines(in io.Reader, format *jsonLines) {
	lines, targets := bufio.NewScanner(in), make(map[string]target)
	lines.Buffer(nil, tabular.MaxRecordBytes)
	n := 1 + r.SkipLines
	for ; !r.ended && lines.Scan(); n++ {
		line := bytes.TrimSpace(bytes.TrimPrefix(lines.Bytes(), []byte(textfile.BOM)))
		if line = format.read(n, line); len(line) > 0 {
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
			if t = r.use(name); t.known && len(targets) < 10_000 {
				targets[name] = t
			}
		}
		switch {
		case name == VersionField:
			r.row.Version = strings.Trim(string(value), `"`)
		case !t.known:
			r.unknown(name, t)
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
