package main

import (
	"database/sql"
	"encoding/json"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
)

func newFleetOf(t *testing.T, types ...group.Type) *insideFleet {
	host := fleettest.StartWith(t, insideConfig(types...)).Node(0)
	return &insideFleet{&stand{t: t, env: map[string]string{"FLEET_ADDR": host.AdminAddr(), "XDG_CACHE_HOME": t.TempDir()}}, host}
}

func (f *insideFleet) fillCabinet() {
	_, err := fillCabinet.Call(f.t.Context(), f.host, "cabinet/full", fullCabinet())
	f.must(err)
}

func TestUsualTypesInSQL(t *testing.T) {
	t.Parallel()
	f, backup := newFleetOf(t, cabinets), t.TempDir()+"/full.backup"
	f.fillCabinet()
	f.ok("backup", "create", backup)
	for _, test := range [][3]string{
		{"finder, found_at, provenance ->> 'Finder'", "id = 1", "ann,1964-02-29T01:02:03.456789012Z,ann"},
		{"null_text, null_int, null_real, null_flag, null_time, null_any", "id = 1", "text,-7,0.5,1,2024-02-29T01:02:03.456789012Z,5"},
		{"id", "null_text IS NULL AND null_time IS NULL AND raw IS NULL AND detail ->> 'Note' IS NULL", "2"},
		{"raw ->> '$.a[1]', detail ->> '$.Raw.n[0]', detail ->> 'Note'", "id = 1", "two,1,nested"},
		{`wait, "limit", wait / 60000000000`, "wait > '1h'", "01:30:00,-00:00:00.000000001,90"},
		{"id", "detail ->> 'Since' = at AND times ->> 1 = datetime(at) AND detail ->> 'Seen' = null_time", "1"},
		{"id", "detail ->> '$.Provenance.FoundAt' = '1964-02-29T02:02:03.456789012+01:00'", "1"},
		{"max(at), min(detail ->> 'Since')", "id = 1", "2024-02-29T01:02:03.456789012Z,2024-02-29T01:02:03.456789012Z"},
		{"text, trim(text), maybe_at IS NULL", "id = 4", "2024-02-29 01:02:03,2024-02-29 01:02:03,1"},
	} {
		query := "SELECT " + test[0] + " FROM cabinet_specimens WHERE " + test[1]
		for _, source := range [][]string{nil, {"--backup", backup}} {
			if got := f.ok(append([]string{"sql", "-o", "csv", "--no-headers", query}, source...)...); got != test[2]+"\n" {
				t.Errorf("%s %v gives %s, want %s", query, source, got, test[2])
			}
		}
	}
	const ofRelease5 = "SELECT null_text ->> 'String', json_extract(detail, '$.Note.String') FROM cabinet_specimens WHERE null_int ->> 'Int64' = -7"
	if got := f.exits(exitDone, "as release 5 did", "sql", "-o", "csv", "--no-headers", ofRelease5); got != "text,nested\n" {
		t.Errorf("a statement for release 5 gives %s", got)
	}
	for _, table := range []string{"cabinet", "cabinet_specimens"} {
		dir := t.TempDir() + "/raw"
		f.ok("export", dir, "--format", "jsonl", "--table", table, "--raw-values")
		got, err := os.ReadFile(dir + "/" + table + ".jsonl")
		f.must(err)
		if want, err := os.ReadFile("../../testdata/release5/fleetctl/export-jsonl/" + table + ".jsonl"); err != nil || string(got) != string(want) {
			t.Errorf("--raw-values gives\n%sand release 5 gave\n%s%v", got, want, err)
		}
	}
}

func TestAnExportWarnsOnlyIfItLosesAValue(t *testing.T) {
	t.Parallel()
	f, dir := newFleetOf(t, cabinets), t.TempDir()
	f.fillCabinet()
	f.ok("backup", "create", dir+"/backup")
	for _, args := range [][]string{{"export", dir + "/live"}, {"export", dir + "/stored", "--backup", dir + "/backup"}} {
		if code, _, errs := f.run(args...); code != exitDone || strings.Contains(errs, "warning") {
			t.Errorf("%v ends with %d: %s", args, code, errs)
		}
	}
	_, err := fillCabinet.Call(t.Context(), f.host, "cabinet/odd", cabinet{State: specimen{NullText: sql.NullString{String: "hidden"}}})
	f.must(err)
	f.exits(exitDone, "add --raw-values", "export", dir+"/odd")
}

func TestUsualTypesComeBackFromEveryFormat(t *testing.T) {
	t.Parallel()
	f, dir := newFleetOf(t, cabinets), t.TempDir()
	f.fillCabinet()
	f.ok("backup", "create", dir+"/full.backup")
	var imports [][]string
	for _, format := range []string{"sqlite", "csv", "jsonl"} {
		f.ok("export", dir+"/"+format, "--format", format)
		f.ok("export", dir+"/saved-"+format, "--format", format, "--backup", dir+"/full.backup")
		imports = append(imports, []string{dir + "/" + format}, []string{dir + "/saved-" + format})
	}
	for _, format := range []string{"csv", "json"} {
		imports = append(imports, []string{"cabinet_specimens", f.file(format, f.ok("sql", "-o", format, "SELECT * FROM cabinet_specimens"))})
	}
	for _, args := range imports {
		_, err := fillCabinet.Call(t.Context(), f.host, "cabinet/full", cabinet{fullCabinet().State, []specimen{{ID: 1}, fullSpecimen(2), {ID: 3}, {ID: 4}}})
		f.must(err)
		f.exits(exitDone, "imported", append([]string{"import", "--mode", "replace", "-y"}, args...)...)
		f.hasFullCabinet()
	}
	for _, id := range []string{"1", "2", "3", "4"} {
		f.exits(exitDone, "needed no change", "row", "put", "-y", "cabinet_specimens", f.ok("row", "get", "cabinet_specimens", "cabinet/full", "id="+id))
	}
}

func TestADeletedRowCanBeSavedAndPutBack(t *testing.T) {
	t.Parallel()
	f, saved := newFleetOf(t, cabinets), t.TempDir()+"/saved.json"
	f.fillCabinet()
	remove := []string{"row", "delete", "cabinet_specimens", "cabinet/full", "--save", saved}
	f.exits(exitUsage, "", append(remove, "id=1")...) // not confirmed
	f.exits(exitDone, "was deleted", append(remove, "id=1", "-y")...)
	f.exits(exitUsage, "exists already", append(remove, "id=2", "-y")...)
	row, err := os.ReadFile(saved)
	f.must(err)
	f.in = string(row)
	f.exits(exitDone, "was stored", "row", "put", "cabinet_specimens", "--mode", "insert", "-y")
	f.hasFullCabinet()
}

func fullSpecimen(id int) specimen {
	s := fullCabinet().State
	s.ID = id
	return s
}

type (
	Record struct {
		ID   uint64
		Name string
		Host netip.Addr
		audit
	}
	audit  struct{ Editor, Cents string }
	Source struct{ Name, Editor string }

	// In a bill, Name is ambiguous, Cents hides the field of audit, and Source's Editor is less deep than audit's.
	bill struct {
		*Record
		Source
		Cents int
		Notes []sql.NullString
		Terms []time.Duration
		Doc   sql.Null[json.RawMessage]
	}
)

var (
	billers = group.DefineObject("biller", func() *bill { return &bill{Source: Source{Name: "new"}} }).OnDemand(group.OnDemand{}).KeepHistory(time.Hour)
	_       = group.Table(billers, "bills", func(b bill) uint64 { return b.ID }).KeyFields("ID")
)

func TestFieldsOfEmbeddedStructsAreColumns(t *testing.T) {
	t.Parallel()
	f := newFleetOf(t, billers)
	load := func(code int, says, table, mode, text string) {
		t.Helper()
		f.exits(code, says, "import", table, f.file("rows.csv", text), "--object", "a", "--mode", mode, "-y")
	}
	const columns = "object,record,source,cents,notes,terms,doc,id,record_name,host,record_audit_editor,record_audit_cents,source_name,editor\n"
	f.exits(exitDone, columns, "sql", "-o", "csv", "SELECT * FROM biller_bills")

	load(exitDone, "imported 2 rows", "biller_bills", "insert", "id,record_name,host,record_audit_editor,editor,cents,notes,terms,doc\n"+
		`7,ann,10.0.0.1,eve,bob,500,"{a,NULL}","{01:30:00,""1 day""}","{""a"": 1}"`+"\n8,,,,,1,,,\n")
	f.queries("SELECT record_name, record_audit_editor, editor, notes, terms, doc ->> 'a' FROM biller_bills WHERE id = '7'",
		`ann,eve,bob,"[""a"",null]","[5400000000000,86400000000000]",1`+"\n")
	load(exitDone, "imported 1 row", "biller_bills", "update", "id,record_name\n7,kim\n")
	f.queries("SELECT record_name, host, record ->> '$.audit.Editor', cents FROM biller_bills WHERE id = 7", "kim,10.0.0.1,eve,500\n")
	f.exits(exitDone, `{"record_name":"ann"}	{"record_name":"kim"}`, "history", "a")
	load(exitUsage, "part of the key", "biller_bills", "insert", "record_name\nann\n")
	load(exitDone, "imported 1 row", "biller_bills", "insert", "record\n"+`"{""id"":9}"`+"\n")
	load(exitUsage, "--column record=", "biller_bills", "replace", "record,id\n"+`"{""ID"":9}",10`+"\n")

	if _, _, errs := f.run("row", "put", "biller_bills", "-y", `{"object":"a","record":{"ID":9},"id":10}`); !strings.Contains(errs, "leave one out") || strings.Contains(errs, "--column") {
		t.Errorf("put, which has no --column, says %s", errs)
	}

	// A row that get has printed can be changed in either of the two places that show a field.
	for _, change := range [][3]string{{`"record_name":"kim"`, `"record_name":"lee"`, "lee\n"}, {`"Name":"lee"`, `"Name":"max"`, "max\n"}} {
		row := f.ok("row", "get", "biller_bills", "a", "id=7")
		f.exits(exitDone, "was stored", "row", "put", "biller_bills", "-y", strings.Replace(row, change[0], change[1], 1))
		f.queries("SELECT record_name FROM biller_bills WHERE id = 7", change[2])
	}
	f.exits(exitDone, "was deleted", "row", "delete", "biller_bills", "a", "id=9", "-y")

	load(exitDone, "imported 1 row", "biller", "replace", "id,editor\n,ann\n")
	f.queries("SELECT record IS NULL, id IS NULL, source_name, editor FROM biller", "1,1,new,ann\n")

	dir := t.TempDir()
	f.ok("backup", "create", dir+"/backup")
	for _, format := range []string{"sqlite", "csv", "jsonl"} {
		f.ok("export", dir+"/"+format, "--format", format, "--backup", dir+"/backup")
		f.exits(exitDone, "imported 3 rows, of which 3 needed no change", "import", dir+"/"+format, "--mode", "replace", "-y")
	}
	f.exits(exitDone, "UUIDs as bytes", "sql", "--backup", dir+"/backup", "SELECT id FROM biller_bills WHERE host = '10.0.0.1'")
}

func TestAnExportRemovesWhatAKilledOneLeft(t *testing.T) {
	t.Parallel()
	f, dir := newFleetOf(t, cabinets), t.TempDir()
	for _, name := range []string{"out.incomplete-1", "out.incomplete-2", "out.incomplete-notes", "other.incomplete-3"} {
		f.must(os.MkdirAll(dir+"/"+name+"/content", 0o700))
	}
	running, err := os.Open(dir + "/out.incomplete-2")
	f.must(err)
	defer running.Close()
	if !tryLock(running) {
		t.Skip("the file system has no locks")
	}
	f.ok("export", dir+"/out")
	entries, err := os.ReadDir(dir)
	f.must(err)
	var left []string
	for _, e := range entries {
		left = append(left, e.Name())
	}
	if got := strings.Join(left, " "); got != "other.incomplete-3 out out.incomplete-2 out.incomplete-notes" {
		t.Errorf("the directory has %s", got)
	}
}
