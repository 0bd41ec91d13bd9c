package mutants

const (
	slowDiskStory = "./internal/testing/sim -run ^TestHazard250_ -fleetseeds=20"
	noSlowDisks   = "the disks of ordinary seeds are never slow for long"
)

// slowMutants are bugs of nodes that are much slower than their peers.
var slowMutants = []Mutant{
	{
		Name: "slow-node-keeps-its-leaderships", Hazard: 250, File: "internal/replica/engine/step_back.go", Level: ByTest,
		Old: "if !full && !h.health.Slow(h.node) {", New: "if !full {",
		Why: noSlowDisks, CaughtBy: slowDiskStory,
	},
	{
		Name: "slow-node-gets-leaderships-back", Hazard: 250, File: "internal/cluster/reconcile/advance.go", Level: ByTest,
		Old: "r.Health.DiskFull(id) || r.Health.Slow(id) {", New: "r.Health.DiskFull(id) {",
		Why: noSlowDisks, CaughtBy: slowDiskStory,
	},
	{
		Name: "slow-node-leads-new-groups", Hazard: 250, File: "internal/cluster/control/group_add.go", Level: ByTest,
		Old: "if !p.slow(t.Leader) && !isCut(t.Leader) {", New: "if !isCut(t.Leader) {",
		Why: noSlowDisks, CaughtBy: slowDiskStory,
	},
	{
		Name: "drain-waits-for-a-slow-node", Hazard: 250, File: "internal/cluster/reconcile/transfer.go", Level: ByTest,
		Old: "return self.State == placement.Draining", New: "return self.State == placement.Dead",
		Why: noSlowDisks, CaughtBy: slowDiskStory,
	},
	{
		Name: "slow-among-equally-slow-peers", Hazard: 250, File: "internal/replica/engine/liveness/slow.go", Level: ByTest,
		Old: "factor*theirs <= delay {", New: "factor*theirs <= 4*delay {",
		Why: noSlowDisks, CaughtBy: slowDiskStory,
	},
	{
		Name: "idle-disk-counts-as-well", Hazard: 250, File: "internal/replica/engine/step_back.go", Level: ByTest,
		Old: "case is.Cause == liveness.SlowDisk &&", New: "case false &&",
		Why: noSlowDisks, CaughtBy: slowDiskStory,
	},
}
