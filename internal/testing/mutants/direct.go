package mutants

// directMutants are bugs of transactions whose coordinator is never locked.
var directMutants = []Mutant{
	{
		Name: "inquiry-aborts-a-parked-transaction", Hazard: 300, File: "internal/replica/engine/parked/table.go",
		Old: "d.group == g && d.id == id }", New: "d.group == g && d.id == id && false }",
		Level: ByTest, CaughtBy: "./fleet -run ^TestHazard300_", Why: "the vote must take over a second, and still come before its timeout",
	},
	{
		Name: "parked-transaction-outlives-its-term", Hazard: 301, File: "internal/replica/engine/direct.go",
		Old: "p.Direct.Term() != m.core.Term()", New: "p.Direct.Term() > m.core.Term()",
		Level: ByTest, CaughtBy: "./fleet -run ^TestHazard301_", Why: "a member must lose and regain the leadership while one vote is in flight",
	},
	{
		Name: "repeated-transaction-commits-another-lock", Hazard: 302, File: "internal/state/rsm/transaction/direct_requests.go",
		Old: "answer.Number != votes[0].Token {", New: "answer.Number == 0 {",
		Level: ByTest, CaughtBy: "./fleet -run ^TestHazard302_", Why: "the answer to a committed transaction without a key must be lost",
	},
	{
		Name: "participant-forgets-the-key", Hazard: 303, File: "internal/state/rsm/transaction/protocol.go",
		Old: "if len(outcome) == 0 {", New: "if len(outcome) >= 0 {",
		Level: ByModel, Scope: inModel("Simulator", "transactions,keys"), CaughtBy: "./fleet -run ^TestHazard303_",
	},
	{
		Name: "refused-transaction-is-committed", Hazard: 300, File: "internal/replica/engine/direct.go",
		Old: "e.intact = min(e.intact, i)", New: "e.intact = max(e.intact, i)",
		Level: ByTest, CaughtBy: "./fleet -run ^TestHazard300_", Why: "a step of the coordinator must take seven seconds, and then return",
	},
	{
		Name: "refusal-of-one-copy-counts-for-all", Hazard: 310, File: attemptsFile,
		Old: "copies > int(c.unanswered)", New: "copies >= int(c.unanswered)",
		Level: ByTest, CaughtBy: allHistories,
		Why: "an answer must be lost, and the next attempt be dropped without an entry",
	},
	{
		Name: "copy-of-a-transaction-runs-its-steps", Hazard: 311, File: "internal/replica/engine/parked/table.go",
		Old: "if !key.Command.IsZero() {", New: "if key.Command.IsZero() {",
		Level: ByTest, CaughtBy: "./fleet -run ^TestHazard311_", Why: "a step must take over two seconds, and to run it again breaks no history",
	},
	{
		Name: "late-copy-of-a-transaction-runs-its-steps", Hazard: 311, File: "internal/replica/engine/parked/transaction.go",
		Old: "now-d.parkedAt >= int64(slowAfter) {", New: "now-d.parkedAt >= int64(slowAfter) && false {",
		Level: ByTest, CaughtBy: "./fleet -run ^TestHazard311_", Why: "running a step again breaks no history",
	},
	foundByModel("participant-commits-when-the-coordinator-fails", "internal/state/rsm/transaction/direct_requests.go",
		"v.Name; !outcome.Failed {", "v.Name; !outcome.Failed || encoded != nil {", "Simulator", "transactions,errors"),
}
