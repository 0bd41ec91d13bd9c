package mutants

// joinMutants lead a node into the wrong fleet, or let it create a second one.
var joinMutants = []Mutant{
	{
		Name: "join-ignores-the-fleet-name", Hazard: 420, File: "internal/cluster/bootstrap/find.go", Level: ByTest,
		Why: "it takes two fleets, or a misspelled name",
		Old: `case s.self.FleetName != "" && name != s.self.FleetName:`, New: "case false:",
		CaughtBy: "./internal/cluster/bootstrap -run ^TestHazard420_",
	},
	{
		Name: "join-names-are-resolved-rarely", Hazard: 421, File: "gossip/gossip.go", Level: ByTest,
		Why: "the simulator has a gossip of its own",
		Old: "if slices.ContainsFunc(config.Join, hasName) {", New: "if false {",
		CaughtBy: "./gossip -run ^TestHazard421_",
	},
	{
		Name: "join-recruits-at-a-forgotten-address", Hazard: 422, File: "internal/cluster/bootstrap/departed.go",
		Level: ByTest,
		Why:   "it does harm only if a node of another fleet gets the address",
		Old:   "b.Peers.Gossip.Forget(m.Node)", New: "_ = m.Node",
		CaughtBy: "./internal/testing/integration/nodes -run ^TestHazard422_",
	},
}
