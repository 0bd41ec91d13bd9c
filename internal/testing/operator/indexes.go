package operator

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
)

// With global indexes, each short text is a unique key within its type. Generated texts all differ, so duplicates arise only after moveKey.

const moveKeyStep = "moved key"

// indexed reports whether the application has global indexes. They change how a backup treats objects, so other seeds do without.
func (r *run) indexed() bool { return r.seed > 1000 && r.seed%2 == 1 }

func isKey(text string) bool { return textMark.MatchString(text) }

type key struct{ typeName, text string }

// owners returns the rows of each key, in order.
func (w world) owners() map[key][]place {
	all := make(map[key][]place)
	for _, name := range keysOf(w) {
		for _, id := range keysOf(w[name].Rows) {
			if k := (key{typeOf(name), w[name].Rows[id].Text}); isKey(k.text) {
				all[k] = append(all[k], place{name, id})
			}
		}
	}
	return all
}

func (r *run) hasDuplicate(w world) bool {
	for _, places := range w.owners() {
		if len(places) > 1 {
			return r.indexed()
		}
	}
	return false
}

func (r *run) awaitIndexes() {
	ctx, cancel := context.WithTimeout(r.ctx, patience)
	defer cancel()
	for _, name := range typeNames {
		r.must(r.build[name].byText.CatchUp(ctx, r.anyNode()))
		r.must(r.build[name].byAmount.CatchUp(ctx, r.anyNode()))
	}
}

// checkIndexes compares the indexes with the specification. The unique one comes first, since it must be right before anything has caught up.
func (r *run) checkIndexes() {
	if !r.indexed() {
		return
	}
	if r.hasDuplicate(r.now) {
		r.t.Fatal("two rows have the same key in a unique index")
	}
	for _, name := range typeNames {
		var byText, byAmount []string
		for hit, err := range r.build[name].byText.All(r.ctx, r.anyNode()) {
			r.must(err)
			byText = append(byText, fmt.Sprint(place{hit.Object, hit.Row.ID}, rowOf(hit.Row)))
		}
		r.sameOrder("unique", byText, name, func(x row) bool { return isKey(x.Text) }, func(x, y row) int { return cmp.Compare(x.Text, y.Text) })
		r.must(r.build[name].byAmount.CatchUp(r.ctx, r.anyNode()))
		for hit, err := range r.build[name].byAmount.All(r.ctx, r.anyNode()) {
			r.must(err)
			byAmount = append(byAmount, fmt.Sprint(place{hit.Object, hit.Row.ID}, rowOf(hit.Row)))
		}
		r.sameOrder("lagging", byAmount, name, func(row) bool { return true }, func(x, y row) int { return cmp.Compare(x.Amount, y.Amount) })
	}
}

func (r *run) sameOrder(kind string, got []string, typeName string, has func(row) bool, order func(x, y row) int) {
	var places []place
	for _, name := range keysOf(r.now.only(selection{typeName: typeName})) {
		for _, id := range keysOf(r.now[name].Rows) {
			if has(r.now[name].Rows[id]) {
				places = append(places, place{name, id})
			}
		}
	}
	slices.SortStableFunc(places, func(p, q place) int { return order(r.now.at(p), r.now.at(q)) })
	var want []string
	for _, p := range places {
		want = append(want, fmt.Sprint(p, r.now.at(p)))
	}
	if !slices.Equal(got, want) {
		r.t.Fatalf("the %s index of %s has\n%s\nwant\n%s", kind, typeName, strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// refusedForKey expects a command to fail because of a duplicate.
func (r *run) refusedForKey(command string, result Result, pattern string) {
	r.t.Helper()
	r.expect(result, 6, pattern)
	r.expect(result, 6, `global index "text"`)
	r.tally[command+" refused for a duplicate"]++
}

// needsTakenKey reports whether an import has a key that another row has now.
func (r *run) needsTakenKey(in *input) bool {
	owners := r.now.owners()
	return r.indexed() && slices.ContainsFunc(in.rows, func(rec record) bool {
		return slices.ContainsFunc(owners[key{typeOf(rec["object"]), rec["text"]}], func(p place) bool { return p != r.placeOf(rec) })
	})
}

// importRefused checks an import that has stopped at a key. Each row and state is either old or new.
func (r *run) importRefused(result Result, whole world) {
	r.refusedForKey("import", result, "the import has stopped at")
	if !r.hasDuplicate(whole) {
		r.allow(keyWasInTheWay)
	}
	time.Sleep(time.Second) // a batch may still be in flight
	got, want := r.read(), r.now.clone()
	for name, o := range whole {
		next := want[name]
		if got[name].State == o.State {
			next.State = o.State
		}
		for id, stored := range o.Rows {
			if got[name].Rows[id] == stored {
				next.Rows[id] = stored
			}
		}
		want[name] = next
	}
	r.edited(want)
}

// moveKey gives the key of one row to another one, and then often tries to take only one of them back.
func (r *run) moveKey() bool {
	s := r.someType()
	var all []place
	for _, places := range r.now.only(s).owners() {
		all = append(all, places...)
	}
	if len(all) == 0 {
		return false
	}
	slices.SortFunc(all, func(p, q place) int { return cmp.Or(cmp.Compare(p.name, q.name), cmp.Compare(p.id, q.id)) })
	var saved *backup
	if r.chance(35) {
		r.backUp()
		r.endStep()
		saved = r.backups[len(r.backups)-1]
	}
	from, to, before := oneOf(r, all...), place{r.someName(s), 20 + uint64(r.next())*1000}, r.moments[len(r.moments)-1]
	if !isKey(r.now.at(from).Text) { // a caller has deleted it during the backup
		return true
	}
	r.importDuplicates(from.name, []place{from, all[0], all[len(all)-1]})
	e, table := r.newEntry(to.id, 0), s.typeName+"_entries"
	e.Text = r.now.at(from).Text
	in := &input{mode: "replace", rows: []record{recordOf(to.name, e)}}
	r.writeInput(in, table)
	if r.chance(50) {
		r.runImport(in, "--restart")
	} else {
		r.refusedForKey("edit", r.put(table, "insert", in.rows[0]), "")
	}
	r.call(from.name, oneOf(r, change{End: true}, change{Delete: []uint64{from.id}}, change{Delete: []uint64{from.id}}))
	r.runImport(in, "--restart")
	r.endStep()
	back := oneOf(r, selection{name: from.name}, selection{prefix: tenantOf(from.name)})
	switch {
	case saved != nil:
		r.restoreFrom(saved, back)
	case r.chance(20):
	case r.chance(40):
		r.rewindTo(before, s, []string{"rewind", "--type", s.typeName, "--to", stamp(before.at)})
	case back.name != "":
		r.rewindTo(before, back, []string{"rewind", back.name, "--to", stamp(before.at)})
	default:
		r.rewindTo(before, back, []string{"rewind", "--prefix", back.prefix, "--to", stamp(before.at)})
	}
	return true
}
