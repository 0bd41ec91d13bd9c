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
	foundInThePast("streams-stay-with-the-name", 482, "internal/data/tables/succession.go",
		"left != r.Left {", "left != r.Left && false {", "rewinds"),
}
