package mutants

const (
	copysetsStory = "./internal/testing/sim -run ^TestHazard450_ANewFleetHasCopysetsAndKeepsThemInARepair$"
	fewGroups     = "the fleets of ordinary seeds have too few nodes and groups for copysets to matter"
)

// copysetMutants are bugs in what keeps the number of each node's partners low.
var copysetMutants = []Mutant{
	{
		Name: "copysets-new-groups-ignore-partners", Hazard: 450, File: "internal/cluster/control/group_add.go",
		Level: ByTest, Old: "planner.Sharing(c, p.policy)", New: "planner.Sharing(c, placement.Policy{})",
		Why: fewGroups, CaughtBy: copysetsStory,
	},
	{
		Name: "copysets-upgrade-turns-them-on", Hazard: 450, File: "internal/state/catalog/partners.go", Level: ByTest,
		Old: "r.Has == 1 && !known &&", New: "r.Has == 1 && (known || !known) &&",
		Why:      "no simulated fleet of more than nine nodes is upgraded",
		CaughtBy: "./internal/state/catalog -run ^TestHazard450_OnlyANewFleetGetsCopysetsByDefault$",
	},
	{
		Name: "copysets-large-plans-end-no-partnership", Hazard: 450, File: "placement/bounded.go", Level: ByTest,
		Old: "len(s.surplus) > 0 &&", New: "len(s.surplus) < 0 &&",
		Why: fewGroups, CaughtBy: "./placement -run ^TestHazard450_AFleetWithTooManyPartnersConverges$",
	},
}
