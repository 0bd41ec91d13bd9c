package mutants

// inCreation returns a bug of explicit creation that the model finds.
func inCreation(name, file, old, new, target, features string) Mutant {
	m := foundByModel(name, file, old, new, target, "creation,"+features)
	m.Hazard = 460
	return m
}

// creationMutants let an operation leave something behind for an object that no command has created.
var creationMutants = []Mutant{
	inCreation("key-of-a-transaction-keeps-not-found", "internal/state/rsm/transaction/steps.go",
		"&& errortable.KeyOf(err) == errortable.Stored", "&& !errortable.IsRefusal(err)", "Grouptest",
		"keys,transactions,added"),
	inCreation("any-edit-creates-an-object", "internal/state/rsm/trial/run.go",
		"if command.Existing &&", "if false && command.Existing &&", "GrouptestTables", "edits,added"),
}

// finishMutants are bugs of effects that end with a command.
var finishMutants = []Mutant{
	foundByModel("effect-finishes-in-the-next-object", "internal/state/rsm/schedule/serve.go",
		"!s.Effects.IsAttached(effect) {", "false {", "Grouptest", "finishes,effects,ending,keys"),
}
