package mutants

const moneyIsConserved = "./internal/replica/coordinator -run ^TestHazard230_"

// togetherMutants are bugs of keys, messages and transactions.
var togetherMutants = []Mutant{
	{
		Name: "key-is-forgotten-when-the-table-is-full", Hazard: 232, File: "internal/state/rsm/keys/keys.go",
		Level: ByModel, Scope: inModel("Grouptest", "keys,limits"),
		Old: "if !c.Expire(ledger.RecordKey, 1) {", New: "if c.Now += int64(c.Terms.KeyTime); !c.Expire(ledger.RecordKey, 1) {", CaughtBy: "./group/grouptest -run ^TestHazard232_",
	},
	{
		Name: "message-is-applied-again", Hazard: 230, File: "internal/state/rsm/messages/serve.go",
		Level: ByModel, Scope: inModel("Simulator", "messages,faults"),
		Old: "case r.Number <= last:", New: "case r.Number < last:", CaughtBy: moneyIsConserved,
	},
	{
		Name: "message-overtakes-a-lost-one", Hazard: 230, File: "internal/state/rsm/messages/serve.go",
		Level: ByModel, Scope: inModel("Grouptest", "messages,refusals"),
		Old: "case r.Previous > last:", New: "case r.Previous > r.Number:", CaughtBy: moneyIsConserved,
	},
	{
		Name: "message-opens-a-closed-stream", Hazard: 230, File: "internal/state/rsm/messages/serve.go",
		Level: ByModel, Scope: inModel("Simulator", "messages,faults"),
		Old: "case last == 0 && r.Stamp <= horizon:", New: "case last == 0 && r.Stamp < horizon:", CaughtBy: moneyIsConserved,
	},
	{
		Name: "prepare-takes-a-held-lock", Hazard: 230, File: "internal/state/rsm/transaction/stage.go",
		Level: ByModel, Scope: inModel("Simulator", "transactions,together,faults"),
		Old: "\t\t\treturn head.Transaction() == holder || head.NoWait() || head.TakesOver(it, holder)\n",
		New: "\t\t\treturn true\n", CaughtBy: moneyIsConserved,
	},
	{
		Name: "decision-commits-the-lock-of-a-late-prepare", Hazard: 230, File: "internal/state/rsm/transaction/protocol.go",
		Level: ByModel, Scope: inModel("Simulator", "transactions,faults"),
		Old: "c.release(&l, l.Token == token, 0)", New: "c.release(&l, token != 0, 0)", CaughtBy: moneyIsConserved,
		Also: []Change{{"c.release(&l, l.Token == token, o.Time)", "c.release(&l, token != 0, o.Time)"}},
	},
	{
		Name: "participant-aborts-before-the-decision", Hazard: 230, File: "internal/state/rsm/transaction/protocol.go",
		Level: ByModel, Scope: inModel("Simulator", "transactions,faults"),
		Old: "\tif c.Holder() == id {\n", New: "\tif c.Holder() == id && participant == \"\" {\n", CaughtBy: moneyIsConserved,
	},
	{
		Name: "backup-takes-the-state-after-the-cut", Hazard: 230, File: "internal/state/rsm/backupcut/cut.go",
		Level: ByModel, Scope: inModel("Simulator", "transactions,restores"),
		Old: "case c == nil || c.number < number:", New: "case c == nil || c.number <= number:", CaughtBy: moneyIsConserved,
	},
	{
		Name: "query-does-not-wait-for-the-decision", Hazard: 231, File: "internal/replica/engine/reads/rounds.go",
		Level: ByModel, Scope: inModel("Simulator", "transactions,faults"),
		Old: "(r.lockedAt == 0 || r.lockedAt == l.Since)", New: "r.lockedAt == l.Since", CaughtBy: "./fleet -run ^TestHazard231_",
	},
}
