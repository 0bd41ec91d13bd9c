package mutants

// backupMutants are bugs of backups and restores. The simulator makes backups and reads them, but restores no fleet.
var backupMutants = []Mutant{
	{
		Name: "restored-fleet-gives-identifiers-again", Hazard: 63, File: "internal/catalog/command_skip.go", Level: ByTest,
		Old: "m.nextGroup = max(m.nextGroup, uint64(s.Next))", New: "_ = m",
		Why:      "a simulated fleet is never restored from a backup",
		CaughtBy: "./fleet -run ^TestHazard63_ARestoredFleetGivesNothingTwice$",
	},
	{
		Name: "member-that-is-behind-says-that-nothing-changed", Hazard: 63, File: "internal/control/backup.go", Level: ByTest,
		Old: "last = max(last, end.Last)", New: "last = end.Last",
		Why:      "it needs a rare order of events, or faults that simulated backups do not meet",
		CaughtBy: "./internal/control -run ^TestHazard63_EachMemberSaysWhatItHas$",
	},
	{
		Name: "former-members-say-that-nothing-changed", Hazard: 63, File: "internal/control/backup.go", Level: ByTest,
		Old: "if end.Config > g.ConfiguredIndex {", New: "if false {",
		Why:      "it needs a rare order of events, or faults that simulated backups do not meet",
		CaughtBy: "./internal/control -run ^TestHazard63_EachMemberSaysWhatItHas$",
	},
	{
		Name: "restored-group-opens-too-early", Hazard: 63, File: "internal/control/phase.go", Level: ByTest,
		Old: "c.Restores().Close(g) {", New: "false && c.Restores().Close(g) {",
		Why:      "a simulated fleet is never restored from a backup",
		CaughtBy: "./fleet -run ^TestHazard63_NothingActsUntilARestoreIsComplete$",
	},
	{
		Name: "group-is-added-during-a-restore", Hazard: 63, File: "internal/control/group_add.go", Level: ByTest,
		Old: "err != nil && r.Recovered == \"\" {", New: "err != nil && false {",
		Why:      "a simulated fleet is never restored from a backup",
		CaughtBy: "./fleet -run ^TestHazard63_NothingActsUntilARestoreIsComplete$",
	},
	{
		Name: "query-finds-a-new-state-during-a-restore", Hazard: 63, File: "internal/router/locate.go", Level: ByTest,
		Old: "Await(name, \"\"); err != nil {", New: "Await(name, \"\"); err != nil && false {",
		Why:      "a simulated fleet is never restored from a backup",
		CaughtBy: "./fleet -run ^TestHazard63_NothingActsUntilARestoreIsComplete$",
	},
	{
		Name: "half-restored-fleet-is-backed-up", Hazard: 63, File: "internal/control/backup.go", Level: ByTest,
		Old: "if r.Whole() {", New: "if false {",
		Why:      "a simulated fleet is never restored from a backup",
		CaughtBy: "./fleet -run ^TestHazard63_NothingActsUntilARestoreIsComplete$",
	},
	{
		Name: "paused-effects-run", Hazard: 63, File: "internal/control/restore_hold.go", Level: ByTest,
		Old: "return restores.Pause(g)", New: "return false && restores.Pause(g)",
		Why:      "a simulated fleet is never restored from a backup",
		CaughtBy: "./fleet -run ^TestHazard63_PausedEffectsDoNotRun$",
	},
	{
		Name: "second-restore-repeats-tokens", Hazard: 63, File: "internal/control/restore.go", Level: ByTest,
		Old: "return restoredGroups + micros", New: "return restoredGroups",
		Why:      "a simulated fleet is never restored from a backup",
		CaughtBy: "./internal/control -run ^TestHazard63_ARestoredFleetContinuesAboveAllOthers$",
	},
	{
		Name: "rotation-removes-the-backups-of-a-lost-fleet", Hazard: 63, File: "internal/backup/schedule.go", Level: ByTest,
		Old: "return s.historyOf(name) != present", New: "return false && s.historyOf(name) != present",
		Why:      "it needs a rare order of events, or faults that simulated backups do not meet",
		CaughtBy: "./internal/backup -run ^TestHazard63_AScheduleKeepsTheBackupsOfALostFleet$",
	},
	{
		Name: "index-is-trusted-after-a-restart", Hazard: 63, File: "internal/control/backup.go", Level: ByTest,
		Old: "if processes[node] == boot {", New: "if boot != 0 {",
		Why:      "it needs a rare order of events, or faults that simulated backups do not meet",
		CaughtBy: "./fleet -run ^TestHazard63_ABackupSinceTheFolderWentBack$",
	},
	{
		Name: "other-state-at-the-same-index-is-left-out", Hazard: 63, File: "internal/backup/create.go", Level: ByTest,
		Old: "err == nil && sumOf(sum) == before.Sum", New: "err == nil",
		Why:      "it needs a rare order of events, or faults that simulated backups do not meet",
		CaughtBy: "./internal/backup -run ^TestHazard63_StatesAreComparedWithTheBase$",
	},
	{
		Name: "minority-says-that-nothing-changed", Hazard: 63, File: "internal/control/backup.go", Level: ByTest,
		Old: "if 2*answers <= len(g.Configured()) {", New: "if answers == 0 {",
		Why:      "it needs a rare order of events, or faults that simulated backups do not meet",
		CaughtBy: "./internal/control -run ^TestHazard63_EachMemberSaysWhatItHas$",
	},
	{
		Name: "new-member-answers-for-the-one-that-it-replaces", Hazard: 63, File: "internal/control/backup.go", Level: ByTest,
		Old: "has && (end.Member == 0 || end.Member == m.ID)", New: "has",
		Why:      "it needs a rare order of events, or faults that simulated backups do not meet",
		CaughtBy: "./internal/control -run ^TestHazard63_EachMemberSaysWhatItHas$",
	},
	{
		Name: "replaced-group-counts-as-gone", Hazard: 63, File: "internal/control/backup_states.go", Level: ByTest,
		Old: "ok && next.Loaded &&", New: "ok && false &&",
		Why:      "it needs a rare order of events, or faults that simulated backups do not meet",
		CaughtBy: "./fleet -run ^TestHazard63_ABackupFollowsGroupsThatAreReplaced$",
	},
	{
		Name: "backup-reads-only-the-copy-of-one-node", Hazard: 63, File: "internal/control/backup_states.go", Level: ByTest,
		Old: "return s.Peers.Hears(node) &&", New: "return node == s.ID &&",
		Why:      "it needs a rare order of events, or faults that simulated backups do not meet",
		CaughtBy: "./fleet -run ^TestHazard63_ABackupNeedsOneGoodCopyAndAMajority$",
	},
	{
		Name: "backup-needs-room-for-a-snapshot", Hazard: 63, File: "internal/engine/state.go", Level: ByTest,
		Old: "failed != nil {\n\t\t\treturn h.openMemory(ctx, m)", New: "failed != nil {\n\t\t\terr = failed",
		Why:      "it needs a rare order of events, or faults that simulated backups do not meet",
		CaughtBy: "./internal/engine -run ^TestHazard63_AStateIsReadWithoutFreeSpace$",
	},
	{
		Name: "longest-log-counts-as-the-newest", Hazard: 63, File: "internal/control/backup_states.go", Level: ByTest,
		Old: "cmp.Or(cmp.Compare(end.DurableTerm, term), cmp.Compare(end.Durable, last))", New: "cmp.Or(cmp.Compare(end.Durable, last), cmp.Compare(end.DurableTerm, term))",
		Why:      "a simulated fleet makes no backups on full disks",
		CaughtBy: "./internal/control -run ^TestHazard63_AGroupOnFullDisksIsReadFromItsNewestLog$",
	},
	{
		Name: "backup-leaves-out-a-changed-group", Hazard: 63, File: "internal/backup/create.go", Level: ByFleets,
		Old: "g.Index != 0 && g.Index == e.Index {", New: "g.Index >= e.Index {\n\t\t\tg.Index = e.Index",
		CaughtBy: "./internal/testing/sim -run ^TestHazard63_BackupsDuringFaultsAreWhole$",
	},
}
