package operator

import (
	"slices"
	"strings"
	"time"
)

// A backup is a file whose data is known.
type backup struct {
	path    string
	data    world
	version int   // of the application that data is for
	groups  int   // as backup create has printed
	fleet   *node // the first node of the fleet that made it

	before world // the data when it began
	others calls // that raced with it
	cut    cut
}

// backUp makes a full or an incremental backup. If callers race with it, an export tells which of their calls it has.
func (r *run) backUp() bool {
	b := &backup{path: r.newPath(".backup"), data: r.now.clone(), before: r.now.clone(), version: r.version, fleet: r.nodes[0]}
	args := []string{"backup", "create", b.path}
	if n := len(r.backups); n > 0 && r.backups[n-1].fleet == b.fleet && r.chance(50) {
		args = append(args, "--since", r.backups[n-1].path)
		r.tally["incremental backup"]++
	}
	create := func() { b.groups = r.expect(r.ctl(args...), 0, `has (\d+) groups?`)[0] }
	if r.version > 1 || r.chance(40) { // an export could refuse the rows from before a migration
		create()
	} else {
		b.others = r.racing(1, nil, create)
		path := r.newPath("-export")
		b.data = r.worldOf(r.checkedExport(r.ctl("export", path, "--format", "jsonl", "--backup", b.path), "jsonl", path))
		b.cut = r.findMoment("the backup", b.data, selection{}, b.others)
		r.atomic("a backup", b.cut, b.others)
		r.edited(r.now.after(b.others))
	}
	r.printed("groups that can be restored", r.expect(r.ctl("backup", "verify", b.path), 0, `(\d+) groups? can be restored`)[0], b.groups)
	r.backups = append(r.backups, b)
	return true
}

// restore takes one object, a tenant or the whole fleet back to a backup, in the ways that the manual describes.
func (r *run) restore() bool {
	if len(r.backups) == 0 {
		return false
	}
	b, s := recent(r, r.backups), selection{}
	switch names := keysOf(b.data.only(s)); r.rand.IntN(3) {
	case 0:
		if len(names) == 0 {
			return false
		}
		s.name = oneOf(r, names...)
	case 1:
		s.prefix = oneOf(r, tenants...)
	}
	r.restoreFrom(b, s)
	return true
}

func (r *run) restoreFrom(b *backup, s selection) {
	data, args := b.data.migrated(b.version, r.version), []string{"backup", "restore", b.path}
	if s.name != "" {
		args = append(args, "--group", s.name)
	} else if s.prefix != "" {
		args = append(args, "--prefix", s.prefix, "--drop-lingering")
	}
	if s == (selection{}) {
		r.tell("all nodes are lost, and empty ones replace them")
		r.stopFleet()
		clear(r.nodes)
		r.startFleet(r.indexed() && len(r.nodes) == 1)
	} else {
		if r.indexed() {
			r.rehearseRestore(args, r.now.replaced(s, data))
		}
		r.remove(s)
	}
	if r.hasDuplicate(r.now.replaced(s, data)) {
		r.refusedForKey("restore", r.ctl(args...), "nothing was restored")
		args = append(args, "--allow-duplicates")
	}
	restored := r.expect(r.ctl(args...), 0, `(\d+) groups? restored\n`)[0]
	if s == (selection{}) {
		r.printed("restored groups", restored, b.groups)
	} else if least := len(data.only(s)); restored < least { // empty and ended objects count too
		r.printed("restored groups", restored, least)
	}
	if b.others != nil {
		data = r.settled(b, s)
	}
	r.now = r.now.replaced(s, data)
	r.forget(s)
	if r.indexed() {
		r.listsRestored(data.only(s))
		r.deleteDuplicates(s)
	}
}

// settled returns the restored data of a backup that callers have raced with. An undecided transaction may still commit in it.
func (r *run) settled(b *backup, s selection) world {
	time.Sleep(15 * time.Second)
	got, before := r.read(), b.before.migrated(b.version, r.version)
	found := r.findCut("the restored data", got, s, b.others, func(name string, earlier, _ []change) object { return before[name].after(earlier...) })
	r.atomic("a restore", found, b.others)
	for name, fits := range b.cut {
		next := func(n int) bool { return slices.Contains(found[name], n+1) }
		lacksOutsideDecision := func(n int) bool { return slices.Contains(found[name], n-1) && b.others.leaves(s, name, n-1) }
		switch {
		case !s.has(name), got[name].equal(before[name].after(b.others.of(name)[:fits[0]]...)), slices.ContainsFunc(fits, next):
		case slices.ContainsFunc(fits, lacksOutsideDecision): // as docs/operations/restore.md says
			r.tally[outsideDecision.Reason]++
		default:
			r.t.Fatalf("%s is restored with %v of the racing calls, but an export of the backup shows %v", name, found[name], fits)
		}
	}
	return got
}

// leaves reports whether the nth call of an object, counted from 0, is a transaction with an object outside a selection.
func (all calls) leaves(s selection, name string, n int) bool {
	own := slices.DeleteFunc(slices.Clone(all), func(c call) bool { _, has := c.changes[name]; return !has })
	return slices.ContainsFunc(keysOf(own[n].changes), func(other string) bool { return !s.has(other) })
}

func (r *run) remove(s selection) {
	time.Sleep(unloadTime) // a group cannot be removed before it has delivered its decisions
	listed := r.ctl("group", "ls", "--no-headers")
	r.expect(listed, 0, "")
	for line := range strings.Lines(listed.Out) {
		if name := strings.Fields(line)[0]; s.has(name) {
			r.expect(r.ctl("group", "rm", name, "-y"), 0, "")
		}
	}
}
