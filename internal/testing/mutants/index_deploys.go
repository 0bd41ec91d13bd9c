package mutants

const indexForms = "internal/data/globalindex/forms.go"

// foundInIndexDeploys returns a bug that random deploys of an application with global indexes find.
func foundInIndexDeploys(name, file, old, new string) Mutant {
	return Mutant{
		Name: "global-index-" + name, Hazard: 360, File: file, Old: old, New: new, Level: ByTest,
		Why:      "the model of indexes renames no fields, and lets calls fail during a deploy that rebuilds an index",
		CaughtBy: "./internal/testing/integration/calls -run ^TestHazard360_DeploysDoNotInterruptIndexes$",
	}
}

var indexDeployMutants = []Mutant{
	foundInIndexDeploys("old-readers-miss-renames", "internal/cluster/indexes/written.go",
		"w.Rows.With(spec.Rows)", "w.Rows.With(globalindex.RowForm{Version: spec.Rows.Version})"),
	foundInIndexDeploys("migration-stops-writes", "internal/state/rsm/indexing/migrated.go", "d.Maintains(x)",
		"d.Computes(x)"),
	foundInIndexDeploys("interrupted-but-ready", "internal/cluster/indexes/status.go", "i != nil && i.Begun",
		"i != nil && i.Begun && len(i.Pending) == 0"),
}
