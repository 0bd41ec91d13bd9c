package mutants

// inSeries returns a bug of continuous backups that a test of package series finds.
func inSeries(name, file, old, replacement, test string) Mutant {
	return Mutant{
		Name: name, Hazard: 490, File: "internal/cluster/backup/series/" + file, Level: ByTest, Old: old, New: replacement,
		Why: noSchedule, CaughtBy: "./internal/cluster/backup/series -run ^TestHazard490_" + test,
	}
}

var continuousMutants = []Mutant{
	inSeries("retention-removes-the-ancestors-of-a-point", "retention.go",
		"needed[f.Parent] = true", "needed[f.ID] = true", "SeriesProperties"),
	inSeries("retention-removes-the-point-before-the-window", "retention.go",
		"case usable && !covered:", "case usable && covered:", "OnlyUnneededFilesExpire"),
	inSeries("retention-removes-a-base-before-its-first-point", "retention.go",
		"case made.After(cutoff), awaitsPoint:", "case made.After(cutoff), awaitsPoint && false:", "OnlyUnneededFilesExpire"),
	inSeries("retention-leaves-another-writer-no-grace", "retention.go",
		"now.Add(-window - grace)", "now.Add(-window)", "OnlyUnneededFilesExpire"),
	inSeries("retention-trusts-a-clock-that-has-jumped", "writer.go",
		"!w.clock.steadyFor(w.Window + grace)", "false", "AJumpOfTheClock"),
	inSeries("retention-removes-the-parent-of-a-file-that-stays", "writer.go",
		"stays[f.Parent] = true", "stays[f.Parent] = false", "AFileThatCannotBeRemoved"),
	inSeries("retention-removes-another-series", "plan.go",
		"if l.Series == p.series {", "if true {", "AnotherSeries"),
	inSeries("writer-continues-a-chain-that-may-expire", "plan.go",
		"p.chain != nil && !p.continuable(now, p.chain.touched)", "false", "AChainThatOthersMayRemove"),
	inSeries("writer-continues-the-chain-of-a-former-catalog", "plan.go",
		"newest.Catalog != p.catalog || ", "", "ARecoveredCatalog"),
	inSeries("writer-overlooks-a-lost-file", "plan.go",
		"!has || found.Size != f.Size", "has && found.Size != f.Size", "ALostFile"),
	inSeries("increment-of-an-unfit-fleet-is-a-point", "upload.go",
		"return cmp.Or(before.Unfit, after.Unfit)", "return before.Unfit", "AnIncrementIsNoPoint"),
	inSeries("empty-fleet-begins-a-series", "plan.go",
		"needsGroups: !p.hasFiles", "needsGroups: false", "NothingIsWritten"),
	{
		Name: "repeated-restore-takes-a-newer-point", Hazard: 490, File: "cmd/fleetctl/backup_point.go", Level: ByTest,
		Old: "if !found || !repeats(s.choice.restore, r) {", New: "if found || !repeats(s.choice.restore, r) || true {",
		Why: noSchedule, CaughtBy: "./cmd/fleetctl -run ^TestHazard490_ChoosingAPoint$",
	},
}
