package dataimport

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/admin/tabular"
	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// A reading is a file, the text and duration of its first row or its first problem, and a part of its warnings.
type reading struct {
	file          string
	options       Options
	want, warning string
}

func checkReadings(t *testing.T, all []reading) {
	t.Helper()
	jobs := &relation.Table{Name: "jobs", Columns: []relation.Column{
		{Name: "id", Type: relation.Integer}, {Name: "text", Type: relation.Text}, {Name: "took", Type: relation.Duration},
	}}
	for _, c := range all {
		c.options.Object, c.options.Findings = "c", new(Findings)
		var got []string
		for row, err := range Text(strings.NewReader(c.file), jobs, c.options) {
			if err != nil {
				got = append([]string{err.Error()}, got...)
				break
			}
			got = append(got, fmt.Sprintf("[%s] %v", row.Cells[1].Bytes, time.Duration(row.Cells[2].Int)))
		}
		if len(got) == 0 || !strings.Contains(got[0], c.want) {
			t.Errorf("%.80q gives %.200q, want %q", c.file, got, c.want)
		}
		warnings := c.options.Findings.Warnings()
		if (len(warnings) == 0) != (c.warning == "") || !strings.Contains(fmt.Sprint(warnings), c.warning) {
			t.Errorf("%.80q warns of %v, want %q", c.file, warnings, c.warning)
		}
	}
}

func TestJSONLinesThatCopyHasWritten(t *testing.T) {
	const either = `{"text":"a\\nb"}` + "\n"
	const copied, plain = `{"text":"\\"a\\" \\\\"}` + "\n", `{"text":"\u00e4\\n"}` + "\n"
	far := strings.Repeat(`{"text":"`+strings.Repeat("x", 1000)+`"}`+"\n", 300)
	text := Options{Format: CopyText}
	checkReadings(t, []reading{
		{either + `\.`, text, "[a\nb]", ""},
		{copied, text, `["a" \]`, ""},
		{`{\n\t"text": "a"}`, text, "[a]", ""},
		{plain, text, `[ä\n]`, ""},
		{either + far + plain, text, "line 302: this is not one JSON object in the text format", ""},
		{either, Options{}, `[a\nb]`, "--format text"},
		{either, Options{Format: JSONLines}, `[a\nb]`, ""},
		{either + plain, Options{}, `[a\nb]`, ""},
		{either + far + plain, Options{}, `[a\nb]`, ""},
		{`{"text":"C:\\Users"}`, Options{}, `[C:\Users]`, ""},
		{copied, Options{}, "--format text", ""},
		{"text\na\n", Options{Format: JSONLines}, "leave out --format json", ""},
	})
}

func TestDurationsWithoutAUnit(t *testing.T) {
	seconds := Options{Parser: tabular.Parser{Unit: time.Second}}
	export := Options{Parser: tabular.Parser{Exported: true}}
	exportInSeconds := Options{Parser: tabular.Parser{Exported: true, Unit: time.Second}}
	checkReadings(t, []reading{
		{"id,took\n1,5400.000000\n", Options{}, "--duration-unit", ""},
		{`{"took":5400.000000}`, Options{}, "--duration-unit", ""},
		{"id,took\n1,5400\n", Options{}, "5.4µs", "line 2, column took: 5400 is read as nanoseconds"},
		{"id,took\n1,5400000000\n", Options{}, "5.4s", "--duration-unit"},
		{"id,took\n1,0\n2,1s\n", Options{}, "0s", ""},
		{`{"took":5400}`, Options{}, "5.4µs", "--duration-unit"},
		{`{"took":60000}` + "\n" + `{"took":2592000000}`, Options{}, "60µs", "line 1, column took"},
		{`{"took":5400000000}`, Options{}, "5.4s", "--duration-unit"},
		{`{"took":0.30000000000000004}`, seconds, "300ms", ""},
		{`{"took":-0.29999999999999993}`, seconds, "-300ms", ""},
		{`{"took":5400}`, export, "5.4µs", ""},
		{`{"took":5400.000000}`, export, "--duration-unit", ""},
		{"id,took\n1,90\n", export, "90ns", "--duration-unit"},
		{"id,took\n1,5400.000000\n", export, "--duration-unit", ""},
		{"id,took\n1,90\n", exportInSeconds, "1m30s", ""},
		{`{"took":2000000000}`, exportInSeconds, "leave out --duration-unit", ""},
		{"id,took\n1,5400.000000\n", seconds, "1h30m0s", ""},
		{`{"took":0.25}`, seconds, "250ms", ""},
	})
}

func TestSpacesAroundFields(t *testing.T) {
	checkReadings(t, []reading{
		{"id, text, took\n1, a, 1s\n", Options{}, "[a] 1s", ""},
		{"id, text, took\n1, a, 1s\n", Options{Format: CSV}, "[a] 1s", ""},
		{"id | text | took\n1  | a b  |\n", Options{}, "[a b] 0s", ""},
		{"id ;text ;took\n1  ;a    ;1s\n", Options{}, "[a] 1s", ""},
		{"id,   text\n1,    \" a, b \"\n", Options{}, "[ a, b ]", ""},
		{"id, text\n1, \\N\n", Options{}, chooseFormat, ""},
		{"id,text\n1, a\n", Options{}, "[ a]", `line 2, column text: " a" keeps the spaces`},
		{"id,text, took\n1,a ,1s\n", Options{Format: CSV}, "[a ]", "keeps the spaces"},
		{"id, text\n1, a\n", Options{Format: CopyText}, "[ a]", "keeps the spaces"},
		{"id,text\n1, a\n", Options{Format: CSV}, "[ a]", ""},
		{"id,text,took\n 1,\" a\", 1s\n", Options{}, "[ a] 1s", ""},
	})
}
