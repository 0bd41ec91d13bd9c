package mutants

// identityMutants let the work of one object reach another of its name. See also workMutants.
var identityMutants = []Mutant{
	{
		Name: "restored-identities-come-again", Hazard: 482, File: joinFile, Level: ByTest,
		Old: "Last: old.Last + next.Last}", New: "Last: next.Last}",
		Why:      "it takes eight steps of the model in one order",
		CaughtBy: "./internal/testing/integration/calls -run ^TestHazard482_AReplyMissesTheSuccessor",
	},
	foundInThePast("streams-stay-with-the-name", 482, "internal/data/tables/succession.go",
		"left != r.Left {", "left != r.Left && false {", "rewinds"),
}
