package mutants

// receiptMutants are bugs in the dropping of answers that callers have received.
var receiptMutants = []Mutant{
	{
		Name: "receipt-forgets-the-command", Hazard: 447, File: "internal/state/rsm/session/receipts.go", Level: ByTest,
		Old: "t.forget(s.slots[at])", New: "t.forget(s.slots[at]); s.slots[at].sequence = s.floor",
		Why:      "a copy of a command must arrive after its receipt, and before the next command of its slot",
		CaughtBy: "./internal/testing/sim -run ^TestHazard447_LateCopiesAreAppliedOnce$",
	},
	{
		Name: "retry-by-id-sends-a-receipt", Hazard: 447, File: "internal/routing/router/receipts.go", Level: ByTest,
		Old: "c.attempts.Safeguard() == attempts.OwnID", New: "c.attempts.Safeguard() != attempts.Harmless",
		Why:      "the application must repeat a command with a large result twice, some seconds apart",
		CaughtBy: "./internal/testing/sim -run ^TestHazard447_ACommandIDCanBeUsedAgainAndAgain$",
	},
}
