package dataimport

import (
	"bytes"
	"io"
	"regexp"

	"github.com/raftfleet/raftfleet/internal/admin/tabular"
	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// Format says how a file with separators writes NULL and special characters. Without one, the file is read as CSV, up to the first field for which
// the format matters.
type Format string

// The formats have the names that PostgreSQL's COPY gives them.
const (
	CSV      Format = "csv"
	CopyText Format = "text"
)

// JSONLines says that each line is JSON as it is, without the escapes of the text format.
const JSONLines Format = "json"

const chooseFormat = "give --format csv, or --format text for the text format of PostgreSQL's COPY"

// A formatCheck finds the fields to which CSV and the text format give different values, unless the file shows that it is CSV.
//
// Commas nearly always mean CSV, and they are what sql and export write. So with commas, only the escapes that COPY writes are doubtful, and quotes
// only if they swallow lines that look like rows.
type formatCheck struct {
	*heading
	columns []*relation.Column // for each field of a record; nil unless it goes into a column

	given  bool // the user has chosen
	isCSV  bool // COPY cannot have written the file
	edited bool
	// These say that quotes and empty fields mean what they do in CSV.
	trustQuotes, trustEmpty bool
}

// newFormatCheck looks at the first bytes of the file. edited says that it has a title or a byte order mark, as when a spreadsheet has saved it.
func (r *reader) newFormatCheck(h *heading, head []byte, edited bool) *formatCheck {
	c := &formatCheck{heading: h, columns: make([]*relation.Column, len(h.names)), given: r.Format != "", edited: edited}
	c.isCSV = h.quoted || h.padded
	c.trustQuotes = edited || h.separator == ','
	c.trustEmpty = c.trustQuotes
	for i, t := range h.targets {
		if t.column >= 0 {
			c.columns[i] = &r.table.Columns[t.column]
		}
	}
	if len(head) == headBytes {
		head = head[:bytes.LastIndexAny(head, "\r\n")+1]
	}
	if !c.given {
		c.examine(head, h.line)
	}
	return c
}

// hint is for an error of a file that may have the other format.
func (c *formatCheck) hint() string {
	if c.given || c.isCSV {
		return ""
	}
	return ", or give --format text if the file has the text format of PostgreSQL's COPY"
}

// examine reads whole lines in the text format, after a number of them, and notes what speaks against that format.
func (c *formatCheck) examine(text []byte, after int) {
	records := tabular.NewCopyReader(bytes.NewReader(text), c.separator)
	for !c.isCSV {
		fields, err := records.Read()
		switch {
		case err == io.EOF:
			return
		case err != nil:
			c.isCSV = true
		case records.Line <= after, len(fields) == 1 && len(fields[0].Text) == 0:
		case len(fields) != len(c.names):
			c.isCSV = true
		default:
			for i, f := range fields {
				if c.columns[i] != nil && f.Quoted {
					c.examineValue(c.columns[i].Type, f.Text)
				}
			}
		}
	}
}

func (c *formatCheck) examineValue(t relation.Type, text []byte) {
	var fits bool
	switch {
	case t == relation.Text, t == relation.Any:
		return
	case len(text) == 0: // COPY writes this only if it is asked to, with the option NULL
		c.trustEmpty, c.trustQuotes = true, c.trustQuotes || c.separator == ';'
		fits = c.separator != ','
	case t == relation.Integer, t == relation.Unsigned:
		fits = bytes.ContainsAny(text[:1], "+-0123456789 ")
	case t == relation.Blob:
		fits = text[0] == '\\'
	case t == relation.List, t == relation.JSON:
		fits = !bytes.HasPrefix(text, []byte(`"{`)) && !bytes.HasPrefix(text, []byte(`"[`))
	default:
		fits = text[0] != '"'
	}
	c.isCSV = c.isCSV || !fits
}

// doubt returns why a record of CSV may mean something else, and in which column. why is empty if it cannot.
func (c *formatCheck) doubt(fields []tabular.Field) (column, why string) {
	if c.given {
		return "", ""
	}
	fields, all := fields[:min(len(fields), len(c.names))], fields
	// Some programs write \N for NULL in CSV too. Release 5 wrote it for that text, and its files begin with the object. Those get a warning.
	ours := c.isCSV && !c.quoted && c.separator == ',' && c.names[0] == relation.ObjectColumn
	for i, f := range fields {
		if string(f.Text) == tabular.NullOfCopy && !f.Quoted && c.targets[i].read() && !ours {
			return c.names[i], `\N is text in CSV, but NULL in the text format`
		}
	}
	for i, f := range fields {
		if c.isCSV || c.difference(i, f) == "" {
			continue
		}
		c.examine(asWritten(all, c.separator), 0)
		c.isCSV = c.isCSV || c.provesLines(fields)
		if why := c.difference(i, f); why != "" && !c.isCSV {
			return c.names[i], why
		}
	}
	return "", ""
}

// warning is for a record that has passed doubt. It returns nil unless CSV is only the more likely meaning.
func (c *formatCheck) warning(line int, fields []tabular.Field) *Problem {
	if c.given {
		return nil
	}
	for i, f := range fields[:min(len(fields), len(c.names))] {
		var why string
		switch {
		case !c.targets[i].read():
		case !f.Quoted && string(f.Text) == tabular.NullOfCopy:
			why = `\N is read as text: if it means NULL, write the file with empty fields for NULL; otherwise give --format csv`
		case f.Quoted && !c.isCSV && !c.edited && !tabular.NeedsQuotes(f.Text):
			// Programs that write CSV quote only what needs it, or else the heading too.
			why = "its quotes are dropped, as in CSV: " + chooseFormat + ", which keeps them"
		}
		if why != "" {
			return &Problem{Line: line, Column: c.names[i], Message: why}
		}
	}
	return nil
}

// provesLines reports whether a record of several lines has commas and a second quoted field. That is how tabular.Writer shows that it is one row.
func (c *formatCheck) provesLines(fields []tabular.Field) bool {
	quoted, lines := 0, false
	for _, f := range fields {
		if f.Quoted {
			quoted, lines = quoted+1, lines || bytes.ContainsAny(f.Text, "\r\n")
		}
	}
	return c.separator == ',' && lines && quoted > 1
}

// writtenEscape matches the escapes that COPY writes with commas. It reads more.
var writtenEscape = regexp.MustCompile(`\\[\\bfnrtv]|\\$|^\\\.$`)

// difference says how the two formats differ about the field at a position.
func (c *formatCheck) difference(i int, f tabular.Field) string {
	switch {
	case f.Quoted && bytes.ContainsAny(f.Text, "\r\n"):
		return "its quotes make one field of several lines in CSV, but those are rows in the text format"
	case !c.targets[i].read():
	case f.Quoted && !c.trustQuotes:
		return "its quotes enclose the field in CSV, but are part of it in the text format"
	case f.Empty() && !c.trustEmpty && c.columns[i] != nil && c.columns[i].Null:
		return "an empty field is NULL in CSV, but an empty text in the text format"
	case bytes.IndexByte(f.Text, '\\') < 0:
	case c.separator != ',', !f.Quoted && writtenEscape.Match(f.Text):
		return "its backslash is text in CSV, but begins an escape in the text format"
	}
	return ""
}

// asWritten returns the lines of a record of CSV.
func asWritten(fields []tabular.Field, separator byte) []byte {
	texts := make([][]byte, len(fields))
	for i, f := range fields {
		if texts[i] = f.Text; f.Quoted {
			texts[i] = append(append([]byte{'"'}, bytes.ReplaceAll(f.Text, []byte(`"`), []byte(`""`))...), '"')
		}
	}
	return bytes.Join(texts, []byte{separator})
}
