package mutants

const sameBuild = "all nodes of a simulated group run the same build"

// buildMutants are bugs that show while nodes run different builds of a program.
var buildMutants = []Mutant{
	{
		Name: "behavior-switches-with-the-leader-alone", Hazard: 170, File: "internal/replica/engine/builds/group.go", Level: ByTest,
		Old: "common = min(common, p.Behavior(g.Spec.Type))", New: "common = max(common, p.Behavior(g.Spec.Type))",
		Why: sameBuild, CaughtBy: "./internal/replica/engine -run ^TestHazard170_ANode",
	},
	{
		Name: "build-of-an-earlier-start-counts", Hazard: 170, File: "internal/replica/engine/builds/group.go", Level: ByTest,
		Old: "!isNew && !g.Peers.Runs(node, p.Boot) {", New: "!isNew && !g.Peers.Runs(node, p.Boot) && false {",
		Why: sameBuild, CaughtBy: "./internal/replica/engine -run ^TestHazard170_ANode",
	},
	{
		Name: "member-moves-to-an-older-behavior", Hazard: 170, File: "internal/replica/engine/transfer.go", Level: ByTest,
		Old: "m.builds().CheckLearners(m.applier.Kind(), c.AddLearners)", New: "m.builds().CheckLearners(m.applier.Kind(), nil)",
		Why: sameBuild, CaughtBy: "./internal/replica/engine -run ^TestHazard170_NoMember",
	},
	{
		Name: "snapshot-forgets-the-behavior", Hazard: 170, File: "internal/state/rsm/snapshot_head.go", Level: ByTest,
		Old: "|| section.present(s):", New: "|| section.present(s) && section.tag != snaphead.SectionBehavior:",
		Why: sameBuild, CaughtBy: "./internal/state/rsm -run ^TestHazard170_",
	},
	{
		Name: "older-build-runs-a-newer-behavior", Hazard: 170, File: "internal/state/rsm/build.go", Level: ByTest,
		Old: "s.Behavior > known {", New: "s.Behavior > known+1 {",
		Why: sameBuild, CaughtBy: "./internal/state/rsm -run ^TestHazard170_",
	},
	{
		Name: "added-field-gets-the-constructors-value", Hazard: 171, File: "internal/state/rsm/build.go", Level: ByTest,
		Old: "if len(fields) == 0 || !s.Pristine()", New: "if len(fields) >= 0 || !s.Pristine()",
		Why: sameBuild, CaughtBy: "./internal/state/rsm -run ^TestHazard171_",
	},
	{
		Name: "close-leaves-the-log-of-unloaded-members", Hazard: 172, File: "internal/replica/engine/applier/restore.go", Level: ByTest,
		Old: "onlyMachines && a.state.IsObject()", New: "onlyMachines && !a.state.IsObject()",
		Why: sameBuild, CaughtBy: "./internal/replica/engine -run ^TestHazard172_AnUnloaded",
	},
	{
		Name: "members-builds-refuse-nothing", Hazard: 173, File: "internal/replica/engine/builds/group.go", Level: ByTest,
		Old: "t != nil && !t.HasCommand(operation) {", New: "t != nil && !t.HasCommand(operation) && t.Opaque {",
		Why: sameBuild, CaughtBy: "./internal/replica/engine -run ^TestHazard173_",
	},
	{
		Name: "unused-object-reports-dropped-fields", Hazard: 169, File: "internal/replica/engine/applier/report.go", Level: ByFleets,
		Old: "|| constructed {", New: "|| constructed && false {",
		CaughtBy: "./internal/testing/sim -run ^TestHazard169_Unused -fleetseeds=100",
	},
}
