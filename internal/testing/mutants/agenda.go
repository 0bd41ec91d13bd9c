package mutants

const unloadedTimersFire = "./internal/testing/sim -run ^TestHazard210_"

// agendaMutants are bugs of members that are unloaded although they have timers, or because memory is short.
var agendaMutants = []Mutant{
	{
		Name: "unloaded-member-forgets-its-timers", Hazard: 210, File: "internal/replica/engine/unload.go",
		Old: "Due: a.NextDue(),", New: "", CaughtBy: unloadedTimersFire,
	},
	{
		Name: "unloaded-follower-leaves-timers-to-a-lost-leader", Hazard: 210, File: "internal/replica/engine/unload.go",
		Old: "case leader != 0 && leader != h.node,", New: "case u.Common.LeaderNode != 0 && leader != h.node,", CaughtBy: unloadedTimersFire,
	},
	{
		Name: "restart-forgets-the-timers-on-disk", Hazard: 210, File: "internal/replica/engine/resting/resume.go",
		Old: "Due: due,", New: "Due: 0 * due,", CaughtBy: unloadedTimersFire,
	},
	{
		Name: "record-lacks-what-is-due", Hazard: 210, File: "internal/replica/engine/durable/member.go", Level: ByTest,
		Old: "r.Due = &mark.Due", New: "",
		Why: "the simulator's states are too small to be unloaded with a part of the log", CaughtBy: "./internal/replica/engine -run ^TestHazard210_AnUnloadedGroupKeeps",
	},
	{
		Name: "release-2-finds-a-member-with-timers-idle", Hazard: 211, File: "internal/replica/engine/applier/due.go", Level: ByTest,
		Old: "a.AllNodesKnow(feature.IdleTimers) &&", New: "(true || a.AllNodesKnow(feature.IdleTimers)) &&",
		Why: "the simulator's older builds have today's engine", CaughtBy: "./internal/replica/engine -run ^TestHazard211_",
	},
	{
		Name: "all-due-groups-are-loaded-at-once", Hazard: 212, File: "internal/replica/engine/residency/agenda.go", Level: ByTest,
		Old: "MaxUnderWay - int(a.underWay.Load())", New: "MaxUnderWay",
		Why: "the simulator has few groups", CaughtBy: "./internal/replica/engine -run ^TestHazard212_",
	},
	{
		Name: "quiet-followers-stay-in-short-memory", Hazard: 213, File: "internal/replica/engine/memory.go", Level: ByTest,
		Old: "&& m.core.SleepAlone()", New: "&& false",
		Why: "it only costs memory", CaughtBy: "./internal/replica/engine -run ^TestHazard213_AQuiet",
	},
	{
		Name: "the-catalog-takes-the-memory-of-members", Hazard: 214, File: "internal/replica/engine/memory.go", Level: ByTest,
		Old: " && !m.spec.Group.IsCatalog()", New: "",
		Why: "it only costs time", CaughtBy: "./internal/replica/engine -run ^TestHazard214_",
	},
	{
		Name: "all-members-of-a-start-campaign-at-once", Hazard: 215, File: "internal/replica/engine/resume.go", Level: ByTest,
		Old: "if i < h.startsAtOnce {", New: "if true {",
		Why: "the simulator has few groups", CaughtBy: "./internal/replica/engine -run ^TestHazard215_ACall",
	},
	{
		Name: "the-turn-of-a-member-never-comes", Hazard: 215, File: "internal/replica/engine/resume.go", Level: ByTest,
		Old: "idle && m.loop.now() < m.turnAt && ", New: "idle && m.turnAt > 1 && ",
		Why: "the simulator has few groups", CaughtBy: "./internal/replica/engine -run ^TestHazard215_Members",
	},
	{
		Name: "a-postponed-member-is-never-due", Hazard: 215, Level: ByTest,
		File: "internal/replica/engine/resting/resume.go",
		Old:  "durable.IdleMark{}, residency.DueSinceStart", New: "durable.IdleMark{}, 0",
		Why: "the simulator calls its groups", CaughtBy: "./fleet/fleettest -run ^TestHazard215_AStart",
	},
	{
		Name: "a-split-vote-costs-a-whole-timeout", Hazard: 216, File: "consensus/election.go", Level: ByTest,
		Old: "\tc.noteRival(m)\n", New: "",
		Why: "it only costs time", CaughtBy: "./consensus -run ^TestHazard216_After",
	},
	{
		Name: "a-follower-that-refused-a-vote-waits-a-whole-timeout", Hazard: 216, File: "consensus/quiet.go", Level: ByTest,
		Old: "max(c.electionElapsed, c.electionTimeout-1)", New: "max(c.electionElapsed, 0)",
		Why: "it only costs time", CaughtBy: "./consensus -run ^TestHazard216_AFollower",
	},
	{
		Name: "leader-ahead-of-the-clocks-is-unloaded", Hazard: 210, File: "internal/replica/engine/unload.go", Level: ByTest,
		Old: "groupTime = m.stamp()", New: "groupTime = a.Time()",
		Why: "one seed in a thousand sets the clocks back so far", CaughtBy: "./internal/replica/engine -run ^TestHazard210_ALeaderAhead",
	},
}
