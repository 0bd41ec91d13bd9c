package sqlview

import (
	"bytes"
	"context"
	"iter"
	"slices"

	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// A Source shows another one as users see it.
type Source struct {
	// Tables are those that scans may ask for.
	Tables []relation.Table
	// Texts may be nil. It gets the text in all cells that are scanned.
	Texts *Texts
	// Warn may be nil. It gets each warning about the conversion once in a scan.
	Warn func(message string)

	options Options
	from    relation.Source
	stored  []relation.Table // of from, in the order of Tables
}

// New returns the view of a source that has the given tables.
func New(from relation.Source, tables []relation.Table, o Options) *Source {
	return &Source{Tables: Tables(tables, o), options: o, from: from, stored: tables}
}

// Schema implements relation.Source.
func (s *Source) Schema(ctx context.Context) (relation.Schema, error) {
	schema, err := s.from.Schema(ctx)
	schema.Tables = s.Tables
	return schema, err
}

// A part converts the batches of one part of a scan.
type part struct {
	converter
	columns []relation.Column
	places  []int            // for each of the columns, the position in row of the cell that it is made from
	row     []relation.Value // of the source
	changes bool             // the cells of the source cannot be passed on as they are
}

// Scan implements relation.Source.
func (s *Source) Scan(ctx context.Context, scan relation.Scan) iter.Seq2[relation.Batch, error] {
	return func(yield func(relation.Batch, error) bool) {
		var notes []string
		note := func(text string) {
			if s.Warn != nil && !slices.Contains(notes, text) {
				notes = append(notes, text)
				s.Warn(text)
			}
		}
		inner, parts := scan, make([]*part, len(scan.Parts))
		inner.Parts, inner.MarkTimes = slices.Clone(scan.Parts), !s.options.Raw
		for i := range parts {
			parts[i] = s.newPart(&inner.Parts[i].Table)
			parts[i].note = note
		}
		var cells []byte
		for b, err := range s.from.Scan(ctx, inner) {
			if err == nil && b.Rows > 0 && parts[b.Part].changes {
				cells, err = parts[b.Part].convert(cells[:0], b)
				b.Cells = cells
			}
			if !yield(b, err) || err != nil {
				return
			}
		}
	}
}

// newPart replaces the table of a part with the one for which the source must be asked.
func (s *Source) newPart(asked *relation.Table) *part {
	at := slices.IndexFunc(s.Tables, func(t relation.Table) bool { return t.Name == asked.Name })
	shown, stored := &s.Tables[at], s.stored[at]
	p := &part{converter: converter{Options: s.options, Table: shown, texts: s.Texts}, columns: asked.Columns, changes: s.Texts != nil}
	var origins []int // positions in stored.Columns
	for _, c := range p.columns {
		origins = append(origins, Whole(shown, shown.Column(c.Name)))
		nested := c.Type == relation.JSON || c.Type == relation.List || c.Type == relation.Any
		p.changes = p.changes || nested || c.Promoted() || shown.Shapes.At(c.Shape).Meaning != ""
	}
	needed := slices.Compact(slices.Sorted(slices.Values(origins)))
	for _, origin := range origins {
		p.places = append(p.places, slices.Index(needed, origin))
	}
	*asked = stored
	asked.Columns, p.row = nil, make([]relation.Value, len(needed))
	for _, origin := range needed {
		asked.Columns = append(asked.Columns, stored.Columns[origin])
	}
	p.changes = p.changes || !slices.Equal(origins, needed)
	return p
}

func (p *part) convert(dst []byte, b relation.Batch) (_ []byte, err error) {
	p.marked = b.Marked
	p.texts.Add([]byte(b.Object))
	for range b.Rows {
		if b.Cells, err = relation.ReadRow(p.row, b.Cells); err != nil {
			return nil, err
		}
		for i := range p.columns {
			dst = p.column(&p.columns[i], p.row[p.places[i]]).Append(dst)
		}
	}
	return dst, nil
}

// Texts remembers the parts of users' text that are spelled like times. SQLite has no type for times, so this is the only way to tell whether the
// result of an expression is one.
type Texts struct {
	// HasTimes says that there are real times, too.
	HasTimes bool

	seen map[string]bool // to the second
}

// maxTexts limits the memory. Beyond it, everything counts as text.
const maxTexts = 200_000

// Add takes a text. It does nothing if t is nil.
func (t *Texts) Add(text []byte) {
	const firstColon = len("2026-01-31 09")
	for at := firstColon; t != nil && at < len(text) && len(t.seen) < maxTexts; at++ {
		skipped := bytes.IndexByte(text[at:], ':')
		if skipped < 0 {
			return
		}
		if at += skipped; !startsWithTime(text[at-firstColon:]) {
			continue
		}
		if t.seen == nil {
			t.seen = make(map[string]bool)
		}
		t.seen[string(text[at-firstColon:][:len(timePattern)])] = true
	}
}

// IsTime reports whether a value is spelled like a time, and cannot have come from a text.
func (t *Texts) IsTime(v relation.Value) bool {
	return t.HasTimes && len(t.seen) < maxTexts && startsWithTime(v.Bytes) && !t.seen[string(v.Bytes[:len(timePattern)])]
}
