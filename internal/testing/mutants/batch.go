package mutants

// batchesUnderFaults are seeds of fleets whose idle groups move while nodes crash.
const batchesUnderFaults = "./internal/testing/sim -run ^TestHazard305_BatchesOfMovesSurviveFaults -fleetseeds=30"

// batchMutants are bugs of members that move without being loaded.
var batchMutants = []Mutant{
	{
		Name: "held-member-answers-before-its-sync", Hazard: 305, File: "internal/replica/engine/held/batch.go", Level: ByFleets,
		Old:      "if err := h.Submit(batch, true, func(err error) { done(struct{}{}, err) }); err != nil {",
		New:      "defer done(struct{}{}, nil)\n\t\tif err := h.Submit(batch, true, nil); err != nil {",
		CaughtBy: batchesUnderFaults,
	},
	{
		Name: "moved-member-forgets-its-vote", Hazard: 305, File: "internal/replica/engine/held/release.go", Level: ByFleets,
		Old: "durable.VoteOf(core.HardState())", New: "m.Disk.SavedVote()",
		CaughtBy: batchesUnderFaults,
	},
	{
		Name: "interrupted-batch-forgets-its-log", Hazard: 305, File: "internal/replica/engine/held/release.go", Level: ByFleets,
		Old: "was.Unlogged && !m.logged", New: "was.Unlogged",
		CaughtBy: batchesUnderFaults,
	},
	{
		Name: "moved-member-skips-its-commands", Hazard: 305, File: "internal/replica/engine/held/release.go", Level: ByTest,
		Old: "case m.commands:", New: "case false:",
		Why:      "the states of the seeds are so small that each member takes a snapshot before it is unloaded",
		CaughtBy: "./internal/testing/sim -run ^TestHazard305_ABatchKeeps",
	},
	{
		Name: "batches-ignore-the-cluster-version", Hazard: 306, File: "internal/cluster/reconcile/batch_queue.go", Level: ByTest,
		Old: "FleetHas(feature.BatchedMoves)", New: "FleetHas(feature.Checksums)",
		Why:      "all nodes of the seeds run the same release",
		CaughtBy: "./internal/testing/sim -run ^TestHazard306_",
	},
	{
		Name: "held-member-hides-its-rollback", Hazard: 305, File: "internal/replica/engine/held/batch.go", Level: ByTest,
		Old: "msg.Context != 0 && durable.LacksAcknowledged(m.Core, &msg)", New: "false",
		Why:      "a member would have to be rolled back unnoticed, and stay unloaded until its group moves",
		CaughtBy: "./internal/replica/engine -run ^TestHazard305_",
	},
	{
		Name: "erase-ignores-seeds-on-their-way", Hazard: 290, File: "internal/cluster/erase/erase.go", Level: ByTest,
		Old: " && !e.Maintenance.ExpectsSeeds()", New: "",
		Why:      "a whole erase would have to pass while one seed is fetched",
		CaughtBy: "./internal/cluster/erase -run ^TestHazard290_",
	},
}
