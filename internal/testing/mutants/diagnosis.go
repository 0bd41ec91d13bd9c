package mutants

// diagnosisMutants are bugs in what doctor says about the network and about certificates.
var diagnosisMutants = []Mutant{
	{
		Name: "repaired-link-is-still-reported", Hazard: 375, File: "internal/admin/diagnostics/links.go", Level: ByTest,
		Old: "if !l.IsBad() || !in.Peers.Hears(l.Node) {", New: "if !l.IsBad() && !l.Avoided || !in.Peers.Hears(l.Node) {",
		Also:     []Change{{"case mute && l.Avoided && l.Relay != 0:", "case l.Avoided && l.Relay != 0:"}},
		Why:      "it changes only what an operator reads",
		CaughtBy: "./internal/testing/integration/nodes -run ^TestHazard375_EveryNode",
	},
	{
		Name: "certificates-are-not-compared", Hazard: 375, File: "internal/transport/credentials/public.go", Level: ByTest,
		Old: "case bytes.Equal(p.Authorities, other.Authorities):", New: "case bytes.Contains(other.Authorities, p.Authorities):",
		Why:      "simulated nodes have no certificates",
		CaughtBy: "./internal/testing/integration/nodes -run ^TestHazard375_AMissedStep",
	},
}
