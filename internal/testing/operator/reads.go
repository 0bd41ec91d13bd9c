package operator

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// A source is what sql or export reads: the present, a moment of the past, or a backup.
type source struct {
	flags  []string
	want   world // nil for the present
	moment *moment
	backup *backup
}

func (r *run) someSource() source {
	switch n := r.rand.IntN(3); {
	case n == 0 && len(r.backups) > 0:
		r.tally["reads of backups"]++
		b := recent(r, r.backups)
		return source{flags: []string{"--backup", b.path}, want: b.data, backup: b}
	case n == 1:
		return source{}
	}
	m := r.someMoment()
	return source{flags: []string{"--as-of", stamp(m.at)}, want: m.data.migrated(m.version, r.version), moment: m}
}

// refused reports whether a read has failed for a reason that its source explains.
func (r *run) refused(from source, s selection, result Result) bool {
	if from.moment != nil {
		return r.pastRefused(from.moment, s, result)
	}
	if from.backup == nil || from.backup.version == 1 || result.Code == 0 {
		return false
	}
	r.expect(result, result.Code, "version")
	r.allow(oldRows)
	return true
}

// A condition is a WHERE clause for a table of entries.
type condition struct {
	sql   string
	holds func(p place, r row) bool
}

func (r *run) someCondition(s selection) condition {
	id, name, tenant := 1+r.rand.Uint64N(12), r.someName(s), oneOf(r, tenants...)
	noon, quote := firstDay.Add(12*time.Hour), oneOf(r, "", "'")
	number, padding := fmt.Sprint(quote, id, quote), ""
	for i := range oneOf(r, 0, 33) { // SQLite treats the conditions after the first 32 differently
		padding += fmt.Sprintf("amount > -%d AND ", i+1)
	}
	return oneOf(r,
		condition{"true", func(place, row) bool { return true }},
		condition{"true", func(place, row) bool { return true }},
		condition{"id = " + number, func(p place, _ row) bool { return p.id == id }},
		condition{"id < " + number, func(p place, _ row) bool { return p.id < id }},
		condition{"amount > 500", func(_ place, r row) bool { return r.Amount > 500 }},
		condition{"object LIKE '" + tenant + "%'", func(p place, _ row) bool { return tenantOf(p.name) == tenant }},
		condition{padding + "object IN ('" + name + "', 'none')", func(p place, _ row) bool { return p.name == name }},
		condition{"entered > '" + noon.Format(oneOf(r, time.DateTime, time.RFC3339)) + "'", func(_ place, r row) bool { return r.Entered > noon.UnixNano() }},
	)
}

// query selects some entries, or sums up the states. Callers only race with it if it reads the past or a backup.
func (r *run) query() bool {
	from, s, format := r.someSource(), r.someType(), oneOf(r, "csv", "json")
	table, where, sums := s.typeName+"_entries", r.someCondition(s), r.chance(25)
	statement := fmt.Sprintf("SELECT object, id, amount, text, entered FROM %s WHERE %s", table, where.sql)
	if sums {
		statement = "SELECT coalesce(sum(cents), 0) AS cents, coalesce(sum(quota), 0) AS quota FROM " + s.typeName
	}
	var result Result
	command := func() { result = r.ctl(slices.Concat([]string{"sql", "-o", format, statement}, from.flags)...) }
	if from.want == nil {
		from.want = r.now
		command()
	} else {
		r.edited(r.now.after(r.perhapsRacing(1, nil, command)))
	}
	if r.refused(from, s, result) {
		return true
	}
	r.expect(result, 0, "")
	records, want := r.decode(format, result.Out), from.want.only(s)
	if sums {
		var sum state
		for _, o := range want {
			sum = state{sum.Cents + o.State.Cents, sum.Quota + o.State.Quota}
		}
		r.printed("cents", int(r.number(records[0]["cents"])), int(sum.Cents))
		r.printed("quota", int(r.number(records[0]["quota"])), int(sum.Quota))
		return true
	}
	if strings.HasSuffix(where.sql, "Z'") && strings.Contains(result.Errors, "datetime(") {
		r.allow(comparedAsText)
		return true
	}
	for name, o := range want {
		rows := maps.Clone(o.Rows)
		maps.DeleteFunc(rows, func(id uint64, r row) bool { return !where.holds(place{name, id}, r) })
		want[name] = object{Rows: rows}
	}
	r.same("the result of the query", r.worldOf(map[string][]record{table: records}), want)
	if len(records) > 0 {
		path := r.writeFile("."+format, result.Out)
		r.exports = append(r.exports, &input{args: []string{table, path}, mode: oneOf(r, "replace", "replace", "update"), rows: records})
	}
	return true
}

func (r *run) export() bool {
	from, s := r.someSource(), selection{prefix: oneOf(r, "", oneOf(r, tenants...))}
	format, path := oneOf(r, "sqlite", "csv", "jsonl"), r.newPath("-export")
	var result Result
	others := r.perhapsRacing(1, nil, func() {
		result = r.ctl(slices.Concat([]string{"export", path, "--format", format, "--prefix", s.prefix}, from.flags)...)
	})
	if !r.refused(from, s, result) {
		tables := r.checkedExport(result, format, path)
		switch got := r.worldOf(tables); {
		case from.moment != nil:
			r.same("the export of the past", got.past(), from.want.only(s).past())
		case from.backup != nil:
			r.same("the export of the backup", got, from.want.only(s))
		default:
			r.findMoment("the export", got, s, others)
			r.same("the export", got.only(s), got)
		}
		in := &input{args: []string{path}, mode: "replace", version: r.version}
		if from.backup != nil {
			in.version = from.backup.version
		}
		for _, typeName := range typeNames {
			in.states, in.rows = append(in.states, tables[typeName]...), append(in.rows, tables[typeName+"_entries"]...)
		}
		r.exports = append(r.exports, in)
	}
	r.edited(r.now.after(others))
	return true
}

// checkedExport reads an export, which must have as many rows as the command has printed.
func (r *run) checkedExport(result Result, format, path string) map[string][]record {
	count := r.expect(result, 0, `exported (\d+) rows? of 6 tables to \S+\n`)[0]
	tables := r.readExport(format, path)
	r.printed("rows", count, len(slices.Concat(slices.Collect(maps.Values(tables))...)))
	return tables
}
