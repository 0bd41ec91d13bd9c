package mutants

const leadersAreNotRated = "the simulator does not rate how often leaders move, or how evenly they are spread"

// homeMutants are bugs of leaders that follow their callers.
var homeMutants = []Mutant{
	{
		Name: "chance-moves-homes", Hazard: 380, File: "internal/cluster/homes/evidence.go", Level: ByTest,
		Old: " && calls-others >= sigmas*math.Sqrt(calls+others)", New: " && calls-others >= 0*math.Sqrt(calls+others)",
		Why: leadersAreNotRated, CaughtBy: "./internal/cluster/homes -run ^TestHazard380_Chance",
	},
	{
		Name: "one-node-leads-for-its-whole-zone", Hazard: 380, File: "placement/plan.go", Level: ByTest,
		Old: "homes := m.balanceHomes()", New: "homes := false",
		Why: leadersAreNotRated, CaughtBy: "./placement -run ^TestHazard380_AZone",
	},
}
