package mutants

// inLongCuts returns a bug that shows when increments overtake a backup.
func inLongCuts(name, file, old, new string) Mutant {
	return Mutant{
		Name: name, Hazard: 492, File: file, Old: old, New: new, Level: ByTest, CaughtBy: "./fleet -run ^TestHazard492_",
		Why: "a simulated backup is over before the next increment begins",
	}
}

var longCutMutants = []Mutant{
	inLongCuts("increment-replaces-a-saved-state", "internal/replica/engine/applier/entry.go",
		"if cut != a.state.Cut {", "if cut != a.state.Cut && false {"),
	inLongCuts("increment-frees-saved-rows", "internal/replica/engine/applier/rows_disk.go",
		"sn.a.node.LongCut.Offer(sn.a.spec.Group, sn.a.state.Cut)", "_ = sn"),
	inLongCuts("increment-ends-the-long-cut", "internal/cluster/control/backup_cut.go",
		"if t.within == (LongCut{}) {", "if true {"),
	inLongCuts("long-cut-keeps-a-later-state", "internal/state/rsm/backupcut/saved.go",
		"c.since < number && number <= c.number", "c.since >= number && number != 0"),
	inLongCuts("increment-blinds-the-witnesses", "internal/cluster/control/backup_check.go",
		"(isLong && !report.Ended) || ", ""),
}
