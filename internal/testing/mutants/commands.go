package mutants

// commandMutants make a command of fleetctl exit with 0 without having done what it printed.
var commandMutants = inOperatorCheck([]Mutant{
	{
		Name: "resumed-import-trusts-its-notes", File: "cmd/fleetctl/import_run.go",
		Old: "reviews := r.notes.continues && !r.keepChanges", New: "reviews := false",
	},
	{
		Name: "import-overlooks-a-rewind-while-it-runs", File: "cmd/fleetctl/import_run.go",
		Old: "case !last.Began.After(r.rewinds):", New: "case !last.Began.After(r.rewinds) || true:",
	},
	{
		Name: "import-sends-all-batches-as-the-first", File: "internal/admin/dataimport/import.go",
		Old: "uint64(batch)*relation.MaxChangeRows", New: "relation.MaxChangeRows",
	},
	{
		Name: "insert-overwrites-a-different-row", File: "cmd/fleetctl/import.go",
		Old: "return &dataimport.Import{", New: "if mode == relation.Insert {\nmode = relation.Replace\n}\nreturn &dataimport.Import{",
	},
	{
		Name: "update-resets-the-columns-that-it-lacks", File: "internal/data/edit/form.go",
		Old: " && f.Mode != relation.Update {", New: " {",
	},
	{
		Name: "row-put-ignores-its-version", File: "internal/admin/dataedit/dataedit.go",
		Old: "Version: c.Version, ", New: "",
	},
	{
		Name: "row-delete-keeps-a-state", File: "group/edit.go",
		Old: "m.state = first\n", New: "",
	},
	{
		Name: "export-ignores-its-prefix", File: "cmd/fleetctl/export.go",
		Old: "relation.Objects{Prefix: prefix}", New: "relation.Objects{}",
	},
	{
		Name: "export-of-the-past-reads-the-present", File: "cmd/fleetctl/data.go",
		Old: "some.Parts, some.AsOf = nil, t.asOf", New: "some.Parts = nil",
	},
	{
		Name: "export-of-a-backup-ignores-committed-locks", File: "internal/admin/backupsource/moment.go",
		Old: "&& m.commits[locks[n].vote];", New: "&& m.commits[locks[n].vote] && false;",
	},
	{
		Name: "rewind-of-a-type-takes-all-types", File: "internal/state/catalog/rewind.go",
		Old: ` && (r.Type == "" || typeName == r.Type)`, New: "",
	},
	{
		Name: "rewind-prints-an-undo-that-is-too-late", File: "internal/admin/undo/undo.go",
		Old: "time.Unix(0, r.At-1)", New: "time.Unix(0, r.At)",
	},
	{
		Name: "rewind-of-a-table-ends-after-one-step", File: "internal/state/rsm/timeline/rewind.go",
		Old: "err != nil || r.Cursor != nil {", New: "err != nil {",
	},
	{
		Name: "incremental-backup-keeps-a-changed-object", File: "internal/cluster/backup/create.go",
		Old: "g.Index != 0 && g.Index == e.Index {", New: "g.Index != 0 {",
	},
	{
		Name: "restore-counts-a-large-group-that-it-skips", File: "internal/cluster/backup/restore.go",
		Old: "err = r.add(ctx, g, state)\n", New: "if len(small) < 100_000 || r.partial {\nerr = r.add(ctx, g, state)\n}\n",
	},
	{
		Name: "erase-of-a-prefix-drops-all-history", File: "cmd/fleetctl/erase.go",
		Old: "httpapi.DropHistoryBody{Prefix: prefix}", New: "httpapi.DropHistoryBody{}",
	},
	{
		Name: "erase-counts-objects-whose-history-stays", File: "internal/admin/undo/undo.go",
		Old: "u.ask(ctx, g, protocol.HistoryRequest(protocol.HistoryDrop, history.Rewind{}))", New: "protocol.Answer{}, error(nil)",
	},
	{
		Name: "erase-leaves-the-files", File: "internal/cluster/erase/node.go",
		Old: "err := r.Maintenance.EraseFiles(ctx)", New: "var err error",
	},
})

func inOperatorCheck(list []Mutant) []Mutant {
	for i := range list {
		m := &list[i]
		m.Hazard, m.Level, m.Why = 350, ByTest, "the simulator does not run fleetctl"
		m.CaughtBy = "./cmd/fleetctl -run ^TestHazard350_"
	}
	return list
}
