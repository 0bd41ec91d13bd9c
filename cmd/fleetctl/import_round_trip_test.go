package main

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// misleadingTexts look like something else to a reader of CSV.
var misleadingTexts = []string{`\N`, `C:\new\table`, `\\`, `a\`, `"`, `""`, `"Moby Dick"`, "\"a\n1,b\"", "\n", "\r", "\t", "null", "'=1+1", "object", "{", "\u00a0"}

func TestWhatSQLAndExportWriteIsImportedWithoutOptions(t *testing.T) {
	t.Parallel()
	from := newDepots(t)
	from.generate(rand.New(rand.NewPCG(6, 46)))
	for id, text := range slices.Concat(oddTexts, misleadingTexts) {
		from.stock("depot/texts", item{ID: id, Name: text, Note: &text, Photo: []byte(text), Tags: []string{text}})
		from.stock("depot/"+string(rune('A'+id%26))+string(rune('0'+id/26)), item{Name: text}) // for the state
	}
	want := from.exportedLines()
	exported := func(format string) func(table string) string {
		dir := t.TempDir() + "/export"
		from.ok("export", dir, "--format", format)
		return func(table string) string { return dir + "/" + table + "." + format }
	}
	selected := func(output string) func(table string) string {
		return func(table string) string {
			return from.file("result", from.ok("sql", "-o", output, "SELECT * FROM "+table))
		}
	}
	for name, fileOf := range map[string]func(table string) string{
		"export as CSV": exported("csv"), "export as JSON": exported("jsonl"), "sql as CSV": selected("csv"), "sql as JSON": selected("json"),
	} {
		states, items := fileOf("depot"), fileOf("depot_items")
		t.Run(name, func(t *testing.T) {
			to := newDepots(t)
			to.exits(exitDone, "imported", "import", "depot", states, "-y")
			to.exits(exitDone, "imported", "import", "depot_items", items, "-y")
			if got := to.exportedLines(); !slices.Equal(got, want) {
				t.Errorf("%d lines, want %d: %s", len(got), len(want), firstDifference(got, want))
			}
		})
	}
}

// With few columns, nothing else in the file shows that it is CSV.
func TestTheTextsThatSQLSelectsAreImportedWithoutOptions(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	f := newDepots(t)
	for id, text := range slices.Concat(oddTexts, misleadingTexts) {
		f.stock("depot/a", item{ID: id, Name: text})
		f.in = f.ok("sql", "-o", "csv", "SELECT object, id, name, note FROM depot_items ORDER BY id DESC LIMIT 1")
		f.exits(exitDone, "imported 1 row, of which 1 needed no change", "import", "depot_items", "-", "--mode", "update", "-y")
	}
}
