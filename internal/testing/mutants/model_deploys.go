package mutants

import "fmt"

// foundByDeploys returns a bug that the model's deploys find, with builds that change only one theme.
func foundByDeploys(name, file, old, new, theme string) Mutant {
	search := fmt.Sprintf("./internal/testing/model -run ^TestHazard234_Deploys$ -theme %s -seeds 150", theme)
	return Mutant{Name: name, Hazard: 234, File: file, Old: old, New: new, Level: ByModel, Scope: search, CaughtBy: search}
}

const idleConsumers = "./internal/testing/model -run ^TestHazard234_Deploys$ -theme consumers -seeds 150"

// deployMutants are bugs that show only when a deploy changes tables.
var deployMutants = []Mutant{
	foundByDeploys("batch-is-known-only-by-its-consumer", "internal/data/tables/consumer.go",
		"c.Keyed = tx.leader.NamesStreams", "c.Keyed = false", "consumers"),
	{
		Name: "new-consumer-waits-for-a-call", Hazard: 484, File: "internal/cluster/consumers/walk.go", Level: ByModel,
		Old: "case !exists, g.Phase == catalog.Archived,", New: "case !exists, g.Phase == catalog.Serving,",
		Scope: idleConsumers, CaughtBy: idleConsumers,
	},
	{
		Name: "removed-consumer-is-forgotten", Hazard: 484, File: "internal/state/catalog/visits.go", Level: ByTest,
		Old: "m.settings[key] = v.Voided().Setting()", New: "delete(m.settings, key)",
		Why:      "the model does not read reports",
		CaughtBy: "./internal/testing/integration/calls -run ^TestARemovedConsumerIsReported",
	},
	foundByDeploys("streams-share-their-positions", "internal/data/tables/stream.go",
		"tx.leader.Incarnation ^ r.Salt,", "tx.leader.Incarnation,", "consumers"),
	foundByDeploys("copy-gives-its-consumer-the-original-name", "internal/replica/engine/applier/effects.go",
		"ld.a.node.Caller, ld.Names().Group, e)",
		"ld.a.node.Caller, map[bool]string{true: ld.a.spec.Name, false: \"a\"}[e.Group == ld.a.spec.Group], e)",
		"fields"),
	foundByDeploys("consumer-ignores-a-new-field", "group/consumer.go",
		"c.of.decodeItem(stored, true)", "c.of.decodeItem(stored, false)", "fields"),
	foundByDeploys("skip-drops-the-rest-of-the-batch", "internal/data/tables/batch.go",
		"slices.Delete(batch.Items, i, i+1)", "batch.Items[:i]", "fields"),
	foundByDeploys("key-function-is-not-compared", "internal/data/tables/key_check.go",
		"if k == nil || t.KeysOf == nil || tx.fits == t {", "if k == nil || t.KeysOf != nil || tx.fits == t {", "keys"),
	foundByDeploys("canary-trims-alone", "internal/data/tables/retention.go",
		"return !lets(parseRetention(text))", "return text == \"\"", "retention"),
	foundByDeploys("build-that-lacks-a-table-agrees-to-its-drop", "internal/replica/engine/builds/tables.go",
		"return other.HasTableMark(table, mark)", "return other.Agrees(table, mark)", "drops"),
	{
		Name: "table-begins-without-its-indexes", Hazard: 234, File: "internal/data/tables/upkeep.go", Level: ByTest,
		Old: "return members.AllHavePrefix(t.Name, indexMarkPrefix(x.Name))", New: "return false",
		Why:      "few cases of the model fill a new table with over 1,000 rows beside a migrating canary",
		CaughtBy: "./internal/testing/integration/calls -run ^TestATableThatBeginsBesideAMigratingCanary",
	},
	foundByDeploys("canary-drops-a-field-alone", "internal/data/tables/write.go",
		"carried = stored.Dropped.KeepDropped()", "carried = stored.Carried", "fields"),
	foundByDeploys("migration-forgets-renamed-fields", "internal/data/tables/format.go",
		"f.history.Add(c)\n\tf.findNeeds()", "f.findNeeds()", "fields"),
	foundByDeploys("fixed-limit-is-a-refusal", "internal/base/errortable/derive.go",
		"r.Key == Refusal && r.Name", "(r.Key == Refusal || r.Err == ErrTableLimit) && r.Name", "limits"),
	foundByDeploys("full-object-uses-up-a-message", "internal/data/tables/tx.go",
		"limit, ErrFull)", "limit, ErrLimit)", "limits"),
}
