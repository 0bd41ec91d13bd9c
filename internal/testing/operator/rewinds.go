package operator

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/group"
)

// A moment is a time of the past whose data is known.
type moment struct {
	at      time.Time
	data    world
	version int         // of the application that data is for
	lost    []selection // objects whose history has since been erased, or which were removed or restored
}

func (r *run) remember(at time.Time, data world) *moment {
	m := &moment{at: at, data: data.clone(), version: r.version}
	r.moments = append(r.moments, m)
	return m
}

// forget notes that the past of some objects can no longer be read.
func (r *run) forget(s selection) {
	for _, m := range r.moments {
		m.lost = append(m.lost, s)
	}
}

// someMoment mostly returns one that can still be read.
func (r *run) someMoment() *moment {
	if r.chance(15) {
		return recent(r, r.moments)
	}
	return recent(r, r.readable())
}

func (r *run) readable() []*moment {
	return slices.DeleteFunc(slices.Clone(r.moments), func(m *moment) bool { return m.lost != nil })
}

// pastRefused reports whether a command has failed because it needs history that is lost.
func (r *run) pastRefused(m *moment, s selection, result Result) bool {
	r.tally["uses of the past"]++
	needed := func(lost selection) bool {
		return slices.ContainsFunc(keysOf(r.now), func(name string) bool { return lost.has(name) && s.has(name) })
	}
	if result.Code == 0 || !slices.ContainsFunc(m.lost, needed) {
		return false
	}
	r.expect(result, result.Code, "history|removed, restored or recovered")
	r.allow(historyGone)
	return true
}

func (r *run) rewind() bool {
	m, s := r.someMoment(), r.someType()
	args := []string{"rewind", "--to", stamp(m.at)}
	switch r.rand.IntN(4) {
	case 0:
		s = selection{name: oneOf(r, keysOf(r.now.only(s), m.data.only(s), world{r.someName(s): {}})...)}
		args = append(args, s.name)
	case 1:
		s = selection{prefix: oneOf(r, tenants...)}
		args = append(args, "--prefix", s.prefix)
	default:
		args = append(args, "--type", s.typeName)
	}
	if before, undo := r.rewindTo(m, s, args); undo != nil && r.chance(40) {
		r.endStep()
		r.tally["undo of a rewind"]++
		r.rewindTo(before, s, undo)
	}
	return true
}

const rewoundPattern = `Rewound \d+ object|nothing to rewind`

var undoPattern = regexp.MustCompile(`To undo it: fleetctl (rewind .*--to (\S+).*)`)

// rewindTo runs a rewind. If that has changed anything, it returns the printed command that undoes it, and the moment to which that goes.
func (r *run) rewindTo(m *moment, s selection, args []string) (before *moment, undo []string) {
	var result Result
	if r.hasDuplicate(r.now.replaced(s, m.data)) {
		if result = r.ctl(append(args, "-y")...); strings.Contains(result.Out, "global index") || !r.pastRefused(m, s, result) {
			r.refusedForKey("rewind", result, "cannot be rewound, so nothing was changed")
		}
		return nil, nil
	}
	others := r.perhapsRacing(oneOf(r, 1, 2, 2), nil, func() { result = r.ctl(append(args, "-y")...) })
	target, untouched := m.data.migrated(m.version, r.version), r.now.after(others)
	if result.Code != 0 && len(r.now.only(s))+len(target.only(s)) == 0 && strings.Contains(result.Errors, "has no object") {
		r.allow(nothingChosen)
		r.edited(untouched)
		return nil, nil
	}
	if r.pastRefused(m, s, result) {
		r.edited(untouched)
		return nil, nil
	}
	r.expect(result, 0, rewoundPattern)
	if others == nil {
		r.checkPlan(result, r.now.only(s), target.only(s))
	}

	// The rewind has undone the first calls of each object, and the others have run on the old data. Streams do not go back.
	got := r.read()
	undone := r.findCut("the data after the rewind", got, s, others, func(name string, _, later []change) object {
		o := target[name].after(later...)
		o.Receipts = untouched[name].Receipts
		return o
	})
	r.atomic("a rewind", undone, others)
	if printed := undoPattern.FindStringSubmatch(result.Out); printed != nil {
		before, undo = r.checkUndo(r.parseTime(printed[2]), others, undone), strings.Fields(printed[1])
	} else {
		r.expect(result, 0, "nothing to rewind")
	}
	r.edited(untouched)
	r.now = untouched.replaced(s, got)
	return before, undo
}

// checkPlan compares the counts of the dry run with the difference between two worlds.
func (r *run) checkPlan(result Result, now, target world) {
	var inserted, updated, deleted int
	for _, name := range keysOf(now, target) {
		for _, id := range keysOf(now[name].Rows, target[name].Rows) {
			switch p := (place{name, id}); {
			case now.at(p) == row{}:
				inserted++
			case target.at(p) == row{}:
				deleted++
			case now.at(p) != target.at(p):
				updated++
			}
		}
	}
	numbers := r.expect(result, 0, `rows: (\d+) inserted, (\d+) updated, (\d+) deleted`)
	r.printed("inserted rows", numbers[0], inserted)
	r.printed("deleted rows", numbers[2], deleted)
	if r.version == 1 || numbers[1] < updated { // a row that was only stored in another version may count too
		r.printed("updated rows", numbers[1], updated)
	}
}

// checkUndo checks that the time for undoing a rewind shows a consistent moment, with every call that the rewind has undone.
func (r *run) checkUndo(at time.Time, others calls, undone cut) *moment {
	data := r.read(group.AsOf(at)).past()
	seen := r.findCut("the moment before the rewind", data, selection{}, others, func(name string, earlier, _ []change) object {
		return r.now[name].after(earlier...).past()
	})
	r.atomic("the moment before a rewind", seen, others)
	for name, fits := range undone {
		if slices.Max(seen[name]) < slices.Min(fits) {
			r.t.Fatalf("the rewind has undone %d calls of %s, but undoing it would bring back only %d", slices.Min(fits), name, slices.Max(seen[name]))
		}
	}
	return r.remember(at, data)
}
