package mutants

// editMutants are bugs of the edits and imports of operators.
var editMutants = []Mutant{
	foundByModel("key-keeps-a-failed-edit", "internal/state/rsm/keys/edit.go",
		"if keyed && err == nil {", "if keyed {", "GrouptestTables", "edits,keys"),
	foundByModel("repeated-import-is-applied-again", "internal/admin/dataedit/dataedit.go",
		"o.Edit, o.Key, o.Token = true, key,", "o.Edit, _, o.Token = true, key,", "GrouptestTables", "edits,keys"),
	foundByModel("insert-overwrites-a-row", "group/edit.go",
		"case f.Mode == relation.Insert:", "case false:", "GrouptestTables", "edits"),
	foundByModel("edit-ignores-the-version", "internal/data/edit/form.go",
		"relation.Version(cells) != f.Version", "relation.Version(cells) == \"\"", "GrouptestTables", "edits"),
}
