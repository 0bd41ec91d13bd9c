package mutants

const noOtherFleet = "the model has one fleet, whose addresses never change hands"

// clientMutants break a client that learns nodes and routes.
var clientMutants = []Mutant{
	{
		Name: "client-trusts-a-learned-address", Hazard: 440, File: "fleet/client/identity.go", Level: ByTest,
		Old: `return errOtherNode`, New: `_ = errOtherNode`,
		Why: noOtherFleet, CaughtBy: "./fleet/client -run ^TestHazard440_AReusedAddressGetsNoToken$",
	},
	{
		Name: "client-adopts-another-fleet", Hazard: 440, File: "fleet/client/identity.go", Level: ByTest,
		Old: `c.fleet.CompareAndSwap(0, uint64(b.Fleet))`, New: `c.fleet.Store(uint64(b.Fleet))`,
		Why: noOtherFleet, CaughtBy: "./fleet/client -run ^TestHazard440_ADirectClientStaysWithItsFleet$",
	},
}
