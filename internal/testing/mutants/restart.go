package mutants

const stopsAreNotTimed = "the simulator does not limit how long a call takes during a planned stop"

// restartMutants let callers notice a planned restart.
var restartMutants = []Mutant{
	{
		Name: "restart-transfers-only-once", Hazard: 427, File: "internal/cluster/reconcile/transfer_all.go", Level: ByTest,
		Old: "to != 0 && s.TransferTarget == 0 {", New: "to != 0 && s.TransferTarget == 0 && h.tried[g] == 0 {",
		Why: stopsAreNotTimed, CaughtBy: "./fleet -run ^TestHazard427_FailedTransfers",
	},
	{
		Name: "restart-burdens-one-peer", Hazard: 427, File: "internal/cluster/reconcile/transfer_all.go", Level: ByTest,
		Old: "[]int{penalty, h.given[node]}", New: "[]int{penalty, int(node >> 1)}",
		Why: leadersAreNotRated, CaughtBy: "./fleet -run ^TestHazard427_LeadershipsSpread",
	},
}
