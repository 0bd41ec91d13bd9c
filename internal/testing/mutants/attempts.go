package mutants

// inAttempts returns a bug that a scripted schedule of package coordinator finds.
func inAttempts(name, file, old, new, test string) Mutant {
	return Mutant{
		Name: name, Hazard: 230, File: file, Old: old, New: new, Level: ByTest, CaughtBy: "./internal/replica/coordinator -run ^TestAttempts" + test,
		Why: "it needs a conflict and one order of requests, or only leads to an abort, which the model allows",
	}
}

// attemptMutants are bugs of transactions that ask all groups at once.
var attemptMutants = []Mutant{
	inAttempts("parallel-prepare-takes-a-held-lock", "internal/state/rsm/transaction/protocol.go",
		"case r.Brief && c.Locked(),", "case r.Brief && c.Holder() == r.ID,", "ReleaseLaterNames"),
	inAttempts("attempt-decides-after-its-end", "internal/state/rsm/transaction/protocol.go",
		" || l.Attempt != d.Attempt {", " {", "ThatAreOver"),
	inAttempts("ordered-prepare-leaves-the-lock-to-a-release", "internal/state/rsm/transaction/protocol.go",
		"l.Attempt = protocol.Ordered", "l.Attempt = protocol.Parallel", "SurviveLate"),
	inAttempts("parallel-attempt-under-older-rules", "internal/state/rsm/transaction/protocol.go",
		"feature.ParallelTransactions.In(c.Rules) && len(steps) > 2", "len(steps) > 2", "KeepTheOrder"),
	inAttempts("release-drops-the-lock-of-another-attempt", "internal/state/rsm/transaction/protocol.go",
		" && l.Attempt == attempt {", " {", "SurviveLate"),
	inAttempts("late-fallback-moves-the-conflict", "internal/state/rsm/transaction/protocol.go",
		" && l.Attempt == protocol.Parallel {", " {", "FallBackOnlyOnce"),
	inAttempts("next-leader-waits-with-later-locks", "internal/replica/coordinator/coordinate.go",
		"|| p.lacksLock() })", "|| p.vote != voteLocked })", "OfTheNextLeader"),
	inAttempts("failure-counts-while-earlier-groups-are-free", "internal/replica/coordinator/coordinate.go",
		"p.vote = voteDoubtful", "p.vote = voteFailed", "ReportTheFirstFailure"),
	inAttempts("inquiry-releases-an-earlier-name", "internal/replica/coordinator/protocol.go",
		"participant > conflict {", "participant != conflict {", "SurviveLate"),
}
