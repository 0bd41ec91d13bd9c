package mutants

// sessionMutants are bugs of implicit sessions.
var sessionMutants = []Mutant{
	{
		Name: "ended-session-opens-again", Hazard: 220, File: "internal/state/rsm/session/sessions.go",
		Old: "t.horizon = max(t.horizon, t.horizonOf(s))", New: "_ = t.horizon",
		CaughtBy: simulated,
	},
	{
		Name: "opened-session-forgets-the-horizon", Hazard: 220, File: "internal/state/rsm/session/sessions.go", Level: ByTest,
		Old: "s.floor = max(t.horizon, leastImplicit)", New: "s.floor = leastImplicit",
		Why:      "a client must repeat a command after its session has ended and opened again, in a slot that it has not used since",
		CaughtBy: "./internal/state/rsm -run ^TestHazard220_",
	},
	{
		Name: "object-misses-the-end-of-a-session", Hazard: 220, File: "internal/state/rsm/session/sessions.go", Level: ByTest,
		Old: "max(horizon, t.horizonOf(idle)), count-1", New: "horizon+0, count-1",
		Why:      "the repeated command must be in the very entry at which its session ends",
		CaughtBy: "./internal/state/rsm -run ^TestHazard220_",
	},
	{
		Name: "snapshot-forgets-the-horizon", Hazard: 220, File: "internal/state/rsm/snapshot_head.go", Level: ByTest,
		Old: "|| section.present(s):", New: "|| section.present(s) && section.tag != snaphead.SectionHorizon:",
		Why:      "a member must restore a snapshot between the end of a session and a repeated command",
		CaughtBy: "./internal/state/rsm -run ^TestHazard220_",
	},
	{
		Name: "next-group-applies-the-command-again", Hazard: 221, File: "internal/state/rsm/session/sessions.go", Level: ByTest,
		Old: "id%(1<<tagBits) != uint64(t.tag)", New: "id == 0",
		Why:      "the application must repeat a command that was applied, after its name has got another group",
		CaughtBy: "./internal/state/rsm -run ^TestHazard221_",
	},
	{
		Name: "process-gets-the-answer-of-another", Hazard: 222, File: "internal/state/rsm/session/owner.go", Level: ByTest,
		Old: "return s != nil && s.owner != 0 &&", New: "return false && s.owner != 0 &&",
		Why:      "two processes must draw the same token",
		CaughtBy: "./internal/state/rsm -run ^TestHazard222_",
	},
	{
		Name: "count-follows-the-clock-back", Hazard: 222, File: "internal/routing/router/sessions.go", Level: ByTest,
		Old: "max(shard.count+1, clock)", New: "clock",
		Why:      "two commands for a group must begin within 4 µs, or the clock must go back to the time of the last one",
		CaughtBy: "./internal/routing/router -run ^TestHazard222_",
	},
}
