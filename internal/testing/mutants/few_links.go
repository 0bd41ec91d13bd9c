package mutants

const (
	strangersStory = "./internal/testing/sim -run ^TestHazard430_StrangersWatchABrokenLinkUntilItWorks$"
	smallFleets    = "in the fleets of ordinary seeds, all nodes exchange heartbeats"
	simulatedWire  = "the simulator replaces the transport"
)

// fewLinksMutants are bugs in what saves heartbeats, pings and connections.
var fewLinksMutants = []Mutant{
	{
		Name: "quiet-nobody-is-watched", Hazard: 430, File: "internal/replica/engine/partners.go", Level: ByTest,
		Old: "if slices.Contains(doubtful, node) {", New: "if slices.Contains(doubtful, node) && false {",
		Why: smallFleets, CaughtBy: strangersStory,
	},
	{
		Name: "quiet-guests-keep-each-other", Hazard: 430, File: "internal/replica/engine/liveness.go", Level: ByTest,
		Old: "heartbeat.Asks = !slices.Contains(round.Answered, n)", New: "heartbeat.Asks = true",
		Why: smallFleets, CaughtBy: strangersStory,
	},
	{
		Name: "quiet-voters-send-their-own-clocks", Hazard: 430, File: "internal/replica/engine/liveness/mesh.go",
		Level: ByTest, Old: "return c.Confirmed(now)", New: "return wall",
		Why: smallFleets, CaughtBy: "./internal/testing/sim -run ^TestHazard430_WrongClocksAreOutvotedWithFewLinks$",
	},
	{
		Name: "quiet-rest-hides-a-dead-node", Hazard: 430, File: "internal/transport/wire/idle.go", Level: ByTest,
		Old: "a.idleTicks >= restAfter && silent <= interval:", New: "a.idleTicks >= restAfter:",
		Why: simulatedWire, CaughtBy: "./internal/transport/wire -run ^TestARestDoesNotHideADeadNode$",
	},
	{
		Name: "quiet-waiting-call-is-idle", Hazard: 430, File: "internal/transport/wire/idle.go", Level: ByTest,
		Old: "if l.calls.active > 0 || o.hasWork() {", New: "if o.hasWork() {",
		Why: simulatedWire, CaughtBy: "./internal/transport/wire -run ^TestNoCallFailsBecauseItsConnectionWasIdle$",
	},
}
