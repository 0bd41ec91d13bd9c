package mutants

// operatorIndexMutants let a rewind, a restore or an erase bypass a global index.
var operatorIndexMutants = append(inOperatorCheck([]Mutant{
	{
		Name: "rewind-checks-no-unique-keys", File: "internal/admin/undo/keys.go",
		Old: "problem(c.Object, c.Err.Error())", New: "_ = c",
	},
	{
		Name: "rewind-overlooks-the-keys-that-it-frees", File: "internal/admin/scan/keys.go",
		Old: "t.shift(key, -1)", New: "t.shift(key, 0)",
	},
	{
		Name: "restore-checks-keys-only-while-it-adds", File: "internal/cluster/control/restore.go",
		Old: `if check.keys != nil && !o.All() && o.As == "" {`, New: `if false {`,
	},
	{
		Name: "backup-describes-the-tables-of-shards", File: "internal/cluster/control/backup_program.go",
		Old: "t.Type == globalindex.ShardType ||", New: `t.Type == globalindex.ShardType+"?" ||`,
	},
	{
		Name: "restore-returns-before-its-rows-are-indexed", File: "internal/cluster/control/restore.go",
		Old: "done.Unindexed = ctl.awaitIndexed(ctx, held)", New: `done.Unindexed = ""`,
	},
	{
		Name: "import-reports-only-its-first-duplicate", File: "internal/admin/dataimport/duplicates.go",
		Old: "if !slices.ContainsFunc(stopped, (*Problem).isDuplicate) {", New: "if len(stopped) > 0 {",
	},
}), inLifeTests([]Mutant{
	{
		Name: "restore-does-not-wait-for-a-new-index", File: "internal/cluster/indexes/restore.go",
		Old: "for _, typeName := range types {", New: "for _, typeName := range types[:0] {",
		CaughtBy: "TestARestoreJustAfterTheFirstStartKeepsGlobalIndexes",
	},
	{
		Name: "rewind-reserves-no-keys", File: "internal/admin/undo/keys.go",
		Old: "err := u.Indexes.Reserve(ctx, one);", New: "err := error(nil);",
		CaughtBy: "TestARewindKeepsGlobalIndexes",
	},
	{
		Name: "first-state-reserves-no-keys", File: "internal/cluster/indexes/first_state.go",
		Old: "err := s.Reserve(ctx, shifts);", New: "err := ctx.Err();",
		CaughtBy: "TestARestoreKeepsGlobalIndexes",
	},
	{
		Name: "whole-restore-reserves-no-keys", File: "internal/cluster/control/group_load.go",
		Old: "if r.Keep { // an archive is in no index", New: "if r.Keep || r.Keys == ReserveAll {",
		CaughtBy: "TestARestoreKeepsGlobalIndexes",
	},
	{
		Name: "copy-enters-the-global-indexes", File: "internal/cluster/control/restore.go",
		Old: "if name != g.Name && ctl.Versions.FleetHas(feature.GlobalIndexes) {", New: "if false {",
		CaughtBy: "TestARestoreKeepsGlobalIndexes",
	},
	{
		Name: "failed-restore-keeps-its-reservations", File: "internal/cluster/indexes/calls.go",
		Old: "early != nil && isGone(c, early.Reserved) {", New: "early != nil && c == nil {",
		CaughtBy: "TestAnArchiveAndAFirstStateKeepGlobalIndexes",
	},
	{
		Name: "backup-reads-a-key-in-two-owners", File: "internal/state/rsm/backupcut/stage.go",
		Old: "return s.Eager && s.Newest%2 == 1", New: "return false && s.Newest%2 == 1",
		CaughtBy: "TestABackupHasNoKeyTwiceWhileKeysMove",
	},
	{
		Name: "erase-does-not-wait-for-the-indexes", File: "internal/cluster/erase/indexes.go",
		Old: "err := e.Indexes.Forget(ctx)", New: "var err error",
		CaughtBy: "TestAnEraseReachesGlobalIndexes",
	},
})...)

func inLifeTests(list []Mutant) []Mutant {
	for i := range list {
		m := &list[i]
		m.Hazard, m.Level, m.Why = 350, ByTest, "it needs an operator's command, and a read or write just afterwards"
		m.CaughtBy = "./internal/testing/integration/calls -run ^" + m.CaughtBy + "$"
	}
	return list
}
