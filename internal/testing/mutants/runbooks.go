package mutants

// inRunbook returns a bug in a file under internal. The runbook level finds it, and so does one script of its test.
func inRunbook(name, script, file, old, planted string) Mutant {
	return Mutant{
		Name: "runbook-" + name, Hazard: 470, File: "internal/" + file, Old: old, New: planted, Level: ByRunbooks,
		CaughtBy: "./internal/testing/sim -run ^TestHazard470_" + script + "$",
	}
}

// runbookMutants are bugs that show when an operator recovers a fleet, and the lost nodes return.
var runbookMutants = []Mutant{
	inRunbook("recovery-retires-nothing", "ARecoveredGroupStaysReplaced", "cluster/control/group_recover.go",
		"ctl.retire(ctx, g.ID)", "_ = g.ID").
		with("internal/cluster/control/phase.go", "ctl.retire(ctx, g.Replaces)", "_ = g.Replaces"),
	inRunbook("removal-retires-nothing", "ARemovedGroupStaysRemoved", "cluster/control/group_remove.go",
		"if retires && (", "if false && retires && ("),
	inRunbook("retired-groups-are-not-stored", "ARecoveredGroupStaysReplaced", "storage/retired/retired.go",
		"if v == l.saved {", "if v != nil {"),
	inRunbook("retired-groups-are-not-exchanged", "ARecoveredGroupStaysReplaced", "storage/retired/retired.go",
		"return l.load().encoded", "return empty.encoded"),
	inRunbook("former-view-resolves-names", "ANameStaysWithItsNewestLife", "routing/router/locate.go",
		"return v != nil && v.ID() != r.Catalog.Group()", "return v != nil && false"),
	inRunbook("former-view-keeps-routes", "ANameStaysWithItsNewestLife", "routing/router/departed.go",
		"if v.ID() != r.Catalog.Group() {", "if false {"),
	inRunbook("restored-group-claims-no-name", "AnOldCopyListsRemovedGroups", "state/catalog/command_claim.go",
		"if !known || !g.MayLackState", "if known || !known || !g.MayLackState"),
	inRunbook("ended-object-becomes-an-archive", "AnEndedObjectBecomesNoArchive", "cluster/control/phase.go",
		"case life%2 == 1:", "case life%2 == 2:"),
	inRunbook("lost-removal-is-not-reported", "AnOldCopyListsRemovedGroups", "cluster/reconcile/difference.go",
		"if !here && g.HostedBy(node) {", "if false {"),
	inRunbook("replaying-copy-lists-groups", "ARestartedHolderListsAllOrNothing", "routing/router/complete.go",
		"if c == nil || !r.wasCurrent(c) {", "if c == nil {"),
	inRunbook("catalog-does-not-await-reports", "EndedObjectsSurviveALostTable", "routing/router/complete.go",
		"if len(missing) > 0 {", "if false {"),
	inRunbook("status-reports-an-empty-catalog", "TheClusterVersionNeverFalls", "admin/diagnostics/status.go",
		"in.Versions.RulesOf(c.ID())", "in.Versions.RulesOf(in.Catalog.Group())"),
	inRunbook("deleted-replicas-count-as-a-majority", "AnOldCopyListsRemovedGroups", "cluster/control/survivor.go",
		"found[i].State = Deleted", "found[i].State = Missing"),
	inRunbook("adopted-ends-await-a-leader", "EndedObjectsSurviveALostTable", "cluster/reconcile/adopt.go",
		"if len(do.ended) > 0 {", "if false {"),
	inRunbook("node-without-a-view-keeps-routes", "ANameStaysWithItsNewestLife", "routing/router/departed.go",
		"\t\treturn here\n", "\t\treturn here && false\n"),
	inRunbook("former-holder-is-asked", "ANameStaysWithItsNewestLife", "routing/router/holders.go",
		"if followed != ident.Catalog && r.Catalog.CurrentView() == nil {", "if false {"),
	inRunbook("deleted-replica-begins-again", "ADeletedReplicaDoesNotBeginAgain", "cluster/reconcile/difference.go",
		"if do.lacks && isFormer {", "if false && isFormer {"),
	inRunbook("renamed-group-takes-its-name-back", "ARenamedGroupStaysRenamed", "cluster/reconcile/adopt.go",
		"if n.former != nil {", "if false {"),
}
