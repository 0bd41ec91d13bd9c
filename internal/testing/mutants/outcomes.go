package mutants

const (
	attemptsFile = "internal/transport/attempts/command.go"
	allHistories = "./internal/transport/attempts -run ^TestHazard480_"
)

// inOutcomes returns a bug that the exhaustive check of package attempts finds.
func inOutcomes(name, file, old, new string) Mutant {
	return Mutant{
		Name: name, Hazard: 480, File: file, Old: old, New: new, Level: ByTest, CaughtBy: allHistories,
		Why: "an attempt must arrive after its call has returned, and the group must change in between",
	}
}

// outcomeMutants give a caller a definite outcome while an attempt can still be applied.
var outcomeMutants = []Mutant{
	inOutcomes("not-found-covers-all-attempts", "internal/transport/attempts/errors.go",
		"errortable.KeyOf(err) == errortable.Stored", "!errortable.IsRefusal(err)"),
	inOutcomes("key-stores-every-answer", attemptsFile, "if c.safeguard == Key { // a late", "if false { // a late"),
	inOutcomes("deadline-forgets-the-attempt-in-flight", attemptsFile, "if e == DeadlinePassed {", "if false {"),
	inOutcomes("lingering-group-is-gone", attemptsFile,
		"c.state = Withdrawing\n\t\treturn Withdraw", "return c.end(Final)"),
	inOutcomes("removed-group-has-applied-nothing", attemptsFile,
		"has forgotten it\n\t\treturn c.end(Unknown)", "has forgotten it\n\t\treturn c.end(Final)"),
	inOutcomes("node-ignores-the-doubt-of-its-client", attemptsFile, "(p.Resumes && p.Safeguard != Harmless)", "false"),
	inOutcomes("removal-proves-what-an-end-does", "internal/transport/attempts/errors.go",
		"case earlier == errortable.NeverApplied: //",
		"case earlier == errortable.NeverApplied, errors.Is(err, errortable.ErrRemoved): //"),
	inDelays("late-attempt-follows-not-found", "internal/transport/attempts/errors.go",
		"keyHasIt := fromOperation &&", "keyHasIt := errors.Is(err, group.ErrNotFound) || fromOperation &&"),
	{
		Name: "failure-answers-a-task-again", Hazard: 487, File: "internal/replica/engine/applier/queue.go",
		Old: "t.dropped = nil //", New: "//", Level: ByTest,
		CaughtBy: "./internal/replica/engine/applier -run ^TestHazard487_",
		Why:      "a replica must fail in the chunk in which it has run a trial",
	},
}

// inDelays returns a bug that the model finds when the attempts of a client arrive late.
func inDelays(name, file, old, new string) Mutant {
	m := foundByModel(name, file, old, new, "Client", "delays,creation,added,keys,transactions")
	m.Hazard = 480
	return m
}
