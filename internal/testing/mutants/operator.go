package mutants

// operatorMutants undo what an operator has done.
var operatorMutants = []Mutant{
	{
		Name: "drain-ends-with-a-restart", Hazard: 240, File: "internal/cluster/control/nodes.go", Level: ByFleets,
		Old: ", r.Lasts && ctl.Versions.Assumes(feature.LastingDrains):", New: ", false && ctl.Versions.Assumes(feature.LastingDrains):",
		CaughtBy: "./internal/testing/sim -run ^TestHazard240_",
	},
	{
		Name: "old-release-is-accepted", Hazard: 291, File: "internal/routing/peers/refused.go", Level: ByTest,
		Why: "the simulator has its own wire, and no node of an old release",
		Old: "feature.Accepts(beat.Rules) {", New: "feature.Accepts(beat.Rules+1) {",
		CaughtBy: "./internal/testing/integration/nodes -run ^TestHazard291_",
	},
	{
		Name: "refusal-is-not-shared", Hazard: 291, File: "internal/cluster/bootstrap/refusals.go", Level: ByTest,
		Why: "the simulator has its own wire, and no node of an old release",
		Old: "if b.Peers.Refuse(old) {", New: "if false {",
		CaughtBy: "./internal/testing/integration/nodes -run ^TestARefusedNodeIsReplacedByOneThatJoinsLater$",
	},
	{
		Name: "configuration-is-overwritten", Hazard: 241, File: "internal/state/catalog/command_config.go", Level: ByFleets,
		Old: "if g.Config != string(s.Was) &&", New: "if false &&",
		CaughtBy: "./internal/testing/sim -run ^TestHazard241_",
	},
}
