package mutants

const leaveFile = "internal/node/drain/leave.go"

// platformMutants are bugs that show when the machines of a fleet are replaced.
var platformMutants = []Mutant{
	onPlatform("left-node-stays-listed", leaveFile,
		"&catalog.ForgetNode{ID: l.ID,", "&catalog.ForgetNode{ID: ^l.ID,", "pause"),
	onPlatform("leave-gives-up-early", leaveFile,
		"warned = now\n", "return missing\n", "reclaim"),
	onPlatform("timeout-counts-as-a-leave", "fleet/drain.go",
		"case err == nil:", "case err == nil || ctx.Err() != nil:\nerr = nil", "short_grace"),
	onPlatform("leave-is-an-ordinary-stop", "fleet/drain.go",
		"if !n.cfg.LeaveOnShutdown {", "if true {", "reclaim"),
	onPlatform("pause-stops-a-leave", "internal/cluster/planner/moves.go",
		"d.pause != nil && departure != catalog.Leaving", "d.pause != nil", "pause"),
	onPlatform("move-waits-for-a-lost-receiver", "internal/cluster/planner/stuck.go",
		" || d.redirect(g)", "", "crash"),
	onPlatform("stop-does-not-wait-for-moves", "internal/node/drain/drain.go",
		"now.Sub(moved) >= stopStall && !p.Votes:", "now.Sub(moved) >= 0:", "ordinary_stop"),
	onPlatform("join-only-founds-a-fleet", "fleet/open.go",
		"JoinOnly: n.cfg.JoinOnly", "JoinOnly: false", "stale_DNS"),
	onPlatform("founders-do-not-wait-for-dns", "internal/cluster/bootstrap/create.go",
		"listen += listenForDNS", "listen += 0", "defaults"),
	{
		Name: "platform-route-outlives-its-node", Hazard: 390, File: "internal/routing/router/departed.go", Level: ByPlatform,
		Old: "return !listed || node.State", New: "return listed && node.State",
		CaughtBy: "./internal/testing/sim -run ^TestHazard390_NoCommandIsSent",
	},
}

// onPlatform returns a bug that the simulated platform finds, with its seeds and in one scenario of its test.
func onPlatform(name, file, old, changed, scenario string) Mutant {
	return Mutant{
		Name: "platform-" + name, Hazard: 390, File: file, Old: old, New: changed, Level: ByPlatform,
		CaughtBy: "./internal/testing/sim -run ^TestHazard390_APlatformReplacesMachines$/^" + scenario + "$",
	}
}
