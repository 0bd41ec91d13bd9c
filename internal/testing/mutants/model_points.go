package mutants

// foundInPoints returns a bug that the model of continuous backups finds with one theme.
func foundInPoints(name string, hazard int, file, old, new, theme string) Mutant {
	search := "./internal/testing/model -run ^TestHazard493_Points$ -theme " + theme + " -seeds 100"
	return Mutant{
		Name: "points-" + name, Hazard: hazard, File: file, Old: old, New: new, Level: ByModel,
		Scope: search, CaughtBy: search,
	}
}

const (
	seriesUpload   = "internal/cluster/backup/series/upload.go"
	backupRun      = "internal/cluster/control/backup.go"
	firstStateFile = "internal/replica/engine/resting/first_state.go"
)

// pointMutants are bugs that show only when a point is restored.
var pointMutants = []Mutant{
	foundInPoints("journal-records-a-member-once", 489, engineJournal,
		"m.log.journaled != j.period.Load()", "m.log.journaled == 0", "calls"),
	foundInPoints("unsettled-groups-are-ignored", 489, inventory,
		"doubtful, b.on.Unsettled())", "doubtful)", "calls"),
	foundInPoints("ended-group-survives-a-sparse-list", 489, inventory,
		"= true, changed.Gone, changed.Index", "= true, nil, changed.Index", "calls"),
	foundInPoints("marks-are-taken-too-late", 489, backupRun,
		"	for _, e := range in.names {",
		"	if in.marks != nil {\n in.marks.Journals = ctl.askJournals(ctx, nodes, nil).positions\n}\n"+
			"	for _, e := range in.names {", "calls"),
	foundInPoints("increment-ignores-its-cut", 489, backupRun,
		"return s.atCut(cut.number) }", "return s.fuzzy() }", "calls"),
	foundInPoints("idle-object-ignores-the-cut", 489, backupSmall,
		"&scratch, g, a.request.read()", "&scratch, g, applier.SmallRead{Cut: 1<<64 - 1, Limit: smallBytes}", "calls"),
	foundInPoints("batch-takes-a-member-that-is-behind", 489, backupSmall,
		"s.Index < a.request.Least[at]", "false", "calls"),
	{
		Name: "new-object-claims-a-key-across-the-cut", Hazard: 494, File: "internal/state/rsm/indexing/stage.go",
		Old: " || (s.fleet.HasUnique() && s.mustAdopt(s.fleet))", New: "", Level: ByTest,
		Why:      "few seeds of the model restore an increment that was slow enough",
		CaughtBy: "./internal/state/rsm -run ^TestHazard494_",
	},

	foundInPoints("failed-upload-becomes-a-parent", 490, seriesUpload,
		"if err == nil || errors.Is(err, fs.ErrExist) {", "if ctx.Err() == nil || errors.Is(err, fs.ErrExist) {", "uploads"),
	foundInPoints("increment-with-a-flaw-is-a-point", 490, seriesUpload,
		`w.Fleet()); o.flaw == "" {`, `w.Fleet()); true {`, "rewinds"),
	halfOfARewind(),
	foundInPoints("point-ends-at-its-start", 490, seriesUpload,
		"o.file.asPoint(w.Now())", "o.file.asPoint(o.file.Start)", "calls"),
	foundInPoints("time-gets-a-later-point", 490, "internal/cluster/backup/series/listing.go",
		"!f.End.After(at)", "!f.Start.After(at)", "calls"),
	foundInPoints("nobody-succeeds-the-writer", 490, "internal/cluster/backup/series/plan.go",
		"	p.adoptable = nil\n", "	p.adoptions = 0\n", "restarts"),

	foundInPoints("planted-leader-takes-commands", 488, "internal/replica/engine/plant.go",
		"if !m.applier.AwaitsRestore() ||", "if true ||", "calls"),
	foundInPoints("planted-member-answers-queries", 488, "internal/replica/engine/applier/query.go",
		"if qs.a.AwaitsRestore() {", "if false {", "calls"),
	foundInPoints("planted-timer-is-never-due", 488, firstStateFile,
		"rsm.Earliest(s.NextDue(), s.Past().TrimDue())", "s.Past().TrimDue()", "calls"),
	foundInPoints("planted-message-waits-for-a-call", 488, firstStateFile,
		"if hasWork(s) {", "if false {", "calls"),

	foundInPoints("patch-has-rows-from-after-the-cut", 491, "internal/state/rsm/large.go",
		"s.Cut.Number() >= number", "false", "tables"),
	foundInPoints("keys-of-rows-on-disk-are-not-noted", 491, "internal/data/rows/layer.go",
		"r.notes.set(space, key)", "_ = r", "tables"),

	foundInPoints("long-cut-keeps-a-later-state", 492, "internal/state/rsm/backupcut/saved.go",
		"c.since < number && number <= c.number", "c.since >= number && number != 0", "manual"),
}

// halfOfARewind removes both checks, that of the backup and that of the writer.
func halfOfARewind() Mutant {
	m := foundInPoints("half-of-a-rewind-is-a-point", 490, backupRun,
		"before.Stage != catalog.RewindOver || after.Number != before.Number", "false", "rewinds")
	m.With = &Patch{
		File:   "internal/cluster/control/backup_series.go",
		Change: Change{"case c.Rewind().Stage != catalog.RewindOver:", "case false:"},
	}
	return m
}
