package mutants

// erasingFleets are seeds of fleets that erase while nodes crash and members move.
const erasingFleets = "./internal/testing/sim -run ^TestHazard290_ -fleetseeds=30"

// eraseMutants are bugs that leave deleted data on a disk.
var eraseMutants = []Mutant{
	{
		Name: "erase-saves-a-member-that-lags", Hazard: 290, File: "internal/replica/engine/erasure/eraser.go", Level: ByFleets,
		Old: "case applied < index:", New: "case false:",
		CaughtBy: erasingFleets,
	},
	{
		Name: "erase-skips-the-logs-of-unloaded-members", Hazard: 290, File: "internal/replica/engine/erasure/eraser.go", Level: ByTest,
		Old: "return u.Common.Unlogged || logged.Base", New: "return true || logged.Base",
		Why:      "few unloaded members of the simulator have a log",
		CaughtBy: "./internal/testing/integration/storage -run ^TestEraseLeavesNothing",
	},
	{
		Name: "erase-is-complete-without-a-blocked-node", Hazard: 290, File: "internal/cluster/erase/fleet.go", Level: ByFleets,
		Old: "if !r.Done {", New: "if !r.Done && r.Blocked == \"\" {",
		CaughtBy: erasingFleets,
	},
	{
		Name: "erase-ignores-members-that-arrive", Hazard: 290, File: "internal/replica/engine/erasure/mark.go", Level: ByTest,
		Old: "if uint64(g) < a.below.Load() ||", New: "if false ||",
		Why:      "the nodes of the simulator erase at nearly the same time",
		CaughtBy: "./internal/testing/integration/storage -run ^TestAMemberThatMovesDuringAnErase",
	},
	{
		Name: "erase-keeps-the-copy-for-a-backup", Hazard: 290, File: "internal/replica/engine/erasure/eraser.go", Level: ByTest,
		Old: "case cut.Number()%2 == 1 && !archive", New: "case false && !archive",
		Why:      "the simulator does not look into the snapshots that an erase leaves",
		CaughtBy: "./internal/testing/integration/storage -run ^TestAMemberThatMovesDuringAnErase",
	},
	{
		Name: "erase-recycles-old-segments", Hazard: 290, File: "internal/storage/wal/keeper.go", Level: ByTest,
		Old: "|| l.erases(old) {", New: "|| false {",
		Why:      "the simulator reads only the valid records of a log",
		CaughtBy: "./internal/storage/wal -run ^TestAnErasureLeaves",
	},
	{
		Name: "erase-believes-a-minority", Hazard: 290, File: "internal/cluster/erase/members.go", Level: ByTest,
		Old: "if 2*answers <= len(own.Config.Voters) {", New: "if answers == 0 {",
		Why:      "a node that reaches no other voter seldom hears of an erase",
		CaughtBy: "./internal/cluster/erase -run ^TestAGoal",
	},
}
