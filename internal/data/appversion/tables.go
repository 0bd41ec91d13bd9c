package appversion

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// markTable begins what a build publishes of a table: its name, and a text that only package tables understands.
const markTable = "#table" + separator

// TableMark returns what must be added to Type.Fields to publish a mark. The empty one says that the build has the table.
func TableMark(table, mark string) string { return markTable + table + separator + mark }

// HasTableMark reports whether the type has published a mark of a table.
func (t *Type) HasTableMark(table, mark string) bool {
	_, found := slices.BinarySearch(t.Fields, TableMark(table, mark))
	return found
}

// HasMarks reports whether the type has published all of some results of TableMark.
func (t *Type) HasMarks(marks []string) bool {
	return !slices.ContainsFunc(marks, func(mark string) bool {
		_, found := slices.BinarySearch(t.Fields, mark)
		return !found
	})
}

// Agrees reports whether a type has a mark of a table, or never touches that table. It is false for nil.
func (t *Type) Agrees(table, mark string) bool {
	return t != nil && (t.HasTableMark(table, mark) || !t.HasTableMark(table, ""))
}

// AgreesOnPrefix is Agrees for any mark that begins with a prefix.
func (t *Type) AgreesOnPrefix(table, prefix string) bool {
	if t == nil {
		return false
	}
	first := TableMark(table, prefix)
	i, _ := slices.BinarySearch(t.Fields, first)
	return i < len(t.Fields) && strings.HasPrefix(t.Fields[i], first) || !t.HasTableMark(table, "")
}

// Agree reports whether a majority does.
func (v Voters) Agree(table, mark string) bool {
	return v.most(func(t *Type) bool { return t.Agrees(table, mark) })
}

// hasTablesOf reports whether the type has all marks of another one's tables.
func (t *Type) hasTablesOf(o *Type) bool {
	return !slices.ContainsFunc(o.Fields, func(field string) bool {
		_, found := slices.BinarySearch(t.Fields, field)
		return !found && strings.HasPrefix(field, markTable)
	})
}

// markNeeds begins a mark of a table that a majority of the voters must have before the build converts its rows.
const markNeeds = "#needs" + separator

// NeedsMark returns what must be added to Type.Fields to publish that the build needs a mark in other builds.
func NeedsMark(table, mark string) string { return markNeeds + table + separator + mark }

// mayWriteRows reports whether the voters let the type next write all rows that they let the type now write.
func (v Voters) mayWriteRows(next, now *Type) bool {
	first, _ := slices.BinarySearch(next.Fields, markNeeds)
	for _, field := range next.Fields[first:] {
		needed, isNeed := strings.CutPrefix(field, markNeeds)
		if !isNeed {
			break
		}
		table, mark, _ := strings.Cut(needed, separator)
		if !v.Agree(table, mark) && !now.HasMarks([]string{field}) {
			return false
		}
	}
	return true
}

// markRetention begins what a build publishes of how long it keeps the items of a stream. Unlike other marks, it does not affect which calls a build serves.
const markRetention = "#retention" + separator

// RetentionMark returns what must be added to Type.Fields to publish the retention of a stream, in a text that only package tables understands.
func RetentionMark(stream, text string) string { return markRetention + stream + separator + text }

// Retention returns what the type has published with RetentionMark. It is not known if the type is nil, lacks the stream, or is from release 4.
func (t *Type) Retention(stream string) (text string, known bool) {
	if t == nil {
		return "", false
	}
	prefix := RetentionMark(stream, "")
	if i, _ := slices.BinarySearch(t.Fields, prefix); i < len(t.Fields) && strings.HasPrefix(t.Fields[i], prefix) {
		return t.Fields[i][len(prefix):], true
	}
	return "", false
}

// markHistory begins what a build publishes of how much history it asks for. Like markRetention, it does not affect which calls the build serves.
const markHistory = "#history" + separator

// HistoryMark returns what must be added to Type.Fields to publish a window and a limit in bytes.
func HistoryMark(keep time.Duration, limit int64) string {
	return fmt.Sprintf("%s%d %d", markHistory, keep, limit)
}

// History returns what the type has published with HistoryMark. It is not known if the type declares nothing, or is from release 5.
func (t *Type) History() (keep time.Duration, limit int64, known bool) {
	i, _ := slices.BinarySearch(t.Fields, markHistory)
	if i == len(t.Fields) || !strings.HasPrefix(t.Fields[i], markHistory) {
		return 0, 0, false
	}
	_, err := fmt.Sscanf(t.Fields[i][len(markHistory):], "%d %d", &keep, &limit)
	return keep, limit, err == nil
}
