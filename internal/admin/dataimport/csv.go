package dataimport

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/internal/admin/tabular"
	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// A heading says how to read the records below it.
type heading struct {
	separator byte
	line      int // not counting Options.SkipLines
	quoted    bool
	spaced    bool // a name has spaces around it
	padded    bool // each separator has, so such spaces are no part of the fields below either
	names     []string
	targets   []target
}

func (r *reader) records(in io.Reader, separator byte) *tabular.CSVReader {
	if r.Format == CopyText {
		return tabular.NewCopyReader(in, separator)
	}
	return tabular.NewCSVReader(in, separator)
}

// readCSV reads a text whose first bytes are head. marked says that it has a byte order mark, or was UTF-16.
func (r *reader) readCSV(in io.Reader, head []byte, marked bool) {
	separator, above := r.findHeading(head)
	if separator == 0 {
		r.problem("", fmt.Sprintf("the file has no heading that names columns of %s (%s): add one, as COPY does with HEADER", r.table.Name, r.columnNames()))
		return
	}
	records := r.records(in, separator)
	r.Parser.Points = separator != ';' || r.Format == CopyText
	h := r.readHeading(records, separator, above)
	if h == nil {
		return
	}
	format := r.newFormatCheck(h, head, marked || len(r.Findings.Title) > 0)
	for !r.ended {
		fields, err := records.Read()
		r.begin(r.SkipLines + records.Line)
		if err == io.EOF {
			return
		} else if err != nil {
			r.problem("", err.Error()+format.hint())
			return
		}
		if r.blank(h, fields) {
			continue
		}
		if h.padded {
			trimPadding(fields)
		}
		r.doubtSpaces(h, fields)
		if column, doubt := format.doubt(fields); doubt != "" {
			r.problem(column, doubt+": "+chooseFormat)
			return
		}
		if r.Findings.Doubt == nil {
			r.Findings.Doubt = format.warning(r.row.Line, fields)
		}
		r.readRecord(h, fields, format.hint())
	}
}

func hasContent(f tabular.Field) bool { return f.Quoted || len(bytes.TrimSpace(f.Text)) > 0 }

// blank reports whether a record is no row. A spreadsheet pads its empty lines with separators, and COPY does not.
func (r *reader) blank(h *heading, fields []tabular.Field) bool {
	if r.Format == CopyText {
		return len(h.names) > 1 && len(fields) == 1 && fields[0].Quoted && len(fields[0].Text) == 0
	}
	return !slices.ContainsFunc(fields, hasContent)
}

// readRecord adds hint to a problem that the other format may explain.
func (r *reader) readRecord(h *heading, fields []tabular.Field, hint string) {
	names, targets := h.names, h.targets
	if len(fields) < len(names) && names[len(fields)] != "" || slices.ContainsFunc(fields[min(len(names), len(fields)):], hasContent) {
		r.problem("", fmt.Sprintf("the heading has %d fields, and this line has %d: check its separators and quotes%s", len(names), len(fields), hint))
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
		if targets[i].read() {
			r.checkText(names[i], f.Text)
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

func trimmedTexts(fields []tabular.Field) (texts []string) {
	for _, f := range fields {
		texts = append(texts, strings.TrimSpace(string(f.Text)))
	}
	return texts
}
