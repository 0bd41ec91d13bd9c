package build

import (
	"slices"
	"strings"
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

// Agrees reports whether a type has a mark of a table, or never touches that table. It is false for nil.
func (t *Type) Agrees(table, mark string) bool {
	return t != nil && (t.HasTableMark(table, mark) || !t.HasTableMark(table, ""))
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
