package mutants

// inIncrements returns a bug of backups that read only what has changed. test is the package that catches it.
func inIncrements(name, file, old, new, test string) Mutant {
	return Mutant{
		Name: name, Hazard: 489, File: file, Old: old, New: new, Level: ByTest, CaughtBy: test + " -run ^TestHazard489_",
		Why: "the simulator compares no chain with a full backup",
	}
}

const (
	engineJournal  = "internal/replica/engine/journal.go"
	catalogJournal = "internal/state/catalog/journal.go"
	backupJournals = "internal/cluster/control/backup_journals.go"
	backupEnds     = "internal/cluster/control/backup_ends.go"
	backupBatch    = "internal/cluster/control/backup_batch.go"
	backupSmall    = "internal/cluster/control/backup_small.go"
	inventory      = "internal/cluster/control/backup_inventory.go"
)

var incrementMutants = []Mutant{
	inIncrements("journal-records-a-member-once", engineJournal,
		"m.log.journaled != j.period.Load()", "m.log.journaled == 0", "./fleet"),
	inIncrements("journal-misses-unloaded-followers", "internal/replica/engine/records/loop.go",
		"l.Driver.Journal(g)", "_ = g", "./internal/replica/engine"),
	inIncrements("journal-records-only-writes", engineJournal,
		"&& m.core.LastIndex() > m.core.Commit()", "&& len(m.loop.out.Write.Entries) > 0", "./internal/replica/engine"),
	inIncrements("first-position-hides-uncommitted-entries", engineJournal,
		" && m.core.LastIndex() == m.core.Commit()", "", "./internal/replica/engine"),
	inIncrements("first-position-needs-no-second-round", backupJournals,
		"len(j.steady) == len(j.positions)", "true", "./internal/cluster/control"),
	inIncrements("position-outlasts-its-process", backupJournals,
		" && r.Since.Journals[ctl.ID].Boot == ctl.Boot", "", "./fleet"),
	inIncrements("position-counts-without-log-ends", backupJournals,
		"ends[node].of(noGroup).Boot != at.Boot", "false", "./internal/cluster/control"),
	inIncrements("silent-member-settles-a-state", backupJournals,
		"marked && ends[m.Node].of(g.ID).Member != m.ID", "marked && false", "./internal/cluster/control"),
	inIncrements("saved-state-counts-as-settled", inventory,
		"least == 0 || index < least", "least == 0", "./fleet"),
	inIncrements("increment-trusts-a-minority-of-journals", inventory,
		"slices.Concat(j.groups, doubtful,", "slices.Concat(j.groups,", "./fleet"),
	inIncrements("increment-keeps-resumed-effects-paused", inventory,
		" && parent.Pauses == in.marks.Pauses", "", "./fleet"),
	inIncrements("point-has-half-of-a-restore", inventory,
		"slices.Concat(restores, c.Restores())", "nil", "./fleet"),
	inIncrements("journal-misses-removed-records", "internal/state/catalog/machine.go",
		"m.journalChange(journal.Key{ID: uint64(g.ID)})", "_ = g", "./fleet"),
	inIncrements("journal-outlasts-a-snapshot-of-the-catalog", "internal/state/catalog/snapshot.go",
		"if m.journal != nil {", "if false {", "./internal/state/catalog"),
	inIncrements("journal-takes-another-catalogs-index", catalogJournal,
		" || since.Catalog != m.id()", "", "./internal/state/catalog"),
	inIncrements("replaced-group-comes-back", "internal/cluster/backup/create.go",
		"(gone || g.ID != asked.ID)", "gone", "./internal/cluster/backup"),
	inIncrements("group-that-ends-meanwhile-comes-back", "internal/cluster/backup/create.go",
		"if c.Sparse && (", "if c.Sparse && !gone && (", "./internal/cluster/backup"),
	inIncrements("used-name-comes-back-unused", "internal/cluster/backup/merge.go",
		"m.names[name] = true", "m.names[name] = e.Place == Unused", "./internal/cluster/backup"),
	inIncrements("later-answer-has-the-states-of-other-groups", backupBatch,
		"s.At, s.Unsettled, w.done = w.at,", "s.At, s.Unsettled, w.done = s.At,", "./fleet"),
	inIncrements("late-answer-ends-the-batches", backupBatch,
		"ParallelBatches(), leastFailures)", "ParallelBatches(), 0)", "./fleet"),
	inIncrements("increments-starve-a-manual-backup", "internal/cluster/backup/series/plan.go",
		"min(now.mono-t.began.mono, backup.TurnGap)", "0", "./fleet"),
	inIncrements("increment-gives-a-leader-one-second", "internal/cluster/control/backup_states.go",
		"int64(maxWaited - incrementWaited)", "int64(maxWaited + incrementWaited)", "./fleet"),
	inIncrements("saved-state-has-the-present-index", backupSmall, "s.Index = 0\n", "_ = s\n", "./fleet"),
	{
		Name: "point-forgets-which-commands-were-applied", Hazard: 221, File: "internal/state/rsm/snapshot_head.go",
		Old: "case section.tag == snaphead.SectionSessions &&", Level: ByTest,
		New: "case section.tag == snaphead.SectionHorizon && !withSessions:\n" +
			"case section.tag == snaphead.SectionSessions &&",
		Why:      "no simulated caller repeats a command in a restored fleet",
		CaughtBy: "./internal/state/rsm -run ^TestHazard221_",
	},
	inIncrements("fuzzy-base-passes-for-a-backup", "internal/cluster/backup/chain.go",
		"if c.present.Head.Fuzzy {", "if false {", "./internal/cluster/backup"),
}
