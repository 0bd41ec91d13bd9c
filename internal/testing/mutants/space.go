package mutants

const drainWaits = "./internal/testing/sim -run ^TestHazard283_ADrainWaits"

// spaceMutants are bugs on volumes that fill up.
var spaceMutants = []Mutant{
	{
		Name: "space-of-deleted-rows-is-not-counted", Hazard: 284, File: "internal/storage/rowstore/write.go", Level: BySpace,
		Old: "t.addGarbage(max(0, was.total.Bytes+written-next.total.Bytes))", New: "t.addGarbage(0)",
		CaughtBy: "./internal/testing/sim -run ^TestHazard284_ATableOfConstantSize",
	},
	{
		Name: "space-is-not-kept-by-plans", Hazard: 283, File: "internal/cluster/planner/survey.go", Level: BySpace,
		Old: "Floor: floor}", New: "Floor: 0}",
		CaughtBy: drainWaits,
	},
	{
		Name: "space-is-not-kept-by-receivers", Hazard: 283, File: "internal/storage/rowstore/room.go", Level: BySpace,
		Old: "if total == 0 {", New: "if true {",
		CaughtBy: "./internal/storage/rowstore -run ^TestANegligibleCopyIsRefused",
	},
	{
		Name: "space-of-a-learner-stops-its-group", Hazard: 283, File: "internal/replica/engine/reserve/reserve.go", Level: BySpace,
		Old: " && config.IsVoter(p.ID)", New: "",
		CaughtBy: "./internal/replica/engine -run ^TestHazard283_OnlyTheVolume",
	},
	{
		Name: "space-is-not-made-on-a-full-node", Hazard: 283, File: "placement/room.go", Level: BySpace,
		Old: "n.State == Active && n.level() >= filling {", New: "false {",
		CaughtBy: "./placement -run ^TestHazard283_AFullNode",
	},
	{
		Name: "space-that-a-drain-lacks-is-not-told", Hazard: 283, File: "internal/admin/diagnostics/drain.go", Level: BySpace,
		Old: "\t\tlacks = true\n", New: "",
		CaughtBy: drainWaits,
	},
}
