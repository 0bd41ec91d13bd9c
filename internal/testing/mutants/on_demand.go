package mutants

// onDemandMutants are bugs of groups that are created on first use and end themselves.
var onDemandMutants = []Mutant{
	{
		Name: "two-groups-of-one-name", Hazard: 36, File: "internal/state/catalog/command_unused.go", Level: ByFleets,
		Old: "case exists || b.Type == \"\":", New: "case exists && false || b.Type == \"\":",
		CaughtBy: fleetSeeds,
	},
	{
		Name: "two-nodes-have-the-first-session", Hazard: 91, File: "internal/state/catalog/command_unused.go", Level: ByTest,
		Old: "\treturn begun.fields, nil", New: "\tbegun = nil\n\tfor _, one := range b.Groups {\n\t\tif g, ok := m.groupNamed(one.Name); ok {\n\t\t\tbegun = append(begun, g.ID)\n\t\t}\n\t}\n\treturn begun.fields, nil",
		Why:      "only nodes of release 2 use the first session",
		CaughtBy: "./internal/state/catalog -run ^TestHazard91_",
	},
	{
		Name: "query-trusts-an-old-catalog", Hazard: 36, File: "internal/routing/router/locate.go", Level: ByFleets,
		Old: "\tg, err := r.GroupNow(ctx, name)\n", New: "\tg, err := (*catalog.Group)(nil), error(group.ErrNoGroup)\n",
		CaughtBy: fleetSeeds,
	},
	{
		Name: "unused-group-begins-twice", Hazard: 69, File: "internal/state/catalog/command_unused.go", Level: ByFleets,
		Old: "\t\tm.dropUnused(one.Name)\n", New: "",
		CaughtBy: fleetSeeds,
	},
	{
		Name: "query-trusts-that-a-group-is-unused", Hazard: 69, File: "internal/routing/router/locate.go", Level: ByTest,
		Old: "if g, ok := c.Group(name); ok {\n\t\t\treturn g, nil", New: "if g, ok := c.Find(name); ok {\n\t\t\treturn g, nil",
		Why:      "the copy of the catalog must be old on a node that asks right after the first command",
		CaughtBy: "./fleet -run ^TestHazard69_AQuery",
	},
	{
		Name: "recovered-catalog-begins-groups-at-once", Hazard: 69, File: "internal/cluster/control/deps.go", Level: ByTest,
		Old: "if c.ID() == ident.Catalog {", New: "if true || c.ID() == ident.Catalog {",
		Why:      "the group must have begun in the last moments before the catalog was lost",
		CaughtBy: "./fleet -run ^TestHazard111_",
	},
	{
		Name: "full-catalog-adopts-nothing", Hazard: 113, File: "internal/state/catalog/command_recover_catalog.go", Level: ByTest,
		Old: "\tm.dropUnused(a.Name) // this", New: "\tif n := m.total(); n >= MaxGroups {\n\t\treturn nil, refuse(ErrLimit, \"the fleet has %d groups\", n)\n\t}\n\tm.dropUnused(a.Name) // this",
		Why:      "simulated fleets are small",
		CaughtBy: "./internal/state/catalog -run ^TestHazard113_",
	},
	{
		Name: "node-that-cannot-start-a-member-tells-nothing", Hazard: 111, File: "internal/cluster/reconcile/adopt.go", Level: ByTest,
		Old: "do.all && !c.Told(r.ID) {", New: "do.all && len(do.start) == 0 && !c.Told(r.ID) {",
		Why:      "the start of a member must fail again and again after the catalog was recovered",
		CaughtBy: "./fleet -run ^TestHazard111_AMember",
	},
	{
		Name: "recovered-catalog-waits-for-a-node-that-was-given-up", Hazard: 111, File: "internal/state/catalog/command_node.go", Level: ByTest,
		Old: "\tif f.Force {\n", New: "\tif false {\n",
		Why:      "in the simulator, no operator gives up a node that is alive",
		CaughtBy: "./fleet -run ^TestHazard111_",
	},
	{
		Name: "recovered-catalog-forgets-what-a-group-has", Hazard: 69, Level: ByTest,
		File: "internal/routing/router/complete.go",
		Old:  "if len(missing) > 0 {", New: "if len(missing) > 0 && false {",
		Why:      "the group must have begun in the last moments before the catalog was lost",
		CaughtBy: "./internal/routing/router -run ^TestHazard69_",
	},
	{
		Name: "recovered-meanwhile", Hazard: 69, File: "internal/routing/router/complete.go", Level: ByTest,
		Old: "if c.ID() != r.Catalog.Group() {", New: "if false && c.ID() != r.Catalog.Group() {",
		Why:      "the catalog must be recovered during a call, from a copy that lacks the first use of its group",
		CaughtBy: "./fleet -run ^TestHazard69_NobodyTrusts",
	},
	{
		Name: "group-without-a-state-is-not-adopted", Hazard: 107, File: "internal/cluster/reconcile/adopt.go", Level: ByTest,
		Old: "if info.Failed != nil || spec.Loaded &&", New: "if info.Failed != nil || false && spec.Loaded &&",
		Why:      "the catalog must be lost while a group waits for its first state, just after the group was added",
		CaughtBy: "./fleet -run ^TestHazard107_",
	},
	{
		Name: "unreadable-member-is-not-adopted", Hazard: 107, File: "internal/cluster/reconcile/adopt.go", Level: ByTest,
		Old: "if err != nil && info.Unloaded {", New: "if false && err != nil && info.Unloaded {",
		Why:      "the simulator damages no member that is unloaded while the catalog is recovered",
		CaughtBy: "./internal/cluster/reconcile -run ^TestHazard107_",
	},
	{
		Name: "torn-state-is-a-success", Hazard: 62, File: "internal/cluster/control/group_load.go", Level: ByTest,
		Old: "if complete && errors.Is(dropped", New: "if (complete || true) && errors.Is(dropped",
		Why:      "the catalog must be recovered while a state arrives that ends too early",
		CaughtBy: "./fleet -run ^TestHazard62_AStateThatDidNotArrive",
	},
	{
		Name: "recovered-catalog-begins-a-group-again", Hazard: 69, File: "internal/state/catalog/command_recover_catalog.go", Level: ByTest,
		Old: "\tm.dropUnused(a.Name) // this", New: "\t// this",
		Why:      "the group must have begun in the last moments before the catalog was lost",
		CaughtBy: "./internal/state/catalog -run ^TestHazard69_",
	},
	{
		Name: "ended-group-applies-commands", Hazard: 36, File: "internal/state/rsm/apply.go", Level: ByFleets,
		Old: "switch action := s.roughPhase()", New: "facts := s.roughFacts()\nfacts.Sealed, facts.Ended = facts.Sealed && !facts.Ended, false\nswitch action := facts.Phase()",
		CaughtBy: fleetSeeds,
	},
	{
		Name: "unused-group-ends-after-a-command", Hazard: 36, File: "internal/state/rsm/apply.go", Level: ByTest,
		Old: "c.index == number+1", New: "c.index > number",
		Why:      "a command must come at the moment when the group ends",
		CaughtBy: "./internal/replica/engine -run ^TestTheEndOfAnUnusedGroupComesTooLate$",
	},
	{
		Name: "ended-group-forgets-its-answers", Hazard: 41, File: "internal/cluster/reconcile/difference.go", Level: ByTest,
		Old: "c.Ended(id); !exists && ended {", New: "c.Ended(id); !exists && ended && false {",
		Why:      "in the simulator, a visitor whose command is not answered comes as another one",
		CaughtBy: "./fleet -run ^TestACommandOfAnEndedGroupIsNotAppliedInTheNext$",
	},
	{
		Name: "watch-ends-with-its-group", Hazard: 56, File: "internal/routing/router/watch.go", Level: ByFleets,
		Old: "\tif w.options.OnDemand != nil {\n\t\treturn nil\n\t}\n", New: "",
		CaughtBy: fleetSeeds,
	},
	{
		Name: "watcher-misses-the-next-group", Hazard: 56, File: "internal/routing/router/next_group.go", Level: ByFleets,
		Old: "groups[i] > a.last {", New: "groups[i] > a.last && a.last == 0 {",
		CaughtBy: fleetSeeds,
	},
	{
		Name: "watcher-waits-for-a-group-that-exists", Hazard: 56, File: "internal/routing/router/next_group.go", Level: ByTest,
		Old: "[0] > last {", New: "[0] > last && false {",
		Why:      "the group must come between two steps of its watcher, and none after it",
		CaughtBy: "./internal/routing/router -run ^TestHazard56_",
	},
	{
		Name: "unused-object-ends-before-its-consumers", Hazard: 234, File: "internal/state/rsm/upkeep/stage.go", Level: ByTest,
		Old: "return tables.Unconsumed(", New: "return false && tables.Unconsumed(",
		Why:      "a build that lacks the stream must write a row, and then lead for the whole time without use",
		CaughtBy: "./group -run ^TestAnUnusedObjectWaitsForTheConsumersOfAnotherBuild",
	},
}
