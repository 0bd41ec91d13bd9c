package mutants

// foundOnDisk returns a bug that simulated fleets with rows on disk find. test is the end of the name of their test.
func foundOnDisk(name string, hazard int, file, old, new, test string) Mutant {
	return Mutant{Name: name, Hazard: hazard, File: file, Old: old, New: new, Level: ByFleets, CaughtBy: "./internal/testing/sim -run ^TestHazard" + test + "$ -fleetseeds=100"}
}

const (
	rowsCrash   = "275_RowsOnDiskSurviveCrashes"
	rowsMove    = "275_RowsOnDiskAreMovedAndRestored"
	rowsFull    = "275_RowsOnDiskSurviveFullAndFailingDisks"
	rowsDamaged = "276_ALeaderReadsDamagedRows"
	rowsSetBack = "276_RowsAreSetBack"
	rowsCopied  = "275_RowsChangeWhileTheyAreCopied"
)

// rowFaultMutants are bugs of rows on disk that only faults show.
var rowFaultMutants = []Mutant{
	foundOnDisk("rows-are-not-synced-before-a-snapshot", 275, "internal/storage/rowstore/write.go",
		".written.Load() > s.synced.Load() {", ".written.Load() > s.synced.Load() && false {", rowsCrash),
	foundOnDisk("rows-are-written-before-their-snapshot", 275, "internal/storage/rowstore/write.go",
		"\terr := w.SnapshotWriter.Commit(header)\n", "\tif c := w.changes; c != nil && c.Rows() != (*rows.Memory)(nil) {\n\t\t_ = setOf(c).write(c)\n\t}\n\terr := w.SnapshotWriter.Commit(header)\n", rowsFull).
		also("t.write(w.changes)", "error(nil)"),
	foundOnDisk("failed-sync-of-rows-counts", 275, "internal/storage/rowstore/write.go",
		"err := kv.Sync(); err != nil {", "err := kv.Sync(); err != nil && !errors.Is(err, store.ErrFull) {", rowsFull),
	foundOnDisk("failed-write-of-rows-counts", 275, "internal/storage/rowstore/write.go",
		"next.fill(b, was, changes) }); err != nil {", "next.fill(b, was, changes) }); err != nil && !errors.Is(err, store.ErrFull) {", rowsFull),
	foundOnDisk("sweep-deletes-rows-that-are-being-received", 275, "internal/storage/rowstore/write.go",
		" && (!t.receiving.Load() || t.deleted.Load()) {", " {", rowsCopied),
	foundOnDisk("replaced-rows-stay", 275, "internal/storage/rowstore/write.go",
		"w.store.sweep(w.owner, keep)", "_ = keep", rowsCopied),
	foundOnDisk("rows-of-a-refused-copy-stay", 275, "internal/storage/rowstore/write.go",
		"if t := w.received; t != nil {", "if t := w.received; false {", rowsCopied),
	foundOnDisk("rows-of-a-deleted-member-stay", 275, "internal/storage/rowstore/write.go",
		"err = errors.Join(err, t.delete())", "_ = t", rowsCopied),
	foundOnDisk("start-keeps-unused-rows", 275, "internal/storage/rowstore/store.go",
		"s.sweep(k, ref.ID)", "", rowsCopied),
	foundOnDisk("copy-of-rows-is-not-pinned", 275, "internal/storage/rowstore/transfer.go",
		"s.Opener(k, *header, true)", "s.Opener(k, *header, false)", rowsCopied),
	foundOnDisk("cut-of-rows-is-not-pinned", 275, "internal/state/rsm/object/rows.go",
		"o.rows.Pinned()", "o.rows.Version().(*rows.Memory)", rowsMove),
	foundOnDisk("failed-read-of-a-row-is-ignored", 276, "internal/storage/rowstore/view.go",
		"v.set.fail(err)", "_ = err", rowsDamaged),
	foundOnDisk("cached-rows-miss-a-write", 275, "internal/storage/rowstore/write.go",
		"known.cached.Update(changes.Changes(space), changes.InUse())", "", rowsCrash),
	{
		Name: "vacancies-outlast-a-write", Hazard: 275, File: "internal/storage/rowstore/write.go", Level: ByTest,
		Old: "known.cached = before.cached", New: "known.cached = before.cached\n" +
			"atomics.Store(&known.vacancies, atomics.Load(&before.vacancies))",
		Why:      "a lookup must find nothing just before a row is inserted there",
		CaughtBy: "./internal/storage/rowstore -run ^TestHazard275_AViewAgrees",
	},
	{
		Name: "read-ahead-caches-an-overwritten-row", Hazard: 275, File: "internal/storage/rowstore/rowcache/rowcache.go", Level: ByTest,
		Old: "f.space.updates.Load() == f.updates {", New: "!asked || f.space.updates.Load() == f.updates {",
		Why:      "a write must end between the read of a row and its arrival in the cache",
		CaughtBy: "./internal/storage/rowstore -run ^TestHazard275_AViewAgrees",
	},
	{
		Name: "failed-scan-of-rows-is-ignored", Hazard: 276, File: "internal/storage/rowstore/view.go", Level: ByTest,
		Old: "v.set.fail(scan(", New: "_ = (scan(",
		Why:      "only a scan may meet the damage, and no lookup of a row",
		CaughtBy: "./internal/storage/rowstore -run ^TestHazard276_AFailedScan",
	},
	foundOnDisk("query-answers-from-unread-rows", 276, "internal/replica/engine/applier/query.go",
		"err := qs.a.Unread(&qs.a.state); err != nil {", "err := qs.a.Unread(&qs.a.state); false {", rowsDamaged),
	foundOnDisk("command-runs-on-unread-rows", 276, "internal/state/rsm/evaluate.go",
		"if err = cmp.Or(s.Object.RowsErr(), err); err != nil {", "if err != nil {", rowsDamaged).
		with("internal/replica/engine/applier/queue.go", "err != nil && !rowsAreGone(err) {", "false {"), // the member would fail before it sends the entry
	foundOnDisk("rows-of-another-time-are-opened", 276, "internal/storage/rowstore/view.go",
		"sum == ref.Before || sum == ref.After {", "sum == ref.Before || sum != 0 {", rowsSetBack),
	foundOnDisk("dropped-rows-stay-on-disk", 275, "internal/storage/rowstore/write.go",
		"\t\tif !changes.Inherits(space) {", "\t\tif false {", rowsCopied),
}

func (m Mutant) with(file, old, new string) Mutant {
	m.With = &Patch{File: file, Change: Change{Old: old, New: new}}
	return m
}

func (m Mutant) also(old, new string) Mutant {
	m.Also = append(m.Also, Change{Old: old, New: new})
	return m
}
