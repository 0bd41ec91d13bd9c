package mutants

// inAttempts returns a bug that a scripted schedule of package coordinator finds.
func inAttempts(name, file, old, new, test string) Mutant {
	return Mutant{
		Name: name, Hazard: 230, File: file, Old: old, New: new, Level: ByTest, CaughtBy: "./internal/replica/coordinator -run ^Test" + test,
		Why: "it needs a conflict and one order of requests, or only leads to an abort, which the model allows",
	}
}

// attemptMutants are bugs of transactions that ask all groups at once: direct ones, and those that release 5 has begun.
var attemptMutants = []Mutant{
	inAttempts("parallel-prepare-takes-a-held-lock", "internal/state/rsm/transaction/direct.go",
		"r.NoWait && c.Locked() {", "r.NoWait && c.Holder() == r.Transaction {", "PollsReleaseLaterNames"),
	inAttempts("attempt-decides-after-its-end", "internal/state/rsm/transaction/protocol.go",
		" || l.Attempt != d.Attempt {", " {", "AttemptsThatAreOver"),
	inAttempts("ordered-prepare-leaves-the-lock-to-a-release", "internal/state/rsm/transaction/protocol.go",
		"l.Attempt = protocol.Ordered", "l.Attempt = protocol.Parallel", "AttemptsSurviveLate"),
	inAttempts("release-drops-the-lock-of-another-attempt", "internal/state/rsm/transaction/protocol.go",
		" && l.Attempt == attempt {", " {", "AttemptsSurviveLate"),
	inAttempts("late-fallback-moves-the-conflict", "internal/state/rsm/transaction/protocol.go",
		" && l.Attempt == protocol.Parallel {", " {", "AttemptsFallBackOnlyOnce"),
	inAttempts("next-leader-waits-with-later-locks", "internal/replica/coordinator/coordinate.go",
		`if c.lock.Conflict != "" {`, `if c.lock.Conflict != "" && false {`, "AttemptsOfTheNextLeader"),
	inAttempts("failure-counts-while-earlier-groups-are-free", "internal/replica/coordinator/poll.go",
		"if b.Token, b.failed = 0, false; b.mayBeLocked {", "if b.failed {\nreturn\n}\nif b.Token = 0; b.mayBeLocked {", "PollsReportTheFirstFailure"),
	inAttempts("inquiry-releases-an-earlier-name", "internal/replica/coordinator/protocol.go",
		"participant > conflict {", "participant != conflict {", "AttemptsSurviveLate"),
}
