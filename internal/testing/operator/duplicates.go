package operator

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// importDuplicates imports some keys that are taken and one key twice, all into one object. The dry run and the import
// must report exactly those lines.
func (r *run) importDuplicates(object string, taken []place) {
	in, want := &input{mode: "replace"}, []string(nil)
	add := func(text, where string) {
		e := r.newEntry(30+uint64(r.next())*1000, 0)
		e.Text = text
		in.rows = append(in.rows, recordOf(object, e))
		if where != "" {
			want = append(want, fmt.Sprintf(`line %d: global index "text": .*%s.* %s\n`,
				len(in.rows), regexp.QuoteMeta(textMark.FindString(text)), where))
		}
	}
	free := r.newEntry(1, 0).Text
	add(free, "")
	for _, p := range taken {
		if text := r.now.at(p).Text; isKey(text) {
			add(text, "is in the object "+p.name)
		}
	}
	if isKey(free) {
		add(free, "is also in line 1")
	}
	in.args = []string{typeOf(object) + "_entries", r.writeFile(".jsonl", r.encode("jsonl", in.rows))}
	check := func(flag string, code int) {
		result := r.ctl(in.command(flag)...)
		r.printed("duplicates", r.expect(result, code, strings.Join(want, ".*")+`(?s:.*) (\d+) problems?`)[0], len(want))
	}
	check("--dry-run", 2)
	check("--restart", 6)
	r.tally["import with several duplicates"]++
}

// rehearseRestore makes the dry run that comes before any removal. after is the data that the restore would leave.
func (r *run) rehearseRestore(args []string, after world) {
	result, duplicates := r.ctl(append(slices.Clone(args), "--dry-run")...), 0
	for k, places := range after.owners() {
		if len(places) > 1 {
			duplicates++
			r.expect(result, 6, regexp.QuoteMeta(textMark.FindString(k.text)))
		}
	}
	if duplicates > 0 {
		r.printed("duplicate keys", r.expect(result, 6, `(\d+) duplicate keys?`)[0], duplicates)
	} else {
		r.expect(result, 0, "can be restored")
	}
	r.same("the data after a dry run", r.read(), r.now)
}

// deleteDuplicates deletes the rows outside a selection whose keys a restore has brought back. The fleet must list each
// of them first.
func (r *run) deleteDuplicates(restored selection) {
	owners := r.now.owners()
	for _, name := range keysOf(r.now) {
		for _, id := range keysOf(r.now[name].Rows) {
			text := r.now[name].Rows[id].Text
			if !restored.has(name) && len(owners[key{typeOf(name), text}]) > 1 {
				result := r.ctl("index", "duplicates", typeOf(name), "text", "--limit", "1000")
				r.expect(result, result.Code, regexp.QuoteMeta(textMark.FindString(text))+".*"+name)
				r.call(name, change{Delete: []uint64{id}})
				r.tally["restored duplicate"]++
			}
		}
	}
}

// listsRestored checks that the lagging index has all restored rows, although nobody has waited for it.
func (r *run) listsRestored(restored world) {
	listed := make(map[place]bool)
	for _, typeName := range typeNames {
		for hit, err := range r.build[typeName].byAmount.All(r.ctx, r.anyNode()) {
			r.must(err)
			listed[place{hit.Object, hit.Row.ID}] = true
		}
	}
	for name, o := range restored {
		for id := range o.Rows {
			if !listed[place{name, id}] {
				r.t.Fatalf("just after the restore, the lagging index lacks row %d of %s", id, name)
			}
		}
	}
}
