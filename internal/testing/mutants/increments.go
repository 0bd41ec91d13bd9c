package mutants

// inIncrements returns a bug of backups that read only what has changed. test is the package that catches it.
func inIncrements(name, file, old, new, test string) Mutant {
	return Mutant{
		Name: name, Hazard: 489, File: file, Old: old, New: new, Level: ByTest, CaughtBy: test + " -run ^TestHazard489_",
		Why: "the simulator compares no chain with a full backup",
	}
}

var incrementMutants = []Mutant{
	inIncrements("journal-records-a-member-once", "internal/replica/engine/journal.go",
		"m.log.journaled != j.period.Load()", "m.log.journaled == 0", "./fleet"),
}
