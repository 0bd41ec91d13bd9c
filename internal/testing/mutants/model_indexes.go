package mutants

import "fmt"

const (
	indexCalls   = "internal/cluster/indexes/calls.go"
	indexClaims  = "internal/cluster/indexes/claim.go"
	indexLayouts = "internal/cluster/indexes/layouts.go"
	indexLookup  = "internal/cluster/indexes/lookup.go"
	indexPass    = "internal/state/rsm/indexing/pass.go"
	indexShard   = "internal/cluster/indexes/shard/shard.go"
	indexChanges = "internal/state/rsm/indexing/changes.go"
	indexStage   = "internal/state/rsm/indexing/stage.go"
	indexLocks   = "internal/state/rsm/indexing/locks.go"
	timerStage   = "internal/state/rsm/schedule/stage.go"
)

// foundInIndexes returns a bug that the model's cases of global indexes find, with only some themes.
func foundInIndexes(name, file, old, new, themes string) Mutant {
	search := fmt.Sprintf("./internal/testing/model -run ^TestHazard360_Indexes$ -theme %s -seeds 60", themes)
	return Mutant{Name: "global-index-" + name, Hazard: 360, File: file, Old: old, New: new, Level: ByModel, Scope: search, CaughtBy: search}
}

// naming gives a bug that few seeds find a test of its own.
func (m Mutant) naming(test string) Mutant {
	m.CaughtBy = test
	return m
}

// indexMutants are bugs of global indexes.
var indexMutants = []Mutant{
	foundInIndexes("proof-ignores-stamps", indexCalls,
		"f.Unsettled || a.Stamp.Before(entries[i].Stamp) {\n\t\t\tcontinue\n\t\t}", "f.Unsettled {\n\t\t\tcontinue\n\t\t}\n\t\ta.Stamp = entries[i].Stamp", "calls"),
	foundInIndexes("proof-ignores-locks", indexLocks,
		"added && w.isLock() && !w.ends {", "added && false {", "calls"),
	foundInIndexes("late-proof-removes-a-newer-entry", indexShard,
		"if !found || !proof.Disproves(&r.Entry) {", "if !found {", "calls"),
	foundInIndexes("claim-keeps-the-older-stamp", indexShard,
		"e = old.Merged(e);", "e = old;", "calls"),
	foundInIndexes("verdict-serves-later-items", "internal/replica/engine/claims.go",
		"m.applier.Do(e.run)", "q.evaluation = nil\n\t\t\t\tif q.evaluate(m); q.evaluation != nil {\n\t\t\t\t\tq.evaluation.verdicts = e.verdicts\n\t\t\t\t}", "calls").
		naming("./internal/testing/integration/calls -run ^TestAnOldRefusalDoesNotFailALaterCommand$"),
	foundInIndexes("redo-does-not-reclaim", "internal/state/rsm/trial/claims.go",
		"for _, c := range claims {", "for _, c := range claims[:0] {", "calls"),
	foundInIndexes("miss-is-not-confirmed", "internal/data/txfunc/lookups.go",
		"k.observed = true", "_ = k", "calls"),
	foundInIndexes("function-finds-a-duplicate", "internal/data/txfunc/lookups.go",
		"[]*uniqueKey{k}, true)", "[]*uniqueKey{k}, false)", "deploys").also("case 1:", "case 1, 2:"),
	foundInIndexes("object-allows-its-own-duplicate", indexChanges,
		"if len(v.rowsWith(x.Name, key)) > 0 {", "if len(v.rowsWith(x.Name, key)) > 1 {", "calls"),
	foundInIndexes("claim-ignores-the-stored-policy", indexClaims,
		"r.of.Type, r.of.Policy)", "r.of.Type, globalindex.Version{})", "layouts"),
	foundInIndexes("object-ignores-its-stored-policy", indexStage,
		"return s.policy.Before(p.Version) ||", "return s.policy.Version != p.Version ||", "policies"),
	foundInIndexes("lacking-build-writes", indexChanges,
		"if d == nil && x.Unique && !c.Rewinds {", "if d == nil && x.Unique && false {", "deploys"),
	foundInIndexes("lacking-build-leaves-rows-out", indexChanges,
		"} else if d == nil {\n\t\ts.startOver(x)\n", "} else if d == nil {\n", "deploys").
		naming("./internal/testing/integration/calls -run ^TestALaggingIndexGetsTheRowsThatACanaryHasWritten$"),
	foundInIndexes("rollback-drops-a-unique-index", "internal/cluster/indexes/declare.go",
		"return len(p.specs) > 0 || !x.Unique || !x.Enforced", "return true", "deploys"),
	foundInIndexes("is-ready-with-duplicates", indexLayouts,
		"duplicates+open > 0 &&", "duplicates+open < 0 &&", "deploys"),
	foundInIndexes("writers-skip-the-building-layout", indexClaims,
		"\t\tclaimed := parcels(t, r.entriesWhere(false), placeOfEntry)\n",
		"\t\tif t.layout.Stage == globalindex.Building {\n\t\t\tcontinue\n\t\t}\n\t\tclaimed := parcels(t, "+
			"r.entriesWhere(false), placeOfEntry)\n", "layouts"),
	foundInIndexes("keys-are-taken-without-a-complete-layout", indexClaims,
		"case x.At(globalindex.Filled, globalindex.Ready) == nil:", "case false:", "layouts"),
	foundInIndexes("acknowledgment-removes-newer-changes", indexChanges,
		"rows.Range{}.Through(last)", "rows.Range{}", "calls"),
	foundInIndexes("page-skips-verification", "internal/state/rsm/indexing/probe.go",
		"err == nil && !keys.Has(place.Key) {", "err == nil && len(keys) < 0 {", "calls").
		with("group/global_hits.go", "= decoded, x.keys.finds(decoded, h.Place.Key)", "= decoded, true"),
	foundInIndexes("page-does-not-include", "internal/cluster/indexes/page.go",
		"r.Including", "r.Including[:0]", "calls"),
	foundInIndexes("backup-has-no-eager-cut", indexStage,
		"s.Backup.Eager = true", "_ = s.Backup.Eager", "backups"),
	foundInIndexes("keeps-ended-objects", "internal/cluster/indexes/keeper.go",
		"return outlived(c, e) })", "return outlived(c, e) && false })", "calls"),
	{
		Name: "global-index-verdict-of-a-transaction-fails-others", Hazard: 360, File: "internal/data/globalindex/claims.go", Level: ByTest,
		Why: "a command of the model seldom shares an entry and a free key with a transaction that takes the key twice",
		Old: "case isTwice && twice.transaction != c.Transaction:", New: "case isTwice && twice == nil:",
		CaughtBy: "./internal/data/globalindex -run ^TestAKeyThatATransactionTakesTwice",
	},
	foundInIndexes("timer-loses-its-place", timerStage,
		"case globalindex.IsUnavailable(run.Err):", "case globalindex.IsUnavailable(nil):", "layouts"),
	foundInIndexes("refused-key-starves-a-timer", timerStage,
		"if d.Leader.Verdicts == nil {", "if true {", "rewinds"),
	foundInIndexes("import-skips-a-duplicate", "group/edit.go",
		"// in a unique index\n\t\t\treturn false, duplicate", "// in a unique index\n\t\t\treturn true, nil", "edits"),
	foundInIndexes("migration-keeps-the-old-keys", indexForms,
		"cmp.Or(since, s.Version)", "cmp.Or(since, 1)", "migrations"),
	foundInIndexes("same-keys-are-built-again", indexForms,
		"cmp.Or(since, s.Version)", "cmp.Or(s.Version, since)", "migrations"),
	foundInIndexes("copy-takes-keys", indexChanges,
		"if s.Draft.State.Ledger.IsCopy(s.Draft.State.Name) || bytes", "if bytes", "copies"),
	foundInIndexes("erase-sweeps-nothing", "internal/cluster/indexes/forget.go",
		"bool { return true })", "bool { return false })", "erases"),
	foundInIndexes("pass-ends-after-one-step", indexPass,
		"len(to.To) == 0 {", "true {", "layouts"),
	foundInIndexes("full-queue-begins-no-pass", indexChanges,
		"s.beginPass(other, p.Builds)", "_ = p", "calls"),
	foundInIndexes("missing-hint-means-not-found", indexLookup,
		"counts); len(hits) == 0 {", "counts); len(hits) == 0 && !s.Router.Follows(t.shardName(t.shardOf(&globalindex.Place{Key: r.Key}))) {", "faults"),
	foundInIndexes("sole-entry-stands-for-any-object", "internal/cluster/indexes/shard/entries.go",
		"found && r.Entry.Place.Compare(&place) == 0, err", "found, err", "calls"),
	{
		Name: "global-index-upkeep-is-a-use", Hazard: 360, File: "internal/replica/engine/read.go", Level: ByTest,
		Why: "no sweep or verification of the model runs while it waits for objects to expire",
		Old: "case typedef.ForUpkeep, typedef.ForVisit:", New: "case typedef.ForVisit:",
		CaughtBy: "./internal/testing/integration/calls -run ^TestOnlyReadsOfRowsAreAUseOfAnIndexedObject$",
	},
}
