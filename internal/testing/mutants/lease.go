package mutants

const (
	promisesAreKept = "./consensus -run ^TestHazard295_"
	leasesChange    = "./internal/testing/sim -run ^TestHazard370_"
)

// leaseMutants are bugs of groups that have a lease and may be quiet.
var leaseMutants = []Mutant{
	{
		Name: "silent-node-ends-a-promise", Hazard: 295, File: "consensus/quiet.go", Level: ByTest,
		Old: "\tticks = c.skippable(ticks)\n", New: "",
		Why: "a group's heartbeat also counts for its node, so the two differ only in a race", CaughtBy: promisesAreKept,
	},
	{
		Name: "promise-counts-from-the-first-heartbeat", Hazard: 295, File: "consensus/step.go", Level: ByTest,
		Old: "c.electionElapsed, c.silentSince = 0, 0", New: "c.electionElapsed = 0",
		Why: "a group's heartbeat also counts for its node, so the two differ only in a race", CaughtBy: promisesAreKept,
	},
	{
		Name: "loaded-member-forgets-its-promise", Hazard: 295, File: "consensus/sleep.go", Level: ByTest,
		Old: "c.noVoteTicks = c.cfg.ElectionTicks - c.skippable(c.cfg.ElectionTicks)", New: "c.noVoteTicks = 0",
		Why: "the engine forgets a leader only if its node is silent or has restarted, and then its lease is over", CaughtBy: promisesAreKept,
	},
	{
		Name: "damaged-record-forgets-its-lease", Hazard: 370, File: "internal/replica/engine/lifecycle.go", Level: ByTest,
		Old: "r.Lease = &durable.LongestLease", New: "r.Lease = nil",
		Why: "the record must be damaged, and its node must restart within an election timeout", CaughtBy: "./internal/replica/engine -run ^TestHazard370_AMemberWithADamaged",
	},
	{
		Name: "lost-renewals-block-the-next-lease", Hazard: 296, File: "consensus/lease.go", Level: ByTest,
		Old: "if nanos > 0 && !l.over {", New: "if nanos > 0 && !l.over && l.opened < len(l.rounds) {",
		Why: "it only costs a round", CaughtBy: "./consensus -run ^TestHazard296_",
	},
	{
		Name: "lease-is-quiet-under-older-rules", Hazard: 297, File: "internal/replica/engine/pace.go",
		Old: "feature.QuietGroups.In(rules) && !m.core.UsesLeases()", New: "feature.QuietGroups.In(rules)",
		CaughtBy: "./internal/testing/sim -run ^TestHazard295_",
	},
	{
		Name: "standing-grant-outlives-a-commit", Hazard: 298, File: "internal/replica/engine/reads/lease.go",
		Old: "core.Commit() != s.commit || ", New: "",
		CaughtBy: "./internal/testing/sim -run ^TestHazard295_",
	},
	{
		Name: "standing-grant-outlives-a-transfer", Hazard: 298, File: "internal/replica/engine/reads/lease.go",
		Level: ByTest,
		Old:   " || core.LeaseUntil() < s.LeaseUntil", New: "",
		Why:      "the new leader would have to commit within 100 ms, while the old one hears nothing of it",
		CaughtBy: "./internal/replica/engine -run ^TestHazard298_",
	},
	{
		Name: "watch-begins-off-the-event-loop", Hazard: 298, File: "internal/replica/engine/reads/lease.go", Level: ByTest,
		Old: "kind != ForPeer || ", New: "kind != ForPeer && kind != ForWatch || ",
		Why:      "the simulator runs one goroutine at a time, so it has no data races",
		CaughtBy: "./internal/replica/engine -run ^TestHazard298_",
	},
	{
		Name: "lease-tells-no-follower-of-the-commit", Hazard: 292, File: "internal/replica/engine/reads/lease.go",
		Level: ByTest,
		Old:   " || !s.Told", New: "",
		Why: "it only delays a query", CaughtBy: "./internal/replica/engine -run ^TestHazard292_",
	},
	{
		Name: "declined-promise-gives-a-lease", Hazard: 370, File: "consensus/replication.go",
		Old: "if m.HintIndex != declined {", New: "if m.HintIndex <= declined {",
		CaughtBy: leasesChange,
	},
	{
		Name: "restart-forgets-a-new-lease", Hazard: 370, File: "internal/replica/engine/durable/member.go",
		Old: ", Lease: atomics.Load(&m.lease)}", New: "}",
		CaughtBy: leasesChange,
	},
	{
		Name: "promise-ends-with-its-setting", Hazard: 370, File: "consensus/lease_change.go", Level: ByTest,
		Old: "if now < c.windDown.until {", New: "if now < 0 {",
		Why: "the leader usually applies the change first, and gives up its lease", CaughtBy: "./consensus -run ^TestHazard370_",
	},
}
