package main

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/saved"
)

// exportedLines returns the rows and states of objects.
func (f *insideFleet) exportedLines() (lines []string) {
	dir := f.t.TempDir() + "/export"
	f.ok("export", dir, "--format", "jsonl")
	for _, table := range []string{"depot", "depot_items", "depot_empty"} {
		text, err := os.ReadFile(dir + "/" + table + ".jsonl")
		f.must(err)
		lines = append(lines, sortedLines(string(text))...)
	}
	return lines
}

func TestAnExportCanBeImported(t *testing.T) {
	t.Parallel()
	from := newDepots(t)
	from.generate(rand.New(rand.NewPCG(4, 46)))
	want := from.exportedLines()
	for _, format := range []string{"sqlite", "csv", "jsonl"} {
		t.Run(format, func(t *testing.T) {
			path, to := t.TempDir()+"/export", newDepots(t)
			to.ok("export", path, "--format", format, "--addr", from.host.AdminAddr())
			to.exits(exitDone, "can be read", "import", path, "--dry-run")
			to.exits(exitUsage, "-y", "import", path)
			to.queries("SELECT count(*) FROM depot", "0\n")
			to.exits(exitDone, "kv is left out", "import", path, "-y")
			if got := to.exportedLines(); !slices.Equal(got, want) {
				t.Errorf("%d lines, want %d: %s", len(got), len(want), firstDifference(got, want))
			}
			to.exits(exitDone, fmt.Sprintf("of which %d needed no change", len(want)), "import", path, "-y")
		})
	}
}

// copySample is in the format of PostgreSQL's COPY … CSV HEADER.
const copySample = `depot,id,name,count,price,sold,photo,added_at,note,tags,sizes
a,1,"Smith, ""Al""",18446744073709551615,1.5,t,\x00ff,2026-01-31 09:30:00.25+01,,"{go,""a b""}","{""xl"": 2}"
a,2,"two
lines",0,-Infinity,f,\x,2026-06-01 00:00:00+05:30,"",{},
b,1,żółw,7,1e-07,t,,1999-12-31 23:59:59+00,NULL,,{}
`

func TestImportFromPostgreSQL(t *testing.T) {
	t.Parallel()
	f := newDepots(t)
	load := func(code int, says, text string, more ...string) {
		t.Helper()
		f.exits(code, says, append([]string{"import", "depot_items", f.file("items.csv", text), "--object-column", "depot", "--object-prefix", "depot/", "-y"}, more...)...)
	}
	load(exitUsage, "line 5", strings.Replace(copySample, "1999-12-31", "12/31/1999", 1), "--dry-run")
	load(exitUsage, "secret", "depot,id,secret\na,1,300\n", "--dry-run")
	load(exitUsage, "line 2, column tags: the array has a NULL", "depot,id,tags\na,1,\"{a,NULL}\"\n", "--dry-run")
	load(exitRefused, "line 2, column tags: the array has a NULL", "depot,id,tags\na,1,\"[null]\"\n")
	load(exitDone, "counter", copySample)
	f.queries("SELECT object, id, name, count, price, sold, photo, added_at, note, tags, sizes FROM depot_items ORDER BY 1, 2",
		`depot/a,1,"Smith, ""Al""",18446744073709551615,1.5,1,\x00ff,2026-01-31T08:30:00.25Z,,"[""go"",""a b""]","{""xl"":2}"
depot/a,2,"two
lines",0,-Infinity,0,\x,2026-05-31T18:30:00Z,"",[],
depot/b,1,żółw,7,1e-07,1,,1999-12-31T23:59:59Z,NULL,,{}
`)
	for _, text := range saved.Forms(strings.Replace(copySample, "a,2,\"two\nlines\"", "c,2,one", 1)) {
		load(exitDone, "imported 3 rows", text)
	}
	lacking := []string{"import", "depot_items", f.file("names.csv", "object,id,name\ndepot/a,1,x\n"), "--mode", "replace"}
	f.exits(exitDone, "the column price has no value", append(lacking, "--dry-run")...)
	f.exits(exitUsage, "the column price has no value", lacking...) // it ends at the confirmation
	load(exitRefused, "line 2", "depot,id,name\na,1,other\n")
	load(exitRefused, "line 2", "depot,id,name\na,9,other\n", "--mode", "update")
	load(exitDone, "imported 1 row", "depot,id,name\na,1,other\n", "--mode", "update")
	f.queries("SELECT name, price FROM depot_items WHERE object = 'depot/a' AND id = 1", "other,1.5\n")
	f.queries("SELECT change, count(*) FROM depot_changes GROUP BY 1", "insert,4\nupdate,1\n")
}

func TestAnInterruptedImportContinues(t *testing.T) {
	t.Parallel()
	f, text := newDepots(t), []byte("id,name\n")
	for id := range 2500 {
		text = fmt.Appendf(text, "%d,imported\n", id)
	}
	args := []string{"import", "depot_items", f.file("items.csv", string(text)), "--object", "depot/a", "--mode", "replace", "-y"}
	if code, errs := f.interrupted(2, args...); code != exitInterrupted || !strings.Contains(errs, "through line 1001") {
		t.Fatalf("exit %d, %s", code, errs)
	}
	// Users change a row of the batch that was acknowledged, and one of the batch whose answer was lost.
	f.queries("SELECT count(*) FROM depot_items", "2000\n")
	_, err := stock.Call(t.Context(), f.host, "depot/a", []item{{ID: 5, Name: "newer"}, {ID: 1500, Name: "newer"}})
	f.must(err)
	if out := f.exits(exitDone, "continuing after line 1001", args...); !strings.Contains(out, "has since changed 2 of") {
		t.Errorf("it prints %q", out)
	}
	f.queries("SELECT name, count(*) FROM depot_items GROUP BY 1", "imported,2498\nnewer,2\n")
}

func TestAnUpdateOfLargeRowsIsSplitAndAppliesNoRowTwice(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	f, text, photo := newDepots(t), []byte("id,name\n"), make([]byte, 600<<10)
	for id := range 8 { // with the stream of changes, a command can update three of these rows
		_, err := stock.Call(t.Context(), f.host, "depot/a", []item{{ID: id, Photo: photo}})
		f.must(err)
		text = fmt.Appendf(text, "%d,imported\n", id)
	}
	args := []string{"import", "depot_items", f.file("items.csv", string(text)), "--object", "depot/a", "--mode", "update", "-y"}
	if code, errs := f.interrupted(6, args...); code != exitInterrupted { // after requests with 8, 4, 2, 2, 4 and 2 rows
		t.Fatalf("exit %d, %s", code, errs)
	}
	f.queries("SELECT count(*) FROM depot_items WHERE name = 'imported'", "6\n")
	// Users make these rows so small that the whole file would now fit into one command.
	for id := range 6 {
		_, err := stock.Call(t.Context(), f.host, "depot/a", []item{{ID: id, Name: "newer"}})
		f.must(err)
	}
	f.exits(exitDone, "imported 8 rows", args...)
	f.queries("SELECT name, count(*) FROM depot_items GROUP BY 1", "imported,2\nnewer,6\n")
}

func TestAnImportDoesNotContinueIfThatIsUnsafe(t *testing.T) {
	t.Parallel()
	f, text := newDepots(t), []byte("id,name\n")
	for id := range 1500 {
		text = fmt.Appendf(text, "%d,imported\n", id)
	}
	args := []string{"import", "depot_items", f.file("items.csv", string(text)), "--object", "depot/a", "-y"}
	if code, errs := f.interrupted(2, args...); code != exitInterrupted {
		t.Fatalf("exit %d, %s", code, errs)
	}
	files, err := filepath.Glob(filepath.Join(f.env["XDG_CACHE_HOME"], "raftfleet", "import-*"))
	f.must(err)
	notes, err := os.ReadFile(files[0])
	f.must(err)
	for why, changed := range map[string]string{
		"23 hours": strings.Replace(string(notes), `"saved":"2`, `"saved":"1`, 1),
		"a deploy": strings.Replace(string(notes), `"tables":"`, `"tables":"0`, 1),
	} {
		f.must(os.WriteFile(files[0], []byte(changed), 0o600))
		f.exits(exitUsage, why, args...)
	}
	f.must(os.WriteFile(files[0], notes, 0o600))
	f.must(f.host.RemoveConsensusGroup(t.Context(), "depot/a"))
	f.exits(exitUsage, "line 2 was imported into depot/a, but it is gone", args...)
	f.exits(exitDone, "", append(args, "--restart")...)
	f.queries("SELECT count(*) FROM depot_items", "1500\n")
}

func TestAnImportNoticesRowsThatItsFirstBatchHasLost(t *testing.T) {
	t.Parallel()
	f := newDepots(t)
	f.exits(exitDone, "", "import", "depot_items", f.file("first.csv", "object,id,name\ndepot/b,1,taken\n"), "-y")
	args := []string{"import", "depot_items", f.file("items.csv", "object,id,name\ndepot/a,1,new\ndepot/b,1,new\n"), "-y"}
	f.exits(exitRefused, "line 3", args...)
	for _, object := range []string{"depot/a", "depot/b"} {
		f.exits(exitDone, "was deleted", "row", "delete", "depot_items", object, "id=1", "-y")
	}
	f.exits(exitUsage, "line 2 was imported into depot/a, but it is gone", args...)
}

func TestEditOneRow(t *testing.T) {
	t.Parallel()
	f := newDepots(t)
	r := rand.New(rand.NewPCG(5, 46))
	for id := range 20 { // what get prints can be put
		i := randomItem(r)
		i.ID = id
		_, err := stock.Call(t.Context(), f.host, "depot/a", []item{i})
		f.must(err)
		f.exits(exitDone, "needed no change", "row", "put", "depot_items", "-y", f.ok("row", "get", "depot_items", "depot/a", fmt.Sprint("id=", id)))
	}
	f.ok("row", "put", "depot_items", "-y", "--mode", "update", `{"object": "depot/a", "id": 1, "name": "helo"}`)
	read := f.ok("row", "get", "depot_items", "depot/a", "id=1")
	f.in = strings.Replace(read, "helo", "hello", 1)
	f.exits(exitUsage, "-y", "row", "put", "depot_items")
	f.ok("row", "put", "depot_items", "-y")
	f.exits(exitRefused, "changed", "row", "put", "depot_items", "-y", strings.Replace(read, "helo", "stale", 1))
	f.queries("SELECT name FROM depot_items WHERE id = 1", "hello\n")

	_, version, _ := strings.Cut(strings.TrimSuffix(read, "\"}\n"), `"_version":"`)
	f.exits(exitRefused, "changed", "row", "delete", "depot_items", "depot/a", "id=1", "-y", "--if-version", version)
	f.exits(exitDone, "hello", "row", "delete", "depot_items", "depot/a", "id=1", "-y")
	f.exits(exitNotFound, "no such row", "row", "get", "depot_items", "depot/a", "id=1")
	f.exits(exitNotFound, "no such row", "row", "get", "depot_items", "depot/none", "id=1")
	f.exits(exitUsage, "more than one", "row", "get", "depot_items", "depot/a")
	f.exits(exitUsage, "can be edited", "row", "delete", "depot_visits", "depot/a", "item=1", "-y")

	f.ok("row", "put", "depot", "-y", strings.Replace(f.ok("row", "get", "depot", "depot/a"), `"puts":20`, `"puts":100`, 1))
	f.queries("SELECT object, puts FROM depot", "depot/a,100\n")
	f.exits(exitDone, "was deleted", "row", "delete", "depot", "depot/a", "-y")
	f.queries("SELECT puts, owner, (SELECT count(*) FROM depot_items) FROM depot", "0,nobody,19\n")
}

// numberedItems returns a file with the IDs from 0 to count-1.
func (f *insideFleet) numberedItems(count int, name string) string {
	text := []byte("id,name\n")
	for id := range count {
		text = fmt.Appendf(text, "%d,%s\n", id, name)
	}
	return f.file("items.csv", string(text))
}
