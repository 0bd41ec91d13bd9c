package mutants

import "slices"

// inRole returns a bug of holders or subscribers, in a file under internal. It names no test yet.
func inRole(name, file, old, planted string) Mutant {
	return Mutant{
		Name: "subscriber-" + name, Hazard: 431, File: "internal/" + file, Level: ByTest,
		Old: old, New: planted, Why: "the fleets of ordinary seeds have no subscribers",
	}
}

// inFeed returns a bug in a file of package catalog, which that package's tests catch.
func inFeed(name, file, old, planted string) Mutant {
	m := inRole(name, "state/catalog/"+file, old, planted)
	m.CaughtBy = "./internal/state/catalog -run ^TestHazard431_"
	return m
}

// inScript names the simulator test that catches some bugs.
func inScript(test string, bugs ...Mutant) []Mutant {
	for i := range bugs {
		bugs[i].CaughtBy = "./internal/testing/sim -run ^TestHazard431_" + test + "$"
	}
	return bugs
}

// subscriberMutants are bugs in the views of nodes without a copy of the table.
var subscriberMutants = []Mutant{
	inFeed("misses-changes-during-a-load", "view.go", "if c.After == \"\" {", "if true {"),
	inFeed("takes-a-late-update", "view.go", "case u.index < m.seen:", "case false:"),
	inFeed("keeps-an-old-head", "machine.go", "if !changesOnlyTable(c) {", "if false {"),
	inFeed("releases-a-newer-replica", "feed.go", "asked && !g.Releases(stray)", "asked && stray == 0"),
	inFeed("follows-an-older-holder", "feed.go", " || m.index < from.Seen", ""),
	inFeed("takes-an-older-copy", "subscription.go", " || !whole.Reaches(m.Seen())", ""),
	inFeed("acts-on-a-stored-head", "subscription.go", " && !m.OnlyHead() {", " {"),
	inFeed("skips-lost-changes", "feed.go", "if !complete {", "if !complete && false {"),
}

// simulatedSubscriberMutants are bugs that show in a simulated fleet with subscribers and tiny caches.
var simulatedSubscriberMutants = slices.Concat(
	inScript("GroupsServeWithoutAnyHolder",
		inRole("finds-nothing-after-a-restart", "routing/router/find_among_all.go",
			"if !r.Catalog.OnlyHead() {", "if true {"),
		inRole("does-not-ask-itself", "routing/router/find_among_all.go",
			"append(r.Peers.Active(), r.ID)", "r.Peers.Active()"),
		inRole("ignores-its-stored-head", "cluster/feed/disk.go", "err = f.Catalog.OpenStored(f.ID, b)", "return nil"),
		inRole("takes-silence-for-absence", "routing/router/locate.go",
			"r.findAmongAll(ctx, name, err)", "r.findAmongAll(ctx, name, group.ErrNoGroup)"),
		inRole("resumes-from-its-stored-head", "state/catalog/subscription.go",
			"m.index, m.part.stored = u.index, true", "m.index = u.index"),
	),
	inScript("ASearchIgnoresRemovedGroups",
		inRole("finds-the-oldest-group", "routing/router/find_among_all.go",
			"if g.Group > reply.Group {", "if reply.Group == 0 || g.Group < reply.Group {"),
		inRole("asks-a-node-that-was-away", "routing/router/find_among_all.go",
			" && node.State != placement.Suspect", ""),
	),
	inScript("GroupsChangeBehindASubscriber",
		inRole("keeps-released-records", "state/catalog/view.go",
			"m.forgetRecord(id)\n\t\tdelete(p.strays, id)", "delete(p.strays, id)"),
		inRole("misses-new-groups", "state/catalog/ring.go", " || c.after.concerns(node)", ""),
		inRole("misses-moves-away", "state/catalog/ring.go", "c.before.concerns(node) || c.after", "c.after"),
	),
	inScript("AStandbyRecoversTheCatalog",
		inRole("never-starts-over", "cluster/feed/feed.go",
			"catalog.ErrTooOld) && !now {", "catalog.ErrTooOld) && !now && f.Catalog.OnlyHead() {"),
		inRole("is-released-from-lost-groups", "state/catalog/feed.go",
			"case m.mayExist(id):", "case uint64(id) >= m.nextGroup:"),
		inRole("deletes-a-lost-group", "state/catalog/recovered.go", " || m.part.undecided[id]", ""),
	),
	inScript("SubscribersRecoverTheCatalogWithoutACopy",
		inRole("takes-its-head-for-a-table", "state/catalog/recovered.go", "if onlyHead || ", "if "),
		inRole("recovers-without-holding", "state/catalog/recovered.go",
			"next.Member, next.Subscribes = FirstMember, false", "next.Member = FirstMember"),
		inRole("is-not-awaited", "state/catalog/recovered.go",
			"return told || m.origin.id == 0", "return told || m.origin.id == 0 || m.lostTable()"),
		inRole("names-no-strays", "state/catalog/view.go",
			"!exists || !g.Lists(r.Member) {", "exists && !g.Lists(r.Member) {"),
	),
	inScript("LostCopiesAreReplaced",
		inRole("asks-only-known-holders", "cluster/feed/feed.go",
			"f.Router.Holders(), f.Router.Peers.Active()", "f.Router.Holders(), f.Router.Holders()"),
		inRole("replaces-no-holder", "cluster/bootstrap/role.go", "(chosen || used):", "chosen && used:"),
	),
	inScript("ListingsAreCompleteOrFail",
		inRole("lists-its-view", "state/catalog/local.go",
			"m != nil && !m.Partial() {\n\t\treturn m", "m != nil && (!m.Partial() || m.OnlyHead()) {\n\t\treturn m"),
	),
	inScript("ASubscriberHoldsTheTableForEachBackup",
		inRole("keeps-its-former-copy", "cluster/bootstrap/role.go", "step = b.deleteCopy", "return true, nil"),
		inRole("stays-a-holder", "cluster/bootstrap/role.go", "func() { b.role.use(-1) }", "func() {}"),
		inRole("does-not-await-its-copy", "cluster/bootstrap/role.go",
			"!leaving && !b.Catalog.Subscribes() {", "!leaving {"),
		inRole("gets-its-former-member", "state/catalog/command_role.go", "if !s.Subscribes {", "if false {"),
	),
	inScript("AStoredHeadKeepsAnIndexUnique",
		inRole("stores-only-its-first-head", "state/catalog/subscription.go",
			"if tag == stored {", "if stored != \"\" {\ntag = stored"),
	),
)
