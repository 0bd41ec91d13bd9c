package operator

import (
	"context"
	"maps"
	"slices"
	"strings"
)

// An interruption is an import that can be resumed.
type interruption struct {
	*input
	stored map[place]bool // the rows that it has stored
	edited map[place]bool // those of them that something other than a rewind or a restore has changed since
	began  int            // in this version of the application
}

// edited changes the specification for an edit, as opposed to a rewind or a restore.
func (r *run) edited(next world) {
	if i := r.interrupted; i != nil {
		for p := range i.stored {
			i.edited[p] = i.edited[p] || next.at(p) != r.now.at(p)
		}
	}
	r.now = next
}

func (r *run) interruptImport() bool {
	if r.interrupted != nil {
		return false
	}
	in := r.newInput("replace", batchText, false)
	ctx, interrupt := context.WithCancel(r.ctx)
	defer interrupt()
	r.atRequest(1+r.rand.IntN(3), r.chance(50), interrupt)
	result := r.ctlUntil(ctx, in.command())
	want, _, _ := r.afterImport(in)
	if result.Code == 0 { // it had fewer batches
		r.printed("rows", r.expect(result, 0, importedPattern)[0], len(in.rows))
		r.now = want
		return true
	}
	r.expect(result, 130, "")
	if strings.Contains(result.Errors, " imported") { // or else it had not begun
		r.adoptPartial(in, result, want)
	}
	r.interrupted = &interruption{input: in, began: r.version, stored: make(map[place]bool), edited: make(map[place]bool)}
	for _, rec := range in.rows {
		if p := r.placeOf(rec); r.now.at(p) == want.at(p) {
			r.interrupted.stored[p] = true
		}
	}
	if r.chance(40) { // the operator takes the partial import back, and then runs it again after all
		before, name := r.moments[len(r.moments)-1], in.rows[0]["object"]
		r.endStep()
		r.rewindTo(before, selection{name: name}, []string{"rewind", name, "--to", stamp(before.at)})
		r.endStep()
	} else if !r.chance(50) {
		return true // other steps come first
	}
	r.tally["resume"]++
	return r.resumeImport()
}

// resumeImport runs an interrupted import again. If that succeeds, the table has every row of the file, except that later edits may stay.
func (r *run) resumeImport() bool {
	i := r.interrupted
	if i == nil {
		return false
	}
	r.interrupted = nil
	want, _, _ := r.afterImport(i.input)
	differs := func(p place) bool { return r.now.at(p) != want.at(p) }
	result := r.ctl(i.command()...)
	if i.began != r.version && (result.Code != 0 || strings.Contains(result.Errors, "continuing")) {
		r.expect(result, 2, "a deploy has changed .* from version")
		result = r.ctl(i.command("--restart")...)
		clear(i.edited)
	} else if result.Code != 0 && slices.ContainsFunc(slices.Collect(maps.Keys(i.stored)), differs) {
		r.allow(resumeRefused)
		r.expect(result, 2, "--restart")
		result = r.ctl(i.command("--restart")...)
		clear(i.edited)
	}
	r.printed("rows", r.expect(result, 0, importedPattern)[0], len(i.rows))
	got, kept := r.read(), 0
	for p, edited := range i.edited {
		if edited && got.at(p) != want.at(p) {
			kept++
			want[p.name] = want[p.name].with(p.id, r.now.at(p))
		}
	}
	r.printed("rows whose changes were kept", r.expect(result, 0, `imported \d+ rows?[^;\n]*(?:; your program has since changed (\d+))?`)[0], kept)
	if kept > 0 {
		r.allow(resumeKept)
	}
	r.now = want
	return true
}

// rewindDuringImport lets a second operator rewind an object between two batches. The import must notice if that undoes its rows.
func (r *run) rewindDuringImport() bool {
	in, before := r.newInput("replace", batchText, false), r.moments[len(r.moments)-1]
	rewound := Result{Out: "nothing to rewind"} // if the import has too few batches
	r.atRequest(2, false, func() { rewound = r.ctl("rewind", in.rows[0]["object"], "--to", stamp(before.at), "-y") })
	result := r.ctl(in.command()...)
	r.expect(rewound, 0, rewoundPattern)
	if result.Code != 0 && strings.Contains(rewound.Out, "Rewound") {
		r.expect(result, 2, "--restart")
		result = r.ctl(in.command("--restart")...)
	}
	r.printed("rows", r.expect(result, 0, importedPattern)[0], len(in.rows))
	want, _, _ := r.afterImport(in)
	r.edited(want)
	return true
}
