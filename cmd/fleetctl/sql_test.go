package main

import (
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"filippo.io/age"
)

// exactly returns a query whose lines have the class and the bytes of each cell of another one. Versions of SQLite differ only in the last digits
// that they print of a real.
func exactly(columns int, query string) string {
	var names, cells []string
	for i := range columns {
		c := fmt.Sprint("c", i)
		names, cells = append(names, c), append(cells, fmt.Sprintf("typeof(%s) || hex(iif(typeof(%[1]s) = 'real', printf('%%.12e', %[1]s), %[1]s))", c))
	}
	return fmt.Sprintf("WITH q(%s) AS (%s) SELECT %s FROM q", strings.Join(names, ", "), query, strings.Join(cells, " || '/' || "))
}

func randomCondition(r *rand.Rand) string {
	name := "'" + oneOf(r, depotNames...) + "'"
	compare := oneOf(r, " = ", " < ", " >= ", " <> ", " > ", " <= ")
	return oneOf(r, "object"+compare+name, "object IN ("+name+", 'other', 'none')", "object LIKE 'depot/%'", "object GLOB 'depot/a*'",
		"object = 'DEPOT/A' COLLATE NOCASE", "id"+compare+fmt.Sprint(r.IntN(40)), "id"+compare+oneOf(r, "'7'", "7.5", "NULL", "'x'"), "id BETWEEN -3 AND 12",
		"name"+compare+"'ann'", "count"+compare+"5", "price"+compare+"2", "sold", "note IS NULL", "added_at > datetime('2020-01-01')")
}

func sampleQueries(r *rand.Rand) []string {
	all := []string{
		exactly(14, "SELECT * FROM depot_items"), exactly(3, "SELECT * FROM depot"), exactly(4, "SELECT * FROM depot_visits"),
		exactly(6, "SELECT * FROM depot_changes"), exactly(5, "SELECT * FROM kv"), exactly(1, "SELECT count(*) FROM depot_empty"),
		exactly(1, "SELECT count(*) FROM depot"),
		exactly(3, "SELECT object, puts, count(*) FROM depot JOIN depot_visits USING (object) GROUP BY 1"),
		exactly(3, "SELECT object, id, sum(secret) OVER (PARTITION BY object ORDER BY id) FROM depot_items"),
		exactly(2, "SELECT i.id, hex(t.value) FROM depot_items AS i, json_each(tags) AS t WHERE instr(tags, 'u0000') = 0"),
		exactly(2, "SELECT date(added_at), unixepoch(origin ->> 'Since') FROM depot_items"),
		exactly(2, "SELECT a.id, b.object FROM depot_items a LEFT JOIN depot_items b ON a.id = b.id AND b.object = 'other' WHERE a.object = 'depot/a'"),
	}
	for range 20 {
		where := randomCondition(r) + oneOf(r, " AND ", " AND ", " OR ") + randomCondition(r)
		all = append(all, exactly(3, oneOf(r, "SELECT object, id, name", "SELECT count(*), sum(id), max(count)")+" FROM depot_items WHERE "+where))
	}
	return all
}

func sortedLines(text string) []string { return slices.Sorted(strings.Lines(text)) }

func TestSQLGivesTheSameResultsEverywhere(t *testing.T) {
	t.Parallel()
	r, f, dir := rand.New(rand.NewPCG(1, 46)), newDepots(t), t.TempDir()
	f.generate(r)
	_, err := f.host.AddConsensusGroups(t.Context(), slices.Values([]string{"depot/unused"}), 1, depots)
	f.must(err)
	key, err := age.GenerateHybridIdentity()
	f.must(err)
	public, private := f.file("public", key.Recipient().String()), f.file("private", key.String())
	f.ok("backup", "create", dir+"/full.backup", "--recipients", public)
	f.generate(r)
	f.ok("backup", "create", dir+"/next.backup", "--recipients", public, "--since", dir+"/full.backup")
	saved := []string{"--backup", dir + "/next.backup", "--identity", private}
	f.ok("export", dir+"/live.sqlite")
	f.ok(append([]string{"export", dir + "/saved.sqlite"}, saved...)...)

	_, absent := exec.LookPath("sqlite3")
	for _, query := range append(sampleQueries(r), ".tables", ".columns depot_items") {
		sql := []string{"sql", "-o", "csv", "--no-headers", query}
		run := func(flags ...string) string {
			if strings.Contains(query, "'x'") {
				return f.exits(exitDone, "warning: id has the type integer", append(sql, flags...)...)
			}
			return f.ok(append(sql, flags...)...)
		}
		want := sortedLines(run())
		results := map[string]string{"--read-all": run("--read-all"), "--backup": run(saved...)}
		for _, file := range []string{"live.sqlite", "saved.sqlite"} {
			if absent == nil && query[0] != '.' {
				out, err := exec.Command("sqlite3", "-init", os.DevNull, "-batch", filepath.Join(dir, file), query).Output()
				f.must(err)
				results[file] = string(out)
			}
		}
		for how, got := range results {
			if got := sortedLines(got); !slices.Equal(got, want) {
				t.Errorf("%s\nwith %s gives %d lines, and live %d: %s", query, how, len(got), len(want), firstDifference(got, want))
			}
		}
	}
	f.exits(exitUsage, "--identity", "sql", "--backup", dir+"/next.backup", "SELECT 1")
	if absent != nil {
		t.Skip("the results were not compared with those of sqlite3: ", absent)
	}
}

func firstDifference(got, want []string) string {
	for i := range min(len(got), len(want)) {
		if got[i] != want[i] {
			return fmt.Sprintf("got\n%swant\n%s", got[i], want[i])
		}
	}
	return "one has more lines"
}

func TestExitCodesOfSQLAndExport(t *testing.T) {
	t.Parallel()
	f, dir := newDepots(t), t.TempDir()
	f.generate(rand.New(rand.NewPCG(2, 46)))
	f.exits(exitUsage, ".tables", "sql", "SELECT * FROM absent")
	f.exits(exitUsage, "syntax error", "sql", "SELEKT 1")
	f.exits(exitUsage, "", "sql", "DELETE FROM depot_items")
	f.exits(exitUsage, "--backup", "sql", "--identity", "key", "SELECT 1")
	f.exits(exitNotFound, "depot_items", "sql", ".columns nothing")
	f.exits(exitNotFound, "depot_items", "export", dir+"/none", "--table", "nothing")
	f.exits(exitUsage, "exists", "export", dir)
	f.exits(exitUsage, "not a backup", "sql", "--backup", f.file("text", "hello"), "SELECT 1")

	f.ok("backup", "create", dir+"/whole.backup")
	whole, err := os.ReadFile(dir + "/whole.backup")
	f.must(err)
	cut := f.file("cut.backup", string(whole[:len(whole)-1]))
	f.exits(exitUnhealthy, "--partial", "sql", "--backup", cut, "SELECT count(*) FROM depot")
	f.exits(exitUnhealthy, "--partial", "export", dir+"/cut.sqlite", "--backup", cut)
	f.exits(exitDone, "may lack groups", "sql", "--backup", cut, "--partial", "SELECT count(*) FROM depot")

	for _, format := range []string{"sqlite", "csv"} {
		if code, errs := f.interrupted(1, "export", dir+"/interrupted", "--format", format); code != exitInterrupted {
			t.Errorf("an interrupted export: exit %d, %s", code, errs)
		}
	}
	if left, err := os.ReadDir(dir); len(left) != 1 || err != nil {
		t.Errorf("exports that have failed leave %v, %v", left, err)
	}
}

func TestSQLShell(t *testing.T) {
	t.Parallel()
	f := newDepots(t)
	f.generate(rand.New(rand.NewPCG(3, 46)))
	f.in = ".tables\nSELECT ';' ||\n'x';\nSELECT 6 * 7"
	if out := f.ok("sql"); !strings.Contains(out, "depot_items") || !strings.Contains(out, ";x\n") || !strings.Contains(out, "42") {
		t.Errorf("a script gives %s", out)
	}

	f.terminal = true
	session := func(talk func(screen *stream, press func(keys string))) {
		screen, done := newStream(), make(chan int)
		in, keyboard := io.Pipe()
		defer keyboard.Close()
		a := f.app(screen, screen)
		a.in = in
		go func() { done <- execute(t.Context(), a, []string{"sql"}) }()
		screen.await(t, "sql> ", 1)
		talk(screen, func(keys string) {
			_, err := io.WriteString(keyboard, keys)
			f.must(err)
		})
		if code := <-done; code != exitDone {
			t.Errorf("the shell ends with %d", code)
		}
	}
	session(func(screen *stream, press func(string)) {
		press("SELECT count(*) * 1111\r")
		screen.await(t, "...> ", 1)
		press("FROM depot;\r")
		screen.await(t, "6666", 1)
		press("SELECT * FROM absent;\r")
		screen.await(t, "no such table", 1)
		// The first page of the result shows that the query runs.
		press("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT i * 7 FROM n WHERE i <= 1000;\r")
		screen.await(t, "7000", 1)
		press("\x03")
		screen.await(t, "interrupted", 1)
		press("SELECT 'abandoned\x03SELECT 111 * 111;\r")
		screen.await(t, "12321", 1)
		press("\x04")
	})
	session(func(screen *stream, press func(string)) {
		press("\x1b[A\r") // the last line of the earlier session
		screen.await(t, "12321", 1)
		press(".quit\r")
	})
}
