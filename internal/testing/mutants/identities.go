package mutants

// identityMutants let the work of one object reach another of its name. See also workMutants.
var identityMutants = []Mutant{
	{
		Name: "restored-identities-come-again", Hazard: 482, File: joinFile, Level: ByTest,
		Old: "Last: old.Last + next.Last}", New: "Last: next.Last}",
		Why:      "it takes eight steps of the model in one order",
		CaughtBy: "./internal/testing/integration/calls -run ^TestHazard482_AReplyMissesTheSuccessor",
	},
	{
		Name: "rewind-takes-a-retry-for-another-timer", Hazard: 342, File: "internal/state/rsm/timeline/record.go",
		Old: "Old[0] = timerChanged", New: "Old[0] = h.usualChange()", Level: ByTest,
		Why:      "the timers in the model's cases of history never fail",
		CaughtBy: "./internal/state/rsm -run ^TestARewindKnowsThatATimerHasFiredAfterARetry$",
	},
	foundInThePast("timer-has-fired-if-its-replacement-has", 342, "internal/state/rsm/timeline/rewind.go",
		"if justReplaced {", "if justReplaced && false {", "timers"),
	{
		Name: "dry-run-misses-a-finished-effect", Hazard: 482, File: "internal/state/rsm/trial/outbox.go", Level: ByTest,
		Old: "effects.Remove(old)\n\t\tt.noteEffect(old, false)", New: "effects.Remove(old)",
		Why:      "the model does not read these warnings",
		CaughtBy: "./internal/testing/integration/calls -run ^TestADryRunWarnsOfResultsThatItUndoes$",
	},
	{
		Name: "dry-run-misses-a-detached-effect", Hazard: 482, File: "internal/admin/scan/history.go", Level: ByTest,
		Old: "p.DroppedResults = 1", New: "p.DroppedResults = 0",
		Why:      "the model does not read these warnings",
		CaughtBy: "./internal/testing/integration/calls -run ^TestAResultThatARewindDropsIsReported$",
	},
	{
		Name: "result-is-dropped-in-silence", Hazard: 482, File: "internal/replica/engine/applier/effects.go", Level: ByTest,
		Old: "if dropped {", New: "if dropped && false {",
		Why:      "the model does not read this counter",
		CaughtBy: "./internal/testing/integration/calls -run ^TestAResultThatARewindDropsIsReported$",
	},
	foundInThePast("streams-stay-with-the-name", 482, "internal/data/tables/succession.go",
		"left != r.Left {", "left != r.Left && false {", "rewinds"),
}
