package mutants

const scansTheModelLacks = "the model scans whole small objects, and neither narrows by keys nor looks at memory or tokens"

// scanMutants are bugs of the scans for SQL and exports.
var scanMutants = []Mutant{
	foundByModel("scan-misses-its-first-name", "internal/admin/scan/list.go",
		"g, found := c.Find(from)", "g, found := c.Find(from + \"\\x00\")", "SimulatorTables", "tables,scans"),
	{
		Name: "scan-continues-at-another-moment", Hazard: 330, File: "internal/admin/scan/scan.go", Level: ByTest,
		Old: "g.sent = true", New: "g.sent = false",
		Why:      "an object of the model fits into one page, or nearly always arrives whole",
		CaughtBy: "./internal/testing/integration/storage -run ^TestHazard330_ALostMomentIsNotContinued$",
	},
	{
		Name: "scan-follows-later-changes", Hazard: 330, File: "internal/replica/engine/applier/moment.go", Level: ByTest,
		Old: "&Moment{pinned: s.Object.PinnedRows(),", New: "&Moment{pinned: cmp.Or(s.Object.Store(), new(rows.Memory)),",
		Why:      "the model's reader is never slow, so no command comes between two pages",
		CaughtBy: "./internal/testing/integration/storage -run ^TestHazard330_OneMomentAcrossFlushes$",
	},
	{
		Name: "scan-trusts-wrong-key-fields", Hazard: 330, File: "internal/data/tables/key_fields.go", Level: ByTest,
		Old: "declared.refuted.Store(true)", New: "declared.refuted.Store(false)",
		Why:      scansTheModelLacks,
		CaughtBy: "./internal/testing/integration/storage -run ^TestHazard330_KeysNarrowOnlyWhereThatIsRight$",
	},
	{
		Name: "scan-is-a-use", Hazard: 330, File: "internal/replica/engine/scan.go", Level: ByTest,
		Old: "h.awaitGrant(ctx, g, reads.ForScan)", New: "h.awaitGrant(ctx, g, reads.Query)",
		Why:      "the model has no scans during the long waits in which groups expire",
		CaughtBy: "./internal/testing/integration/storage -run ^TestHazard330_AScanIsNoUse$",
	},
	{
		Name: "scan-ignores-the-prefix-of-a-token", Hazard: 330, File: "internal/admin/httpapi/scan.go", Level: ByTest,
		Old: "r.Narrow(group.Filter{Prefix: p.Objects.Prefix})", New: "Rights{}.Narrow(group.Filter{Prefix: p.Objects.Prefix})",
		Why:      scansTheModelLacks,
		CaughtBy: "./internal/testing/integration/storage -run ^TestHazard330_TokensNarrowAndEndScans$",
	},
}
