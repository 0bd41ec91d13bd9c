package mutants

// restoredFleets are seeds of fleets that make backups and restore them.
const restoredFleets = "./internal/testing/sim -run ^TestHazard63_ -fleetseeds=30"

// backupMutants are bugs of backups and restores.
var backupMutants = append([]Mutant{
	{
		Name: "restored-fleet-gives-identifiers-again", Hazard: 63, File: "internal/state/catalog/command_skip.go", Level: ByTest,
		Old: "m.nextGroup = max(m.nextGroup, uint64(s.Next))", New: "_ = m",
		Why:      "the simulator compares no identifiers of a restored fleet with those of the lost one",
		CaughtBy: "./fleet -run ^TestHazard63_ARestoredFleetGivesNothingTwice$",
	},
	{
		Name: "member-that-is-behind-says-that-nothing-changed", Hazard: 63, File: backupEnds, Level: ByTest,
		Old: "last = max(last, end.Last)", New: "last = end.Last",
		Why:      "it needs a rare order of events, or faults that simulated backups do not meet",
		CaughtBy: "./internal/cluster/control -run ^TestHazard63_EachMemberSaysWhatItHas$",
	},
	{
		Name: "former-members-say-that-nothing-changed", Hazard: 63, File: backupEnds, Level: ByTest,
		Old: "if end.Config > g.ConfiguredIndex {", New: "if false {",
		Why:      "it needs a rare order of events, or faults that simulated backups do not meet",
		CaughtBy: "./internal/cluster/control -run ^TestHazard63_EachMemberSaysWhatItHas$",
	},
	{
		Name: "restored-group-opens-too-early", Hazard: 63, File: "internal/cluster/control/phase.go", Level: ByFleets,
		Old: "c.Restores().Close(g) {", New: "false && c.Restores().Close(g) {",
		CaughtBy: restoredFleets,
	},
	{
		Name: "group-is-added-during-a-restore", Hazard: 63, File: "internal/cluster/control/group_add.go", Level: ByFleets,
		Old: "r.Type); err != nil && r.Recovered == \"\" {", New: "r.Type); err != nil && false {",
		With:     &Patch{"internal/cluster/control/restore_hold.go", Change{"this.Enforced = ctl.Versions.FleetHas(feature.EnforcedRestores)", "this.Enforced = false && feature.EnforcedRestores.In(0)"}},
		CaughtBy: restoredFleets,
	},
	{
		Name: "query-finds-a-new-state-during-a-restore", Hazard: 63, File: "internal/routing/router/locate.go", Level: ByFleets,
		Old: "Await(name, \"\"); err != nil {", New: "Await(name, \"\"); err != nil && false {",
		CaughtBy: restoredFleets,
	},
	{
		Name: "half-restored-fleet-is-backed-up", Hazard: 63, File: "internal/cluster/control/backup.go", Level: ByFleets,
		Old: "if r.Whole() {", New: "if false {",
		CaughtBy: restoredFleets,
	},
	{
		Name: "backups-overtake-each-other", Hazard: 63, File: "internal/cluster/control/backup.go", Level: ByTest,
		Old: "if err := ctl.takeTurn(ctx, t); err != nil {", New: "if err := ctx.Err(); err != nil {",
		Also:     []Change{{"attempt == backup.Attempts:", "attempt == 1:"}},
		Why:      "in most seeds of fleetsim other faults can explain a missing group: the test has its own",
		CaughtBy: "./internal/testing/sim -run ^TestHazard63_BackupsAtTheSameTime",
	},
	{
		Name: "backup-overlooks-a-hidden-process", Hazard: 63, File: "internal/cluster/control/backup_witness.go", Level: ByTest,
		Old: "if heard[node] ||", New: "if false ||",
		Why:      "a simulated backup is over before a node can start and crash again",
		CaughtBy: "./internal/cluster/control -run ^TestHazard63_ABackupIsConfirmed",
	},
	{
		Name: "paused-effects-run", Hazard: 63, File: "internal/cluster/control/restore_hold.go", Level: ByTest,
		Old: "return restores.Pause(g)", New: "return false && restores.Pause(g)",
		Why:      "the simulator pauses no effects",
		CaughtBy: "./internal/testing/integration/storage -run ^TestHazard63_PausedEffectsDoNotRun$",
	},
	{
		Name: "backup-forgets-a-paused-group", Hazard: 63, File: "internal/cluster/control/backup.go", Level: ByTest,
		Old: "EffectsPaused: restores.Pause(g)", New: "EffectsPaused: false && restores.Pause(g)",
		Why:      "the simulator pauses no effects",
		CaughtBy: "./internal/testing/integration/calls -run ^TestAPauseOfEffectsOutlastsABackup$",
	},
	{
		Name: "backup-forgets-a-paused-fleet", Hazard: 63, File: "internal/cluster/control/backup.go", Level: ByTest,
		Old: "c.Restores().PauseAll()", New: "false && c.Restores().PauseAll()",
		Why:      "the simulator pauses no effects",
		CaughtBy: "./internal/testing/integration/calls -run ^TestAPauseOfEffectsOutlastsABackup$",
	},
	{
		Name: "second-restore-repeats-tokens", Hazard: 63, File: "internal/cluster/control/restore_ids.go", Level: ByTest,
		Old: "ident.GroupAt(now); first", New: "ident.GroupAt(time.Time{}); first",
		Why:      "the simulator restores a backup only once",
		CaughtBy: "./internal/cluster/control -run ^TestHazard63_ARestoredFleetContinuesAboveAllOthers$",
	},
	{
		Name: "recovery-puts-tokens-ahead-of-the-next-restore", Hazard: 63, File: "internal/cluster/control/restore_ids.go", Level: ByTest,
		Old: "ahead <= mostAhead {", New: "ahead <= 0 {",
		Why:      "the simulator restores a backup only once",
		CaughtBy: "./internal/cluster/control -run ^TestHazard63_ARestoredFleetContinuesAboveAllOthers$",
	},
	{
		Name: "rotation-removes-the-backups-of-a-lost-fleet", Hazard: 63, File: "internal/cluster/backup/rotate.go", Level: ByTest,
		Old: "case h == present:", New: "case true || h == present:",
		Why:      "it needs a rare order of events, or faults that simulated backups do not meet",
		CaughtBy: "./internal/cluster/backup -run ^TestHazard63_AScheduleKeepsTheBackupsOfALostFleet$",
	},
	{
		Name: "index-is-trusted-after-a-restart", Hazard: 63, File: backupEnds, Level: ByTest,
		Old: "if processes[node] == boot {", New: "if boot != 0 {",
		Why:      "it needs a rare order of events, or faults that simulated backups do not meet",
		CaughtBy: "./internal/testing/integration/storage -run ^TestHazard63_ABackupSinceTheFolderWentBack$",
	},
	{
		Name: "other-state-at-the-same-index-is-left-out", Hazard: 63, File: "internal/cluster/backup/create.go", Level: ByTest,
		Old: "err == nil && sumOf(sum) == before.Sum", New: `err == nil && before.Sum != ""`,
		Why:      "it needs a rare order of events, or faults that simulated backups do not meet",
		CaughtBy: "./internal/cluster/backup -run ^TestHazard63_StatesAreComparedWithTheBase$",
	},
	{
		Name: "minority-says-that-nothing-changed", Hazard: 63, File: backupEnds, Level: ByTest,
		Old: "if 2*answers <= len(g.Configured()) {", New: "if answers == 0 {",
		Why:      "it needs a rare order of events, or faults that simulated backups do not meet",
		CaughtBy: "./internal/cluster/control -run ^TestHazard63_EachMemberSaysWhatItHas$",
	},
	{
		Name: "new-member-answers-for-the-one-that-it-replaces", Hazard: 63, File: backupEnds, Level: ByTest,
		Old: "has && (end.Member == 0 || end.Member == m.ID)", New: "has",
		Why:      "it needs a rare order of events, or faults that simulated backups do not meet",
		CaughtBy: "./internal/cluster/control -run ^TestHazard63_EachMemberSaysWhatItHas$",
	},
	{
		Name: "replaced-group-counts-as-gone", Hazard: 63, File: "internal/cluster/control/backup_states.go", Level: ByTest,
		Old: "ok && next.Loaded &&", New: "ok && false &&",
		Why:      "it needs a rare order of events, or faults that simulated backups do not meet",
		CaughtBy: "./internal/testing/integration/storage -run ^TestHazard63_ABackupFollowsGroupsThatAreReplaced$",
	},
	{
		Name: "backup-reads-only-the-copy-of-one-node", Hazard: 63, File: "internal/cluster/control/backup_states.go", Level: ByTest,
		Old: "if !s.Peers.Hears(node) {", New: "if node != s.ID {",
		Why:      "it needs a rare order of events, or faults that simulated backups do not meet",
		CaughtBy: "./internal/testing/integration/storage -run ^TestHazard63_ABackupNeedsOneGoodCopyAndAMajority$",
	},
	{
		Name: "backup-needs-room-for-a-snapshot", Hazard: 63, File: "internal/replica/engine/applier/export.go", Level: ByTest,
		Old: "return failed == nil && err == nil, err", New: "return failed == nil && err == nil, errors.Join(err, failed)",
		Why:      "it needs a rare order of events, or faults that simulated backups do not meet",
		CaughtBy: "./internal/replica/engine -run ^TestHazard63_AStateIsReadWithoutFreeSpace$",
	},
	{
		Name: "longest-log-counts-as-the-newest", Hazard: 63, File: "internal/cluster/control/backup_states.go", Level: ByTest,
		Old: "cmp.Or(cmp.Compare(end.DurableTerm, term), cmp.Compare(end.Durable, last))", New: "cmp.Or(cmp.Compare(end.Durable, last), cmp.Compare(end.DurableTerm, term))",
		Why:      "a simulated fleet makes no backups on full disks",
		CaughtBy: "./internal/cluster/control -run ^TestHazard63_AGroupOnFullDisksIsReadFromItsNewestLog$",
	},
	{
		Name: "backup-leaves-out-a-changed-group", Hazard: 63, File: "internal/cluster/backup/create.go", Level: ByFleets,
		Old: "g.Index != 0 && g.Index == e.Index {", New: "g.Index >= e.Index {\n\t\t\tg.Index = e.Index",
		CaughtBy: restoredFleets,
	},
	{
		Name: "patch-has-unchanged-chunks", Hazard: 63, File: "internal/cluster/backup/chunks.go", Level: ByTest,
		Old: "if known[sum] == 0 {", New: "if known[sum] >= 0 {",
		Why:      "simulated states are small",
		CaughtBy: "./internal/cluster/backup -run ^TestAnIncrementalBackupHasOnlyChangedChunks$",
	},
	{
		Name: "restore-forgets-chunks-that-moved", Hazard: 63, File: "internal/cluster/backup/assemble.go", Level: ByTest,
		Old: "err == nil && uses[sum] > 0 {", New: "err == nil && false {",
		Why:      "simulated states are small",
		CaughtBy: "./internal/cluster/backup -run ^TestAnIncrementalBackupHasOnlyChangedChunks$",
	},
	{
		Name: "encrypted-backup-shows-hashes-of-small-states", Hazard: 63, File: "internal/cluster/backup/encrypt.go", Level: ByTest,
		Old: "if w.entries[i].Bytes < smallState {", New: "if false {",
		Why:      "the simulator has neither S3 nor encryption",
		CaughtBy: "./internal/cluster/backup -run ^TestAnEncryptedBackup$",
	},
	{
		Name: "incomplete-upload-counts-as-complete", Hazard: 63, File: "internal/cluster/backup/folder.go", Level: ByTest,
		Old: "ok && has(stem+marker) {", New: "ok && false {",
		Why:      "the simulator has neither S3 nor encryption",
		CaughtBy: "./internal/cluster/backup -run ^TestAScheduleRotatesEncryptedBackupsInAStore$",
	},
	{
		Name: "download-resumes-in-another-object", Hazard: 63, File: "fleet/fleets3/download.go", Level: ByTest,
		Old: "rest.ETag != d.object.ETag ||", New: "false ||",
		Why:      "the simulator has neither S3 nor encryption",
		CaughtBy: "./fleet/fleets3 -run ^TestADownloadResumes$",
	},
	{
		Name: "running-upload-is-aborted", Hazard: 63, File: "fleet/fleets3/clean.go", Level: ByTest,
		Old: "if part.LastModified.After(last) {", New: "if false {",
		Why:      "the simulator has neither S3 nor encryption",
		CaughtBy: "./fleet/fleets3 -run ^TestCleanSparesTheUploadsOfOthers$",
	},
	{
		Name: "query-of-a-backup-ignores-committed-locks", Hazard: 63, File: "internal/admin/backupsource/scan.go", Level: ByTest,
		Old: "commit(head, c.moment.committed(name), nil)", New: "commit(head, 0, nil)",
		Why:      "only fleetctl queries backups",
		CaughtBy: "./internal/admin/backupsource -run ^TestHazard63_TransactionsOfEarlierReleases$",
	},
	{
		Name: "query-of-a-backup-applies-undecided-locks", Hazard: 63, File: "internal/admin/backupsource/moment.go", Level: ByTest,
		Old: "&& m.commits[locks[n].vote];", New: "&& locks[n].token != 0;",
		Why:      "only fleetctl queries backups",
		CaughtBy: "./internal/admin/backupsource -run ^TestHazard63_ABackupShowsOneMoment$",
	},
}, append(scheduleMutants, continuousMutants...)...)
