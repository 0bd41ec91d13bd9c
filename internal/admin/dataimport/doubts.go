package dataimport

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/internal/admin/tabular"
	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// Warnings returns the values that were read in their most likely meaning, but may have another, by line.
func (f *Findings) Warnings() []*Problem {
	all := append(slices.Collect(maps.Values(f.units)), f.Doubt, f.spaces)
	all = slices.DeleteFunc(all, func(p *Problem) bool { return p == nil })
	slices.SortStableFunc(all, func(a, b *Problem) int {
		return cmp.Or(cmp.Compare(a.Line, b.Line), cmp.Compare(a.Column, b.Column))
	})
	return all
}

// doubtUnit notes the first number of a column that was read as nanoseconds.
func (r *reader) doubtUnit(d time.Duration) {
	name, found := r.table.Columns[r.column].Name, r.Findings
	if found.units[name] != nil {
		return
	}
	if found.units == nil {
		found.units = make(map[string]*Problem)
	}
	message := fmt.Sprintf("%d is read as nanoseconds, which is %v: %s", d, d, tabular.ChooseUnit)
	found.units[name] = &Problem{Line: r.row.Line, Column: name, Message: message}
}

func hasOuterSpace(f tabular.Field) bool { return len(bytes.TrimSpace(f.Text)) < len(f.Text) }

// isPadded reports whether a heading has spaces at each of its separators, as people write it or align it.
func isPadded(names []tabular.Field) bool {
	for len(names) > 0 && !hasContent(names[len(names)-1]) {
		names = names[:len(names)-1]
	}
	for i := 1; i < len(names); i++ {
		if !bytes.HasSuffix(names[i-1].Text, []byte(" ")) && bytes.IndexAny(names[i].Text, " \t") != 0 {
			return false
		}
	}
	return len(names) > 1 && !slices.ContainsFunc(names, func(f tabular.Field) bool { return f.Quoted })
}

// trimPadding removes the spaces around the fields that have no quotes.
func trimPadding(fields []tabular.Field) {
	for i, f := range fields {
		if !f.Quoted {
			fields[i].Text = bytes.TrimSpace(f.Text)
		}
	}
}

// doubtSpaces notes a text with spaces at its ends that no quotes protect. They are data if a program has written the
// file, which a chosen format says unless the heading has such spaces too.
func (r *reader) doubtSpaces(h *heading, fields []tabular.Field) {
	if r.Findings.spaces != nil || r.Format != "" && !h.spaced {
		return
	}
	for i, f := range fields[:min(len(fields), len(h.names))] {
		column := h.targets[i].column
		if column < 0 || !hasOuterSpace(f) || f.Quoted && r.Format != CopyText {
			continue
		}
		if t := r.table.Columns[column].Type; t == relation.Text || t == relation.Any {
			message := fmt.Sprintf("%.40q keeps the spaces at its ends: remove them unless they are data", f.Text)
			r.Findings.spaces = &Problem{Line: r.row.Line, Column: h.names[i], Message: message}
			return
		}
	}
}

// fromCopy returns the JSON for which COPY writes a line in its text format. is is false if there is no such JSON.
func fromCopy(line []byte) (text []byte, is bool) {
	for {
		before, after, found := bytes.Cut(line, []byte(`\`))
		if text = append(text, before...); !found {
			return text, json.Valid(text)
		}
		if bytes.IndexAny(after, `\nrt`) != 0 {
			return nil, false
		}
		text, line = append(text, "\\\n\r\t"[strings.IndexByte(`\nrt`, after[0])]), after[1:]
	}
}

// isPlainJSON reports whether a line is JSON that COPY cannot have written, since COPY doubles each backslash.
func isPlainJSON(line []byte) bool {
	if bytes.IndexByte(line, '\\') < 0 {
		return false
	}
	_, copied := fromCopy(line)
	return !copied && json.Valid(line)
}

// jsonLines knows whether the lines of a file are JSON as they are, or have the escapes of COPY on top.
type jsonLines struct {
	*reader
	escaped bool
	settled bool // the user has chosen, or a line has shown it
}

// newJSONLines looks at the first bytes of the file.
func (r *reader) newJSONLines(head []byte) *jsonLines {
	plain := slices.ContainsFunc(bytes.Split(head, []byte("\n")), isPlainJSON)
	return &jsonLines{reader: r, escaped: r.Format == CopyText && !plain, settled: r.Format != "" || plain}
}

const chooseJSON = "give --format text if PostgreSQL's COPY has written the file, and otherwise --format json"

// read returns the JSON of line n, or nil if the line is no row.
func (j *jsonLines) read(n int, line []byte) []byte {
	if bytes.IndexByte(line, '\\') < 0 || j.settled && !j.escaped {
		return line
	}
	j.begin(n)
	text, copied := fromCopy(line)
	switch {
	case j.escaped && copied:
		return text
	case j.escaped && string(line) == tabular.EndOfCopy:
		return nil
	case j.escaped:
		j.problem("", "this is not one JSON object in the text format: "+chooseJSON)
		return nil
	case !copied && json.Valid(line):
		j.settled, j.Findings.Doubt = true, nil
	case copied && !json.Valid(line):
		j.problem("", "this is JSON only in the text format: "+chooseJSON)
		return nil
	case copied && j.Findings.Doubt == nil:
		j.Findings.Doubt = &Problem{Line: n, Message: `\\ is read as a backslash, but may begin an escape: ` + chooseJSON}
	}
	return line
}
