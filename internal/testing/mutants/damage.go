package mutants

// harmedFleets are seeds of fleets in which parts of disks are set back or damaged.
const harmedFleets = "./internal/testing/sim -run ^TestHazard139_ -fleetseeds=300"

// damageMutants are bugs of nodes whose data is damaged or went back in time.
var damageMutants = []Mutant{
	{
		Name: "old-database-is-not-noticed", Hazard: 139, File: "internal/storage/rollback/rollback.go", Level: ByFleets,
		Old: "case vouched.State.Term > stamp.Count:", New: "case false:",
		CaughtBy: harmedFleets,
	},
	{
		Name: "old-log-is-not-noticed", Hazard: 139, File: "internal/storage/rollback/rollback.go", Level: ByFleets,
		Old: "case log.Synced() < stamp.Synced, ", New: "case ",
		CaughtBy: harmedFleets,
	},
	{
		Name: "member-without-a-record-begins-anew", Hazard: 139, File: "internal/replica/engine/lifecycle.go", Level: ByFleets,
		Old: "if trust == damage.TrustNone && !spec.Group.IsCatalog() {", New: "if false {",
		CaughtBy: harmedFleets,
	},
	{
		Name: "members-go-on-with-an-old-log", Hazard: 139, File: "internal/replica/engine/damage/trust.go", Level: ByFleets,
		Old: "logged && !all {", New: "logged {",
		CaughtBy: harmedFleets,
	},
	{
		Name: "log-keeps-only-the-last-start", Hazard: 139, File: "internal/storage/rollback/rollback.go", Level: ByTest,
		Old: "ID: 2 + number%KeptStarts", New: "ID: 2",
		Why:      "about one in forty simulated fleets with set-backs has a start that is short enough",
		CaughtBy: "./internal/storage/rollback -run ^TestHazard139_",
	},
	{
		Name: "move-waits-for-a-damaged-member", Hazard: 139, File: "internal/cluster/planner/damaged.go", Level: ByTest,
		Old: "if !moving && !d.takeRoom(g, placement.Damaged) {", New: "if moving || !d.takeRoom(g, placement.Damaged) {",
		Why:      "about one in forty simulated fleets with damage has it in the target of a move",
		CaughtBy: "./internal/cluster/planner -run ^TestHazard139_",
	},
	{
		Name: "target-names-a-dropped-node", Hazard: 139, File: "internal/cluster/planner/damaged.go", Level: ByTest,
		Old: "return id == node || d.unknown(id)", New: "return id == node",
		Why:      "one member must be damaged while the node of another is dropped, and no node may be free",
		CaughtBy: "./internal/cluster/planner -run ^TestHazard139_",
	},
	{
		Name: "follower-goes-on-without-what-it-acknowledged", Hazard: 139, File: "internal/replica/engine/loop.go", Level: ByTest,
		Old: "} else if durable.LacksAcknowledged(m.core, msg) {", New: "} else if false && durable.LacksAcknowledged(m.core, msg) {",
		Why:      "the simulator sets back only what the node itself notices when it starts",
		CaughtBy: "./internal/replica/engine -run ^TestHazard139_",
	},
	{
		Name: "embedded-methods-hide-fields", Hazard: 141, File: "internal/data/codec/encode.go", Level: ByTest,
		Old: "if len(l.exported) > 0 && !e.narrow {", New: "if false {",
		Why:      "the states of the simulator embed nothing",
		CaughtBy: "./internal/data/codec -run ^TestHazard141_",
	},
	{
		Name: "snapshot-that-makes-no-sense-is-no-damage", Hazard: 140, File: "internal/replica/engine/applier/restore.go", Level: ByTest,
		Old: "} else if err != nil {\n\t\t\terr = durable.ExplainByDamage(err, body)", New: "} else if false {\n\t\t\terr = durable.ExplainByDamage(err, body)",
		Why:      "a damaged snapshot of the simulator has the right bytes, and only fails its checksum",
		CaughtBy: "./internal/replica/engine -run ^TestHazard140_",
	},
	{
		Name: "leader-keeps-its-damaged-snapshot", Hazard: 140, File: "internal/replica/engine/snapshot_transfer.go", Level: ByTest,
		Old: "from.ReplaceSnapshot)", New: "func() {})",
		Why:      "a scrub finds the damage when the simulator's faults end",
		CaughtBy: "./internal/replica/engine -run ^TestHazard140_",
	},
}
