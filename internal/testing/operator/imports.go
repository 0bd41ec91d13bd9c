package operator

import (
	"slices"
	"strings"
	"time"
)

// An input is a file or an export that can be imported.
type input struct {
	args   []string // the table, if any, and the path
	mode   string
	rows   []record
	states []record
	// version is that of the application when export wrote the data. It is 0 for other files.
	version int
}

func (in *input) command(more ...string) []string {
	return slices.Concat([]string{"import"}, in.args, []string{"--mode", in.mode, "-y"}, more)
}

func (in *input) objects() (names []string) {
	for _, rec := range slices.Concat(in.rows, in.states) {
		names = append(names, rec["object"])
	}
	return names
}

// A place is where a row is stored.
type place struct {
	name string
	id   uint64
}

func (r *run) placeOf(rec record) place { return place{rec["object"], uint64(r.number(rec["id"]))} }

// at returns the zero row if there is none.
func (w world) at(p place) row { return w[p.name].Rows[p.id] }

// imported returns what an import makes of a stored row, and whether its mode allows that.
func (r *run) imported(mode string, old row, rec record) (row, bool) {
	result := r.overlay(old, rec)
	switch exists := old != (row{}); {
	case mode == "insert" && exists && result != old, mode == "update" && !exists:
		return old, false
	}
	return result, true
}

// newInput writes a file for one table. With a size, its texts are so large that the import takes several batches.
func (r *run) newInput(mode string, size int, conflicts bool) *input {
	s := r.someType()
	names := []string{r.someName(s), r.someName(s), r.newName(oneOf(r, tenants...), s.typeName)}
	in, seen := &input{mode: mode}, make(map[place]bool)
	dropped := oneOf(r, "", "amount", "entered")
	for range 24 {
		p := place{oneOf(r, names...), 1 + r.rand.Uint64N(12)}
		rec := recordOf(p.name, r.newEntry(p.id, size))
		if mode == "update" {
			delete(rec, dropped)
		}
		if _, allowed := r.imported(mode, r.now.at(p), rec); (allowed || conflicts && r.chance(10)) && !seen[p] {
			in.rows, seen[p] = append(in.rows, rec), true
		}
	}
	if len(in.rows) == 0 {
		return r.newInput("replace", size, conflicts)
	}
	r.writeInput(in, s.typeName+"_entries")
	return in
}

func (r *run) writeInput(in *input, table string) {
	format := oneOf(r, "csv", "jsonl")
	in.args = []string{table, r.writeFile("."+format, r.encode(format, in.rows))}
}

// batchText is a size of texts at which a batch has at most four rows of an object.
const batchText = 60 << 10

func (r *run) importRows() bool {
	in := r.newInput(oneOf(r, "insert", "replace", "update"), oneOf(r, 0, 0, batchText), r.chance(25))
	if r.chance(20) {
		r.printed("rows", r.expect(r.ctl(in.command("--dry-run")...), 0, `(\d+) rows? can be read`)[0], len(in.rows))
		r.same("the data after a dry run", r.read(), r.now)
	}
	if r.runImport(in) && r.chance(20) {
		r.runImport(in) // no row needs a change now
	}
	return true
}

// importExport imports what export or sql has written, perhaps before a deploy or a restore.
func (r *run) importExport() bool {
	if len(r.exports) == 0 {
		return false
	}
	in, flags := recent(r, r.exports), []string{"--restart"} // an earlier import of it may have stopped
	if in.version != 0 && in.version != r.version && len(in.objects()) > 0 {
		r.expect(r.ctl(in.command(flags...)...), 2, "--ignore-versions")
		r.same("the data after a refused import", r.read(), r.now)
		flags = append(flags, "--ignore-versions")
	}
	r.runImport(in, flags...)
	return true
}

const importedPattern = `imported (\d+) rows?(?:, of which (\d+) needed no change)?`

// afterImport returns the world after a whole import, and counts the rows that need no change and those that the mode forbids.
func (r *run) afterImport(in *input) (w world, unchanged, forbidden int) {
	w = r.now.clone()
	for _, rec := range in.rows {
		p := r.placeOf(rec)
		result, allowed := r.imported(in.mode, w.at(p), rec)
		if !allowed {
			forbidden++
			continue
		}
		if result == w.at(p) {
			unchanged++
		}
		w[p.name].Rows[p.id] = result
	}
	for _, rec := range in.states {
		o := w[rec["object"]]
		o.State = state{r.number(rec["cents"]), r.number(rec["quota"])}
		if o.State == w[rec["object"]].State {
			unchanged++
		}
		w[rec["object"]] = o
	}
	return w, unchanged, forbidden
}

// runImport imports a file from its first line, and reports whether that has succeeded.
func (r *run) runImport(in *input, flags ...string) bool {
	var result Result
	command, taken := func() { result = r.ctl(in.command(flags...)...) }, r.needsTakenKey(in)
	if taken { // a caller could free the key
		command()
	} else {
		r.edited(r.now.after(r.perhapsRacing(1, in.objects(), command)))
	}
	r.tally["imports"]++
	want, unchanged, forbidden := r.afterImport(in)
	if taken && (forbidden == 0 && r.hasDuplicate(want) || strings.Contains(result.Errors, "global index")) {
		r.importRefused(result, want)
		return false
	}
	if forbidden > 0 {
		r.allow(importStopped)
		r.expect(result, 6, "the import has stopped at")
		r.adoptPartial(in, result, want)
		return false
	}
	numbers := r.expect(result, 0, importedPattern)
	r.printed("rows", numbers[0], len(in.rows)+len(in.states))
	// A row of an older version may count as changed, since it is stored anew.
	if r.version == 1 && len(in.states) == 0 || numbers[1] > unchanged {
		r.printed("rows that needed no change", numbers[1], unchanged)
	}
	r.edited(want)
	return true
}

// adoptPartial checks an import that has stopped. The rows that it says it has imported must be there, and each other row is either old or new.
func (r *run) adoptPartial(in *input, result Result, whole world) {
	done := r.expect(result, result.Code, `(\d+) rows? imported`)[0]
	if strings.Contains(result.Errors, "the last batch") { // its rows need not be the next ones of the file
		done -= r.expect(result, result.Code, `the last batch, .* stored (\d+) row`)[0]
	}
	time.Sleep(time.Second) // a batch may still be in flight
	got, want := r.read(), r.now.clone()
	for i, rec := range in.rows {
		p := r.placeOf(rec)
		if _, allowed := r.imported(in.mode, r.now.at(p), rec); !allowed && i < done {
			r.t.Fatalf("the import counts row %d as imported, although its mode forbids that", i+1)
		}
		if stored := whole.at(p); stored != (row{}) && (i < done || got.at(p) == stored) {
			want[p.name].Rows[p.id] = stored
		}
	}
	r.edited(want)
}

// overwriteMuch overwrites or deletes more than 16 MB with one command, and then usually undoes that. Few seeds have it, because it is slow.
func (r *run) overwriteMuch() bool {
	if r.overwrote || r.seed%8 != 0 {
		return false
	}
	r.overwrote = true
	name := r.someName(r.someType())
	in, deletion := &input{mode: "replace"}, change{}
	for id := uint64(100); id < 120; id++ {
		r.call(name, change{Put: []entry{r.newEntry(id, 900<<10)}})
		in.rows, deletion.Delete = append(in.rows, recordOf(name, r.newEntry(id, 0))), append(deletion.Delete, id)
	}
	r.endStep()
	before := r.moments[len(r.moments)-1]
	if r.chance(50) {
		r.call(name, deletion)
	} else {
		r.writeInput(in, typeOf(name)+"_entries")
		r.runImport(in)
	}
	if r.chance(75) {
		r.endStep()
		r.rewindTo(before, selection{name: name}, []string{"rewind", name, "--to", stamp(before.at)})
		r.endStep()
		r.call(name, deletion) // so that the remaining steps are quick
	}
	return true
}
