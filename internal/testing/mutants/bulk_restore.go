package mutants

// The tests of restores in batches.
const (
	plantedGroups   = "./internal/testing/integration/storage -run ^TestHazard488_"
	missedPlanting  = "./internal/testing/integration/nodes -run ^TestHazard488_A(Replica|Group)"
	batchesInTable  = "./internal/state/catalog -run ^TestHazard488_"
	holdByTheRecord = "./internal/cluster/control -run ^TestHazard488_"
)

// inBulkRestore returns a bug that lets a planted group act early, or costs it its state, its name or its work.
func inBulkRestore(name, file, old, new, caughtBy string) Mutant {
	return Mutant{
		Name: name, Hazard: 488, File: "internal/" + file, Old: old, New: new, Level: ByTest, CaughtBy: caughtBy,
		Why: "few seeds restore a fleet, and then only a few groups",
	}
}

var bulkRestoreMutants = []Mutant{
	inBulkRestore("planted-leader-takes-commands", "replica/engine/plant.go",
		"if !m.applier.AwaitsRestore() ||", "if true ||", plantedGroups),
	inBulkRestore("planted-leader-runs-effects", "replica/engine/apply.go",
		"if m.applier.AwaitsRestore() {", "if false {", plantedGroups),
	inBulkRestore("planted-member-answers-queries", "replica/engine/applier/query.go",
		"if qs.a.AwaitsRestore() {", "if false {", plantedGroups),
	inBulkRestore("planted-effect-waits-for-a-call", "replica/engine/resting/first_state.go",
		"if hasWork(s) {", "if false {", plantedGroups),
	inBulkRestore("repeated-restore-opens-earlier-groups", "cluster/control/restore_hold.go",
		"from = min(from, r.PlantsFrom)", "_ = r", plantedGroups),
	inBulkRestore("repeated-restore-closes-serving-groups", "state/catalog/restore.go",
		" && id >= r.PlantsFrom", "", plantedGroups),
	inBulkRestore("stale-view-closes-a-group-that-has-served", "replica/engine/applier/planted.go",
		"return a.state.Time > a.spec.Created &&", "return false &&",
		"./internal/replica/engine/applier -run ^TestHazard488_"),
	inBulkRestore("planted-group-acts-before-it-has-its-name", "cluster/control/restore_hold.go",
		"g.AwaitsPlanting() || ", "", holdByTheRecord),
	inBulkRestore("planted-group-serves-with-a-minority", "cluster/control/restore_plant.go",
		"2*g.copies > len(g.nodes)", "g.copies > 0", missedPlanting),
	inBulkRestore("missed-planting-waits-for-a-call", "cluster/reconcile/host.go",
		"defer r.startedEmpty.Raise()", "_ = r", missedPlanting),
	inBulkRestore("batch-takes-the-name-of-a-living-group", "state/catalog/command_plant.go",
		"if m.nameFree(g.Name, 0) != nil {", "if false {", batchesInTable),
	inBulkRestore("late-drop-removes-a-serving-group", "state/catalog/command_plant.go",
		"ok && g.AwaitsPlanting() {", "ok {", batchesInTable),
	inBulkRestore("late-batch-overwrites-a-member", "storage/store/add_members.go",
		"if records.Get(e.key) != nil {", "if records.Get(e.key) != nil && false {",
		"./internal/storage/store -run ^TestHazard488_"),
}
