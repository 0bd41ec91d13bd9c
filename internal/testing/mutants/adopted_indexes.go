package mutants

// afterAdoption returns a bug in a file under internal, which a script of the simulator catches.
func afterAdoption(name, script, file, old, planted string) Mutant {
	return Mutant{
		Name: name, Hazard: 360, File: "internal/" + file, Level: ByTest, Old: old, New: planted,
		Why:      "a node must return long after a recovery of the catalog, with objects that have unique keys",
		CaughtBy: "./internal/testing/sim -run ^TestHazard360_" + script + "$",
	}
}

// adoptedIndexMutants overlook groups that a recovered catalog adopts late.
var adoptedIndexMutants = []Mutant{
	{
		Name: "keeper-overlooks-an-adoption", Hazard: 360, File: "internal/cluster/indexes/layouts.go", Level: ByTest,
		Old: "|| c.Outdated(x, t.layout)", New: "|| false && c.Outdated(x, t.layout)",
		Why:      "no simulated fleet with global indexes stays at cluster version 7",
		CaughtBy: "./fleet -run ^TestHazard360_AKeeperRetires",
	},
	{
		Name: "key-is-claimed-in-a-former-catalog", Hazard: 360, File: "internal/state/catalog/indexes.go", Level: ByTest,
		Old: "if v == nil || v.catalog != followed {", New: "if v == nil {",
		Why:      "a write must reach a returning node between its handshake and its first view of the new catalog",
		CaughtBy: "./internal/state/catalog -run ^TestHazard360_TheIndexesOfAReplacedCatalog",
	},
	afterAdoption("index-lacks-adopted-rows", "AnIndexGetsTheRowsOfLateObjects",
		"state/catalog/command_recover_catalog.go", "m.outdateIndexes(g.Type, at)", "m.outdateIndexes(\"\", at)"),
	afterAdoption("adoption-leaves-the-index-to-its-keeper", "NoKeyIsFreeUntilAnAdoptedObjectIsIndexed",
		"state/catalog/indexes.go", "if feature.AdoptedRows.In(", "if false && feature.AdoptedRows.In("),
	afterAdoption("renamed-object-is-indexed-under-its-old-name", "ARenamedObjectKeepsItsKeys",
		"cluster/indexes/send.go", "entries[i].Place.Object = object", "_ = entries[i].Place.Object"),
	afterAdoption("renamed-object-claims-under-its-old-name", "ARenamedObjectKeepsItsKeys",
		"cluster/indexes/claim.go", "Object: r.claimant(r.of)}", "Object: r.of.Object}"),
	afterAdoption("incomplete-catalog-reports-absence", "NothingIsConcludedWithoutAllGroups",
		"routing/router/complete.go", "incomplete != nil && i < len(names)", "false && incomplete != nil && i < len(names)"),
	afterAdoption("incomplete-catalog-lists-groups", "NothingIsConcludedWithoutAllGroups",
		"routing/router/complete.go", "\t\treturn nil, err\n\t}\n\treturn r.checkComplete(c)",
		"\t\treturn nil, err\n\t}\n\treturn &Complete{c}, nil"),
}
