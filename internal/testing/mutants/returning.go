package mutants

const rareRestart = "it needs a restart and a second event at the right moment, on an object that sleeps"

// returnMutants are bugs in how a returning node catches up, and in how it keeps leading its idle objects.
var returnMutants = []Mutant{
	{
		Name: "late-answer-completes-a-catch-up", Hazard: 119, File: "consensus/catch_up.go", Level: ByTest,
		Old: " && u.Last == v.Last", New: "",
		Why:      rareRestart,
		CaughtBy: "./internal/replica/engine -run ^TestHazard119_ALateAnswer",
	},
	{
		Name: "unanswered-catch-up-is-forgotten", Hazard: 119, File: "internal/replica/engine/catchup/catchup.go",
		Level: ByTest,
		Old:   "unanswered = append(unanswered, g)", New: "",
		Why:      "the simulator calls all groups in the end, which catches them up",
		CaughtBy: "./internal/replica/engine -run ^TestHazard119_ACatchUpFallsBack",
	},
	{
		Name: "any-later-process-leads-on", Hazard: 293, File: "internal/replica/engine/liveness/peers.go", Level: ByTest,
		Old: "p.boots[1] == from", New: "slices.Contains(p.boots[:], from)",
		Why:      rareRestart,
		CaughtBy: "./internal/replica/engine -run ^TestHazard293_OnlyTheDirect",
	},
	{
		Name: "leader-leads-on-from-a-shorter-log", Hazard: 293, File: "internal/replica/engine/residency/step.go",
		Level: ByTest,
		Old:   " || row.Index != was.Index", New: "",
		Why:      rareRestart,
		CaughtBy: "./internal/replica/engine -run ^TestHazard293_ALeaderDoesNotLeadOn",
	},
	{
		Name: "successor-repeats-rounds", Hazard: 293, File: "internal/replica/engine/residency/step.go", Level: ByTest,
		Old: "\trow.Round = was.Round\n", New: "",
		Why:      "an answer to the predecessor would have to reach the successor during a read",
		CaughtBy: "./internal/replica/engine -run ^TestHazard293_ALeaderLeadsOn",
	},
	{
		Name: "record-accepts-a-state-with-other-settings", Hazard: 119, File: "internal/replica/engine/records/install.go",
		Level: ByTest,
		Old:   " && was == is", New: " && (was == is || true)",
		Why:      "few seeds change the settings of an object while a node is down",
		CaughtBy: "./internal/replica/engine -run ^TestHazard119_OnlyALoadedMember",
	},
	{
		Name: "accepted-state-keeps-the-old-log", Hazard: 119, File: "internal/replica/engine/records/rewrite.go",
		Level: ByTest,
		Old:   "if fold.Unlogged {", New: "if fold.Unlogged && !installed {",
		Why:      "it only makes the next start load the member",
		CaughtBy: "./internal/replica/engine -run ^TestHazard119_ARecordAcceptsTheState",
	},
}
