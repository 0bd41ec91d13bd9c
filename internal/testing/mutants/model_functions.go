package mutants

const (
	functionCommit   = "internal/data/txfunc/commit.go"
	functionAttempt  = "internal/data/txfunc/attempt.go"
	functionRecords  = "internal/state/rsm/attempt/records.go"
	functionRun      = "internal/state/rsm/attempt/run.go"
	functionSteps    = "internal/state/rsm/transaction/function.go"
	functionReads    = "internal/state/rsm/trial/reads.go"
	coordinatorFacts = "internal/replica/coordinator/facts.go"
	rowReads         = "internal/data/rows/reads.go"
)

// functionMutants are bugs of transaction functions.
var functionMutants = []Mutant{
	foundByModel("function-answers-are-not-compared", functionRun,
		"return bytes.Equal(a.seen(), step.Seen)", "return bytes.Equal(step.Seen, step.Seen)", "Grouptest", "functions"),
	foundByModel("function-handled-error-is-not-compared", functionRun,
		"if step.Role == typedef.Rejected && a.err == nil ||", "if step.Role == typedef.Rejected {\n\t\treturn true\n\t}\n\tif", "Grouptest", "functions,errors"),
	foundByModel("function-commits-another-run", functionRun,
		"case overtaken, d.Redo(&r.held) != nil:", "case overtaken, run(d, &steps[0]).err != nil:", "Grouptest", "functions"),
	foundByModel("function-record-outlasts-a-row-change", functionRecords,
		"rs.all = unaffected(rs.all, changes)", "_ = changes", "GrouptestTables", "functions"),
	foundByModel("function-record-lacks-ranges", rowReads,
		"defer func() { n.Reads.addRange(space, read) }()", "defer func() { _ = read }()", "GrouptestTables", "functions"),
	foundByModel("function-record-outlasts-a-state-change", functionRecords,
		"rs.expire(now); changesState {", "rs.expire(now); false {", "Grouptest", "functions").
		also("!bytes.Equal(r.data, d.Data()),", "!bytes.Equal(r.data, r.data),"),
	foundByModel("function-record-ignores-rows-of-the-same-entry", functionRecords,
		"d.ChangedRows(trial.Mark{})", "nil", "SimulatorTables", "functions,bursts"),
	foundByModel("function-record-ignores-the-state-of-the-same-entry", functionRecords,
		"!bytes.Equal(r.data, d.Data()),", "!bytes.Equal(r.data, r.data),", "Simulator", "functions,bursts"),
	foundByModel("function-error-is-not-checked", functionAttempt,
		"\tdefault:\n\t\terr = a.check()", "\tcase succeeded:\n\t\terr = a.check()", "Grouptest", "functions"),
	foundByModel("function-panic-is-not-checked", functionAttempt,
		"if again, err = a.finish(nil, false); err == nil {", "if err == nil {", "Grouptest", "functions"),
	foundByModel("function-that-reads-is-not-checked", functionAttempt,
		"\tdefault:\n\t\terr = a.check()", "\tcase !succeeded:\n\t\terr = a.check()", "Grouptest", "functions"),
	foundByModel("function-absence-is-not-confirmed", coordinatorFacts,
		"facts.Absent = append(facts.Absent, s.Group)", "continue", "Grouptest", "functions,ending"),
	foundByModel("function-key-is-not-reserved", functionSteps,
		"} else if known {", "} else if known && false {", "Grouptest", "functions,keys"),
	foundByModel("function-key-is-not-kept", "internal/state/rsm/transaction/steps.go",
		"l.Value.Keep(c.Context)", "_ = l.Value", "Grouptest", "functions,keys"),
	foundByModel("function-key-confuses-requests", "group/atomically.go",
		"uint64(len(part))), part...)", "uint64(len(part))), part[:0]...)", "Grouptest", "functions,keys"),
	foundByModel("function-plain-key-answers-any-request", "group/atomically.go",
		"return bytes.CutPrefix(stored, []byte(k.request))",
		"value, same = bytes.CutPrefix(stored, []byte(k.request))\n\treturn value, same || !bytes.HasPrefix(stored, []byte(requestMark))",
		"Grouptest", "functions,keys"),
	foundByModel("function-error-ignores-the-key", functionCommit,
		"return a.checkKey()", "return nil", "Grouptest", "functions,keys"),
	foundByModel("function-redo-loses-messages", functionReads,
		"r.err = r.Send(m)", "_ = m", "Grouptest", "functions,messages"),
	foundByModel("function-redo-doubles-messages", functionReads,
		"r.err = r.Send(m)", "_ = r.Send(m)\n\t\tr.err = r.Send(m)", "Grouptest", "functions,messages"),
	foundByModel("function-commit-keeps-its-second-run", functionRun,
		"\td.RollBack(before)\n\tr, sibling := rs.valid(", "\t_ = before\n\tr, sibling := rs.valid(",
		"Grouptest", "functions,messages"),
	foundByModel("function-trial-leaks-its-changes", functionRun,
		"\td.EndHolding(before)\n", "", "GrouptestTables", "functions,timers").
		with("internal/state/rsm/trial/draft.go", "if d.RollBack(Mark{}); d.rows != nil {", "if d.reads == nil {\n\t\td.RollBack(Mark{})\n\t}\n\tif d.rows != nil {"),
	foundByModel("function-hold-never-expires", "internal/replica/coordinator/errands.go",
		"pause = typedef.HoldTime", "pause = 3600 * typedef.HoldTime", "Simulator", "functions"),
	foundByModel("function-takes-a-lingering-object-for-an-error", "group/atomically_calls.go",
		"if errors.Is(err, ErrNoGroup) {", "if errors.Is(err, ErrNoGroup) && OutcomeOf(err) == Final {", "Simulator", "functions,added,ending,keys"),
	foundByModel("function-runs-beside-release-5", "internal/routing/router/trial.go",
		"\t\t\treturn upgrading\n", "\t\t\treturn nil\n", "Simulator", "functions,bursts,upgrades"),
	{
		Name: "function-conflicts-with-its-own-query-of-an-absent-object", Hazard: 234, File: "internal/state/rsm/try.go",
		Level: ByTest,
		Old:   "len(t.Steps) > 1 && t.Steps[0].Query {", New: "false {",
		Why:      "the function only runs again, which the model allows",
		CaughtBy: "./internal/testing/integration/calls -run ^TestHazard234_QueriesOfAnAbsentObject",
	},
	{
		Name: "function-range-lacks-its-last-row", Hazard: 234, File: rowReads, Level: ByTest,
		Why: "a command of the model seldom changes only the row at which a function's loop has stopped",
		Old: "within.Before(append(slices.Clip(key), 0))", New: "within.Before(slices.Clip(key))",
		CaughtBy: "./internal/data/rows -run ^TestReadsMeet",
	},
	{
		Name: "function-check-needs-no-quorum", Hazard: 234, File: "internal/replica/engine/try.go", Level: ByTest,
		Why: "the model's partitions seldom leave a function with a leader that does not know yet that another one has committed",
		Old: "err != nil || t.Mode != typedef.Try ||", New: "err != nil ||",
		CaughtBy: "./internal/replica/engine -run ^TestALeaderWithoutAQuorumChecksNoFunction$",
	},
}
