package dataimport

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/internal/admin/tabular"
	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// A TitleLine is a record above the heading.
type TitleLine struct {
	Line int
	Text string

	fields []string
}

// findHeading returns the separator with which a record names the most columns, and how many records are above that one.
func (r *reader) findHeading(head []byte) (separator byte, above int) {
	separators, most := []byte(",;\t|"), 0
	switch {
	case r.Separator != 0:
		separators = []byte{r.Separator}
	case r.Format == CopyText: // the first one wins if there is only one column
		separators = []byte("\t,;|")
	}
	longest, whole := r.longestName(), false
	for _, s := range separators {
		if whole { // the first line has only names, so other separators can find more only inside of texts
			break
		}
		records := r.records(bytes.NewReader(head), s)
		for n := range headRecords {
			fields, err := records.Read()
			if err != nil {
				break
			}
			known := make(map[target]bool)
			for _, f := range fields {
				if len(bytes.TrimSpace(f.Text)) > longest {
					continue
				}
				if t := r.target(string(f.Text)); t.known || t.mapped {
					known[t] = true
				}
			}
			if len(known) > most {
				separator, above, most = s, n, len(known)
				whole = n == 0 && most > 1 && most == len(fields)
			}
		}
	}
	return separator, above
}

// longestName returns a size above which a field names no column. It leaves room for spaces and marks between the words.
func (r *reader) longestName() int {
	longest := len(r.ObjectColumn)
	for _, c := range r.table.Columns {
		longest = max(longest, len(c.Name))
	}
	for from := range r.Columns {
		longest = max(longest, len(from))
	}
	return 2*longest + 32
}

// readHeading reads it and the records above it. It returns nil after a problem.
func (r *reader) readHeading(records *tabular.CSVReader, separator byte, above int) *heading {
	var title []TitleLine
	h := &heading{separator: separator}
	for n := 0; n <= above; n++ {
		fields, err := records.Read()
		if r.begin(r.SkipLines + records.Line); err != nil {
			r.problem("", err.Error())
			return nil
		}
		if n == above {
			h.line, h.names = records.Line, trimmedTexts(fields)
			h.quoted = slices.ContainsFunc(fields, func(f tabular.Field) bool { return f.Quoted })
			h.spaced, h.padded = slices.ContainsFunc(fields, hasOuterSpace), isPadded(fields)
		} else if line := titleLine(r.row.Line, fields, separator); line.Text != "" {
			title = append(title, line)
		}
	}
	line := r.row.Line
	for i, t := range title {
		if r.mayBeData(h, t) || i > 0 && r.headsOneColumn(title[i-1], t) {
			r.begin(t.Line)
			r.problem("", fmt.Sprintf("it could be data, but it is above the heading in line %d: put the heading first, "+
				"import each part as a file of its own, or leave out what is above the heading with --skip-lines %d", line, line-1))
			return nil
		}
	}
	r.Findings.Title = title
	var ok bool
	if h.targets, ok = r.targets(line, h.names); !ok {
		return nil
	}
	return h
}

func titleLine(line int, fields []tabular.Field, separator byte) TitleLine {
	var texts []string
	for _, f := range fields {
		texts = append(texts, string(f.Text))
	}
	text := strings.TrimRight(strings.Join(texts, string(separator)), " "+string(separator))
	return TitleLine{line, text, trimmedTexts(fields)}
}

// separated matches a separator between two values. In a sentence, a space follows a comma or a semicolon, and no number begins it.
var separated = regexp.MustCompile(`[^\s:,;|] *([,;]+[^\s,;]|[\t|]\s*\S)|^[-+.\d]+ *[,;] *\S|[,;] *[-+.\d]+$`)

// mayBeData reports whether a line above the heading has several values, in whatever columns, or would be a row if it were below the heading.
func (r *reader) mayBeData(h *heading, line TitleLine) bool {
	if separated.MatchString(line.Text) {
		return true
	}
	parser := r.Parser
	parser.OnNoUnit = nil // the line is not imported
	values, telling := 0, len(h.names) == 1
	for i, text := range line.fields {
		if text == "" {
			continue
		}
		if values++; i >= len(h.names) {
			continue
		}
		column := r.target(h.names[i]).column
		if column < 0 {
			continue
		}
		c := &r.table.Columns[column]
		if _, err := parser.Text(c.Type, []byte(text)); err != nil {
			return false
		}
		isKey := slices.Equal(r.table.Key, []string{c.Field}) && len(line.fields) == len(h.names)
		telling = telling || isKey || c.Type != relation.Text && c.Type != relation.Any
	}
	return telling || values > 1 && (len(line.fields) == len(h.names) || !strings.Contains(",;", string(h.separator)))
}

// headsOneColumn reports whether two lines look like a file with a single column, to which another file was appended.
func (r *reader) headsOneColumn(first, second TitleLine) bool {
	return len(first.fields) == 1 && len(second.fields) == 1 && r.target(first.fields[0]).known
}
