package tables

import (
	"slices"

	"github.com/raftfleet/raftfleet/internal/data/appversion"
	"github.com/raftfleet/raftfleet/internal/data/rows"
)

// Converted returns the marks that another build must have published to read the rows that this one reads or writes because of its migrations and
// renamed fields. s may be nil.
func (s *Schema) Converted() []string {
	return s.converted(func(*Table, string) bool { return true })
}

// ConvertedIn is Converted for the forms in which an object has written rows.
func (s *Schema) ConvertedIn(from rows.Reader) []string {
	return s.converted(func(t *Table, mark string) bool {
		r, err := t.record(from)
		return err == nil && slices.Contains(r.Needs, mark)
	})
}

func (s *Schema) converted(counts func(t *Table, mark string) bool) (marks []string) {
	if s == nil {
		return nil
	}
	for _, t := range s.Tables {
		own := slices.Clone(t.Form.needs)
		for version := 2; version < t.Form.Version; version++ {
			if t.Form.Codecs[version] != nil {
				own = append(own, versionMark(version))
			}
		}
		for _, mark := range own {
			if counts(t, mark) {
				marks = append(marks, appversion.TableMark(t.Name, mark))
			}
		}
	}
	return marks
}
