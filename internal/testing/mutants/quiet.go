package mutants

const quietGroupsHold = "./internal/testing/sim -run ^TestHazard190_"

// quietMutants are bugs of groups that send no heartbeats between calls.
var quietMutants = []Mutant{
	{
		Name: "quiet-follower-ignores-a-silent-node", Hazard: 190, File: "internal/replica/engine/pace.go",
		Old: "case lost || few && m.role == consensus.Leader:", New: "case (lost || few) && m.role == consensus.Leader:", CaughtBy: quietGroupsHold,
	},
	{
		Name: "quiet-follower-ignores-a-restarted-node", Hazard: 190, File: "internal/replica/engine/pace.go",
		Old: "\t\tcase lost && silence == 0:\n\t\t\tm.core.Wake()\n", New: "\t\tcase lost && silence == 0:\n", CaughtBy: quietGroupsHold,
	},
	{
		// A leader that only says nothing would do no harm: its pre-votes soon tell the followers.
		Name: "quiet-follower-ignores-that-its-leader-stepped-down", Hazard: 190, File: "consensus/quiet.go",
		Old: "(m.Kind != MsgWakeUp || m.From == c.leader):", New: "m.Kind != MsgWakeUp && m.From != c.leader:", CaughtBy: quietGroupsHold,
	},
	{
		Name: "quiet-follower-misses-a-commit", Hazard: 190, File: "consensus/quiet.go",
		Old: "c.state.Commit == c.log.last && c.Configuration().Contains(c.leader)", New: "c.Configuration().Contains(c.leader)", CaughtBy: quietGroupsHold,
	},
	{
		Name: "quiet-leader-stays-without-a-quorum", Hazard: 190, File: "internal/replica/engine/pace.go",
		Old: " || liveness.BreakQuorum(m.loop.down, m.core.Configuration())", New: "", CaughtBy: quietGroupsHold,
	},
	{
		Name: "quiet-leader-fails-and-tells-nobody", Hazard: 190, File: "internal/replica/engine/member.go", Level: ByTest,
		Old: "\t\tm.succession().awaitSuccessor(m, firstWakePause)\n", New: "",
		Why: "a simulated member fails only with its disk, and its node is then restarted", CaughtBy: "./internal/replica/engine -run ^TestHazard190_",
	},
	{
		Name: "leader-that-waits-for-a-learner-hears-no-quorum", Hazard: 190, File: "consensus/quiet.go", Level: ByTest,
		Old: "c.cfg.ElectionTicks/2; !heard || ", New: "c.cfg.ElectionTicks/2; !heard && false || ",
		Why: "it only costs an election", CaughtBy: "./consensus -run ^TestHazard190_ALeaderThatWaits",
	},
	{
		Name: "quiet-leader-leaves-a-follower-behind", Hazard: 190, File: "consensus/quiet.go",
		Old: "\treturn c.idle()\n", New: "\treturn c.idle() || c.committedInTerm() && c.applied == c.log.last && len(c.reads) == 0 && c.transfer.target == 0 && len(c.Configuration().Learners) == 0\n",
		CaughtBy: quietGroupsHold,
	},
	{
		Name: "upkeep-keeps-a-quiet-follower-awake", Hazard: 97, File: "internal/replica/engine/pace.go", Level: ByTest,
		Old: "m.place.Settle(", New: "if m.role != consensus.Leader {\nm.place.Use()\n}\nm.place.Settle(",
		Why: "one seed in a thousand ends with a log that counts as tight", CaughtBy: "./internal/replica/engine -run ^TestHazard97_Upkeep",
	},
}
