package operator

import (
	"fmt"
	"maps"
)

// editRow gets, changes or deletes one row or state.
func (r *run) editRow() bool {
	name := r.someName(r.someType())
	old := r.now[name]
	if old.empty() {
		return false
	}
	edit := r.editEntry
	if len(old.Rows) == 0 || r.chance(30) {
		edit = r.editState
	}
	var result object
	others := r.perhapsRacing(1, []string{name}, func() { result = edit(name) })
	next := r.now.after(others)
	next[name] = result
	r.edited(next)
	return true
}

func (r *run) put(table, mode string, rec record) Result {
	return r.ctl("row", "put", table, "--mode", mode, "-y", r.encode("jsonl", []record{rec}))
}

func (r *run) get(args ...string) record {
	result := r.ctl(append([]string{"row", "get"}, args...)...)
	r.expect(result, 0, "_version")
	return r.decode("jsonl", result.Out)[0]
}

func (r *run) editState(name string) object {
	o, rec := r.now[name], r.get(typeOf(name), name)
	if got := (state{r.number(rec["cents"]), r.number(rec["quota"])}); got != o.State {
		r.t.Fatalf("row get has printed %+v, want %+v", got, o.State)
	}
	if o.State != (state{}) && r.chance(25) {
		r.expect(r.ctl("row", "delete", typeOf(name), name, "-y"), 0, "was deleted")
		o.State = state{}
		return o
	}
	o.State.Quota++
	r.expect(r.put(typeOf(name), "update", record{"object": name, "quota": fmt.Sprint(o.State.Quota)}), 0, "was stored")
	return o
}

func (r *run) editEntry(name string) object {
	o, table := r.now[name], typeOf(name)+"_entries"
	id := oneOf(r, keysOf(o.Rows)...)
	key := fmt.Sprint("id=", id)
	rec := r.get(table, name, key)
	if got := r.overlay(row{}, rec); got != o.Rows[id] {
		r.t.Fatalf("row get has printed %+v, want %+v", got, o.Rows[id])
	}
	if r.chance(30) {
		r.expect(r.ctl("row", "delete", table, name, key, "-y"), 0, "was deleted")
		r.expect(r.ctl("row", "get", table, name, key), 4, "no such row")
		return o.with(id, row{})
	}
	stale, mode := maps.Clone(rec), oneOf(r, "replace", "update")
	if mode == "update" {
		rec = record{"object": name, "id": rec["id"]}
	}
	rec["text"] = r.newEntry(id, 0).Text
	r.expect(r.put(table, mode, rec), 0, "was stored")
	r.expect(r.put(table, "replace", stale), 6, "changed")
	delete(stale, "_version")
	r.expect(r.put(table, "insert", stale), 6, "exists already")
	return o.with(id, r.overlay(o.Rows[id], rec))
}
