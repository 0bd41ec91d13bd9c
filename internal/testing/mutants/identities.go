package mutants

// inIdentities returns a bug that lets the work of one object reach another of its name.
func inIdentities(name, old, new, test string) Mutant {
	return Mutant{
		Name: name, Hazard: 482, File: "internal/state/rsm/lifecycle/identity.go", Old: old, New: new, Level: ByTest,
		Why:      "the model of rewinds has no effects",
		CaughtBy: "./internal/testing/integration/calls -run ^TestHazard482_" + test,
	}
}

var identityMutants = []Mutant{
	inIdentities("emptied-object-keeps-its-identity", "if !existed || then ==", "if then ==", "TheNextObject"),
	inIdentities("revived-object-is-its-successor", "then = former[i].Object", "_ = former[i]", "ARevivedObject"),
	{
		Name: "restored-object-loses-its-reply", Hazard: 482, File: "internal/state/rsm/messages/asker.go",
		Old: "base-rise", New: "base", Level: ByTest, Why: "the model restores no group over one that has ended",
		CaughtBy: "./internal/testing/integration/calls -run ^TestHazard482_AReplyReachesARestoredObject",
	},
	foundInThePast("streams-stay-with-the-name", 482, "internal/data/tables/succession.go",
		"left != r.Left {", "left != r.Left && false {", "rewinds"),
}
