package mutants

// inFeed returns a bug in a file of package catalog, which that package's tests catch.
func inFeed(name, file, old, planted string) Mutant {
	return Mutant{
		Name: "subscriber-" + name, Hazard: 431, File: "internal/state/catalog/" + file, Level: ByTest,
		Old: old, New: planted, Why: "the fleets of ordinary seeds have no subscribers",
		CaughtBy: "./internal/state/catalog -run ^TestHazard431_",
	}
}

// subscriberMutants are bugs in the views of nodes without a copy of the table.
var subscriberMutants = []Mutant{
	inFeed("misses-moves-away", "ring.go", "c.before.concerns(node) || c.after", "c.after"),
	inFeed("misses-changes-during-a-load", "view.go", "if c.After == \"\" {", "if true {"),
	inFeed("takes-a-late-update", "view.go", "case u.index < m.seen:", "case false:"),
	inFeed("keeps-an-old-head", "machine.go", "if !changesOnlyTable(c) {", "if false {"),
	inFeed("releases-a-newer-replica", "feed.go", "asked && !g.Releases(stray)", "asked && stray == 0"),
	inFeed("follows-an-older-holder", "feed.go", " || m.index < from.Seen", ""),
	inFeed("takes-an-older-copy", "subscription.go", " || !whole.Reaches(m.Seen())", ""),
	inFeed("acts-on-a-stored-head", "subscription.go", " && !m.onlyHead() {", " {"),
	inFeed("skips-lost-changes", "feed.go", "if !complete {", "if !complete && false {"),
	inFeed("gets-its-former-member", "command_role.go", "if !s.Subscribes {", "if false {"),
	inFeed("deletes-a-lost-group", "recovered.go", " || m.part.undecided[id]", ""),
	inFeed("takes-its-head-for-a-table", "recovered.go", "if onlyHead || ", "if "),
}
