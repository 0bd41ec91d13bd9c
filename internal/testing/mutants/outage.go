package mutants

const (
	deadLinkStory = "./internal/testing/sim -run ^TestHazard365_ALinkBetweenZonesIsDead$"
	flappingStory = "./internal/testing/sim -run ^TestHazard365_ALinkFlaps$ -fleetseeds=4"
	noOutages     = "the connections of ordinary seeds do not hang, and their calls have no time limit"
)

// outageMutants are bugs that show while one link between regions is dead.
var outageMutants = []Mutant{
	{
		Name: "calls-try-a-broken-link-first", Hazard: 365, File: "internal/routing/detour/detour.go", Level: ByTest,
		Old: "Relay(to); relay != 0 {", New: "Relay(to); relay != 0 && false {",
		Why: noOutages, CaughtBy: flappingStory,
	},
	{
		Name: "leaders-stay-at-a-broken-link", Hazard: 365, File: "internal/replica/engine/broken_links.go", Level: ByTest,
		Old: "if h.health.ReachesAll(h.node, config) {", New: "if h.health.ReachesAll(h.node, config) || true {",
		Why: noOutages, CaughtBy: deadLinkStory,
	},
	{
		Name: "a-repaired-link-stays-avoided", Hazard: 365, File: "internal/replica/engine/links/timing.go", Level: ByTest,
		Old: "d.avoided = d.since < d.healTime", New: "d.avoided = true",
		Why: noOutages, CaughtBy: deadLinkStory,
	},
	{
		Name: "leaders-flap-with-a-link", Hazard: 365, File: "internal/replica/engine/links/timing.go", Level: ByTest,
		Old: "d.avoided = d.since < d.healTime", New: "d.avoided = false",
		Why: noOutages, CaughtBy: flappingStory,
	},
	{
		Name: "gossip-decides-who-is-behind-a-broken-link", Hazard: 365, File: "internal/routing/peers/vouched.go", Level: ByTest,
		Old: "return !m.Left && (", New: "return false && (",
		Why: noOutages, CaughtBy: deadLinkStory,
	},
}
