package dataimport

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/internal/admin/tabular"
	"github.com/raftfleet/raftfleet/internal/data/relation"
)

func TestTheTextFormatOfCopy(t *testing.T) {
	for field, want := range map[string]string{
		`\N`: "NULL", ``: "", `\\N`: `\N`, `a\N`: "aN", `\Na`: "Na", `"Moby Dick"`: `"Moby Dick"`, `"open`: `"open`, ` a `: " a ",
		`\b\f\n\r\t\v\\`: "\b\f\n\r\t\v\\", `\101\7\0601\8`: "A\a018", `\x41\x9z\xg\x414`: "A\tzxgA4", `\303\244`: "ä", `\q\|\,`: "q|,",
		"a\\\nb": "a\nb", `\\.`: `\.`,
	} {
		for _, separator := range []string{"\t", "|", ",", ";"} {
			text := strings.Join([]string{"body", "id\r\n" + field, "1\r\nlast", "2\r\n\r\n\\.\r\n"}, separator)
			if got := read(text, Options{Object: "c", Format: CopyText}); !slices.Equal(got, []string{"c|1|" + want + "|?", "c|2|last|?"}) {
				t.Errorf("%q gives %q, want %q", text, got, want)
			}
		}
	}
	for rows, want := range map[string]string{
		"1\ta\\":         "line 2: field 2 ends with a backslash",
		"1\ta\\.\n":      `line 2: field 2 has \.`,
		"\\.\n1\ta\n":    "line 2: the file goes on after",
		"\\N\t\\N\n":     "line 2, column id: it is part of the key",
		"1\t\\344\n":     "line 2, column body: the text is not UTF-8",
		"1\t\"a\tb\"\n":  "line 2: the heading has 2 fields",
		"1\ta\\\nb\nx\t": "line 4, column id",
	} {
		if got := read("id\tbody\n"+rows, Options{Object: "c", Format: CopyText}); !strings.HasPrefix(got[len(got)-1], want) {
			t.Errorf("%q gives %q, want %q", rows, got, want)
		}
	}
}

func TestAFileThatCouldHaveEitherFormatNeedsAnOption(t *testing.T) {
	// With | for the separator, each has the value of the first row in CSV and in the text format, and the separators that make it doubtful.
	for rows, want := range map[string][3]string{
		"1|\\N\n":                   {`\N`, "NULL", ",;\t|"},
		"1|two\\nlines\n":           {`two\nlines`, "two\nlines", ",;\t|"},
		"1|a\\\\b\n":                {`a\\b`, `a\b`, ",;\t|"},
		"1|\"As I\n2|said 27\"\n":   {"As I\n2|said 27", `"As I`, ",;\t|"},
		"1|\\101\n":                 {`\101`, "A", ";\t|"},
		"1|\"Moby Dick\"\n":         {"Moby Dick", `"Moby Dick"`, ";\t|"},
		"1|\n":                      {"NULL", "", ";\t|"},
		"1|\"two\nlines\"\n":        {"two\nlines", `"two`, ""},
		"1|\"Hi\nthanks|Bob\"\n":    {"Hi\nthanks|Bob", `"Hi`, ""},
		"1|C:\\new\n2|\"a|b\"\n":    {`C:\new`, "C:\new", ""},
		"1|\\N\n2|\"a|b\"\n":        {`\N`, "NULL", ",;\t|"},
		"1|a \"quoted\" word\n2|x|": {`a "quoted" word`, `a "quoted" word`, ""},
	} {
		for _, separator := range []string{",", ";", "\t", "|"} {
			text := strings.ReplaceAll("id|body\n"+rows, "|", separator)
			first := func(f Format) string { return read(text, Options{Object: "c", Format: f})[0] }
			row := func(body string) string { return "c|1|" + strings.ReplaceAll(body, "|", separator) + "|?" }
			if first(CSV) != row(want[0]) || first(CopyText) != row(want[1]) {
				t.Errorf("%q gives %q and %q, want %q", text, first(CSV), first(CopyText), want[:2])
			}
			stops := strings.HasPrefix(first(""), "line 2, column body") && strings.HasSuffix(first(""), chooseFormat)
			if doubtful := strings.Contains(want[2], separator); stops != doubtful || !stops && first("") != first(CSV) {
				t.Errorf("without a format, %q gives %q", text, first(""))
			}
		}
	}
}

func TestRelease5WroteBackslashesWithoutQuotes(t *testing.T) {
	const rows = "c,1,\\N\nc,2,C:\\new\nc,3,\"a,b\"\n"
	if got := read("object,id,body\n"+rows, Options{}); !slices.Equal(got, []string{`c|1|\N|?`, `c|2|C:\new|?`, "c|3|a,b|?"}) {
		t.Errorf("%q", got)
	}
	if got := read("object,id,body\nc,1,\\N\n", Options{}); !strings.HasSuffix(got[0], chooseFormat) {
		t.Errorf("a file that COPY could have written gives %q", got)
	}
}

func TestErrorsOfCSVNameTheOtherFormat(t *testing.T) {
	for _, rows := range []string{"1\t\"open\n", "1\t\"As I\" said\n", "1\ta\\\tb\n", "\\.\n"} {
		if got := read("id\tbody\n"+rows, Options{Object: "c"}); len(got) != 1 || !strings.Contains(got[0], "--format text") {
			t.Errorf("%q gives %q", rows, got)
		}
	}
}

func TestADoubtfulFieldIsFoundFarFromTheHeading(t *testing.T) {
	text := "id,body\n" + strings.Repeat("1,"+strings.Repeat("x", 1000)+"\n", 300)
	for last, want := range map[string]string{"2,\"a\n3,b\"\n": "line 302, column body: its quotes", "2,\"a\nb\"\n": "c|2|a\nb"} {
		if got := read(text+last, Options{Object: "c"}); !strings.HasPrefix(got[300], want) {
			t.Errorf("%q gives %q", last, got[300])
		}
	}
}

func TestLinesAboveTheHeading(t *testing.T) {
	const file = "id,body,is_draft\n9,text,t\n"
	for above, problemLine := range map[string]int{
		"All posts\n\n": 0, "All posts, as of today,,\n,,\n": 0, "\"Posts, all\"\nExported:,yesterday\n": 0, "sep=,\n": 0, "Posts of 2026\n": 0,
		"id,body\n1,text\n": 1, "1,text,f\n": 1, "Posts\n1, text, f\n": 2, "x1,text,f\n": 1, "apple,1\n": 1, "apple, 1\n": 1, "7\n": 1, "7,,\n": 1,
		"1;text\n": 1, "a\tb\n": 1, "body\napple\n": 2, "\"Posts\n1,text\"\n": 1,
	} {
		found, lines := new(Findings), strings.Count(above, "\n")
		got := read(above+file, Options{Object: "c", Findings: found})
		switch {
		case problemLine == 0 && (!slices.Equal(got, []string{"c|9|text|true"}) || len(found.Title) == 0 || found.Title[0].Line != 1):
			t.Errorf("the title %q gives %q and %v", above, got, found.Title)
		case problemLine == 0:
		case len(got) != 1 || !strings.HasPrefix(got[0], fmt.Sprintf("line %d: it could be data", problemLine)):
			t.Errorf("%q gives %q", above, got)
		case !strings.HasSuffix(got[0], fmt.Sprint("--skip-lines ", lines)):
			t.Errorf("%q has the wrong remedy: %s", above, got[0])
		}
		for _, end := range []string{"\n", "\r\n", "\r"} {
			got = read(strings.ReplaceAll(above+file+"x,,\n", "\n", end), Options{Object: "c", SkipLines: lines})
			if !slices.EqualFunc(got, []string{"c|9|text|true", fmt.Sprintf("line %d, column id", lines+3)}, strings.HasPrefix) {
				t.Errorf("skipping %q gives %q", above, got)
			}
		}
	}
	if got := read(file, Options{Object: "c", SkipLines: 2}); len(got) != 1 || !strings.HasPrefix(got[0], "nothing is left") {
		t.Errorf("skipping all lines gives %q", got)
	}
}

func TestSpacesAroundAnObjectAreNoPartOfItsName(t *testing.T) {
	for _, text := range []string{"id,object\n1, a b \n", "id,object\n1,\"\u00a0a b\t\"\n", `{"id":1,"object":" a b "}`} {
		if got := read(text, Options{ObjectPrefix: "c/"}); !slices.Equal(got, []string{"c/a b|1|?|?"}) {
			t.Errorf("%q gives %q", text, got)
		}
	}
}

func TestALikelyMeaningComesWithAWarning(t *testing.T) {
	for text, want := range map[string]string{
		"object,id,body\nc,1,\"a,b\"\nc,2,\\N\n":         `line 3, column body: \N is read as text`,
		"id,body,object\n1,\"Moby Dick\",c\n":            "line 2, column body: its quotes are dropped",
		"id,body,object\n1,\"Moby Dick\",c\n2,\"a,b\",c": "",
		"\"id\",\"body\",object\n1,\"Moby Dick\",c\n":    "",
		"\ufeffid,body,object\n1,\"Moby Dick\",c\n":      "",
		"id,body,object\n1,\"\",c\n2,\"a \"\"b\"\"\",c":  "",
		"object,id,body\nc,1,\"a,b\"\nc,2,\"\\N\"\n":     "",
	} {
		found, chosen := new(Findings), new(Findings)
		if got := read(text, Options{Findings: found}); !slices.Equal(got, read(text, Options{Findings: chosen, Format: CSV})) || chosen.Doubt != nil {
			t.Errorf("%q gives %q, and %v with a format", text, got, chosen.Doubt)
		}
		if (found.Doubt == nil) != (want == "") || want != "" && !strings.HasPrefix(found.Doubt.Error(), want) {
			t.Errorf("%q warns of %v, want %q", text, found.Doubt, want)
		}
	}
}

func TestWhatTheWriterWritesIsReadWithoutOptionsOrWarnings(t *testing.T) {
	table := &relation.Table{Name: "notes", Columns: []relation.Column{
		{Name: "id", Type: relation.Integer}, {Name: "a", Type: relation.Text, Null: true}, {Name: "b", Type: relation.Text, Null: true},
	}}
	parts := []string{"\n", "\n", "\r", "\r\n", ",", ",", ",", `"`, `\`, `\N`, `\.`, ";", "\t", "|", " ", "x", "2", "\ufeff", ";object;id;a;b;"}
	random := rand.New(rand.NewPCG(6, 3))
	for range 5000 {
		columns := random.Perm(4)[:2+random.IntN(3)] // 3 is the object
		if !slices.Contains(columns, 3) {
			columns[0] = 3
		}
		var file strings.Builder
		var names, want, got []string
		for _, c := range columns {
			names = append(names, []string{"id", "a", "b", "object"}[c])
		}
		w := tabular.NewWriter(&file, tabular.CSV)
		w.Begin(names)
		for range 1 + random.IntN(2) {
			all := []relation.Value{relation.IntegerOf(1), {}, {}, relation.TextOf([]byte("c/1"))}
			for i := 1; i <= 2; i++ {
				for n := random.IntN(6); n > 0; n-- {
					all[i] = relation.TextOf(append(all[i].Bytes, parts[random.IntN(len(parts))]...))
				}
			}
			var row []relation.Value
			cells := []relation.Value{relation.Absent, relation.Absent, relation.Absent, {}}
			for _, c := range columns {
				row, cells[c] = append(row, all[c]), all[c]
			}
			w.Row(row)
			want = append(want, fmt.Sprint("c/1", cells[:3]))
		}
		w.End()
		found := new(Findings)
		for row, err := range Text(strings.NewReader(file.String()), table, Options{Findings: found}) {
			if err != nil {
				t.Fatalf("%q: %v", &file, err)
			}
			got = append(got, fmt.Sprint(row.Object, row.Cells))
		}
		if !slices.Equal(got, want) || found.Doubt != nil {
			t.Fatalf("%q gives %q and %v, want %q", &file, got, found.Doubt, want)
		}
	}
}

func TestOnlyShortFieldsCanNameColumns(t *testing.T) {
	if got := read("id"+strings.Repeat("-", 1000)+"\n1\n", Options{Object: "c"}); !strings.HasPrefix(got[0], "the file has no heading") {
		t.Errorf("%q", got)
	}
	long := strings.Repeat("word ", 100) + "end"
	if got := read(long+"\n1\n", Options{Object: "c", Columns: map[string]string{long: "id"}}); !slices.Equal(got, []string{"c|1|?|?"}) {
		t.Errorf("%q", got)
	}
}
