package dataimport

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf16"

	"github.com/raftfleet/raftfleet/internal/admin/tabular"
	"github.com/raftfleet/raftfleet/internal/data/relation"
)

var posts = &relation.Table{Name: "posts", Key: []string{"ID"}, Columns: []relation.Column{
	{Name: "id", Field: "ID", Type: relation.Integer}, {Name: "body", Field: "Body", Type: relation.Text, Null: true}, {Name: "is_draft", Field: "IsDraft", Type: relation.Boolean},
}}

func read(text string, o Options) (lines []string) {
	for row, err := range Text(strings.NewReader(text), posts, o) {
		if err != nil {
			lines = append(lines, err.Error())
			continue
		}
		line := row.Object
		for i, v := range row.Cells {
			line += "|" + map[relation.Class]string{relation.NullClass: "NULL", relation.AbsentClass: "?"}[v.Class] + string(tabular.AppendText(nil, posts.Columns[i].Type, v))
		}
		lines = append(lines, line)
	}
	return lines
}

func TestFilesAsPeopleSaveThem(t *testing.T) {
	const clean = "object,id,body,is_draft\nc/1,1,\"a \"\"b\"\"\",t\nc/2,2,,f\nc/1,3,\"\",\n"
	want := []string{`c/1|1|a "b"|true`, "c/2|2|NULL|false", "c/1|3||NULL"}
	wide := "\xff\xfe"
	for _, unit := range utf16.Encode([]rune(strings.ReplaceAll(clean, ",", "\t"))) {
		wide += string([]byte{byte(unit), byte(unit >> 8)})
	}
	for name, text := range map[string]string{
		"clean": clean, "semicolons": "sep=;\n" + strings.ReplaceAll(clean, ",", ";"), "bars": strings.ReplaceAll(strings.Replace(clean, "body", `"body"`, 1), ",", "|"),
		"UTF-16":          wide,
		"byte order mark": "\ufeff" + clean, "CRLF": strings.ReplaceAll(clean, "\n", "\r\n"), "CR": strings.ReplaceAll(clean, "\n", "\r"),
		"headings": strings.Replace(clean, "object,id,body,is_draft", `OBJECT, Id ,"Body",Is Draft`, 1), "no last line end": strings.TrimSpace(clean),
		"empty lines": "\n" + strings.ReplaceAll(clean, "\n", "\n\n,,,\n \n"), "title": "Body\nAll posts, as of today,,\n,,,\n" + clean,
		"spare columns": strings.ReplaceAll(clean, "\n", ",,\n"),
		"JSON Lines": "\ufeff" + `{"object":"c/1","id":1,"body":"a \"b\"","isDraft":true}` + "\r\n\n" + `{"ID":"2","object":"c/2","body":null,"is_draft":false}` + "\n" +
			`{"object":"c/1","id":3.0,"body":"","is_draft":null}`,
	} {
		if got := read(text, Options{}); !slices.Equal(got, want) {
			t.Errorf("%s: %q", name, got)
		}
	}
}

func TestOptionsNameObjectsAndColumns(t *testing.T) {
	o := Options{ObjectColumn: "id", ObjectPrefix: "post/", Columns: map[string]string{"text": "body", "Note": ""}}
	if got := read("ID,Text,note\n7,\"a\r\nb\",x\n", o); !slices.Equal(got, []string{"post/7|7|a\r\nb|?"}) {
		t.Errorf("%q", got)
	}
}

func TestProblemsNameTheirPlace(t *testing.T) {
	for text, want := range map[string][]string{
		"object,id,body\nc,1,\"a\nb\"\nc,x,\xe4\n,3,c\nc,,c\nc,5\nc,6,a,b\nobject,id,body\nc,7,\"open\n": {
			"c|1|a\nb|?", `line 4, column id: "x" is not an integer`, "line 4, column body: the text is not UTF-8", "line 5, column object: it does not name",
			"line 6, column id: it is part of the key", "line 7: the heading has 3 fields", "line 8: the heading has 3 fields", "line 9: it repeats", "line 10: field 3 begins with a quote",
		},
		"object,id,bdy\nc,1,a\n": {`line 1: posts has no column "bdy"`}, "id,body\n1,a\n": {`line 1: the heading has no column "object"`},
		"object,id,ID\n": {"line 1: the heading has the column"}, "c,1,a\n": {"the file has no heading"}, "[{}]": {"the file is a JSON array"},
		"object,id,\nc,1,x\n": {"line 2: field 3 has no heading"}, "PK\x03\x04": {"the file is a workbook"},
		`{"object":"c","id":1,"id":2}` + "\n{\n" + `{"object":"c","id":[]}`: {"line 1, column id: it occurs twice", "line 2: this is not one whole", "line 3, column id: [] does not fit"},
	} {
		if got := read(text, Options{}); !slices.EqualFunc(got, want, strings.HasPrefix) {
			t.Errorf("%q gives %q, want %q", text, got, want)
		}
	}
}

func FuzzText(f *testing.F) {
	f.Add("t\nobject;id;body\nc;1;\"a\"\"\"\n")
	f.Add(`{"object":"c","id":1,"_version":"a"}`)
	f.Add("object\tid\tbody\nc\t1\t\\x4\\101\\\n\n\\.\n")
	f.Fuzz(func(t *testing.T, text string) {
		for _, format := range []Format{"", CSV, CopyText} {
			for row, err := range Text(strings.NewReader(text), posts, Options{Format: format}) {
				if err == nil && (row.Object == "" || row.Cells[0].Class == relation.AbsentClass) {
					t.Errorf("%+v", row)
				}
			}
		}
	})
}

var errLost = errors.New("the answer is lost")

// flakySink remembers the last batch of each key, as an object does. At random, it fails before or after a change, or finds the change too large.
type flakySink struct {
	random  *rand.Rand
	keys    map[string]lastBatch // by key and object
	applied map[string][]int64   // by object
}

type lastBatch struct {
	number uint64
	rows   int
}

func (s *flakySink) Edit(_ context.Context, e relation.Edit) (outcomes []relation.Outcome, err error) {
	busy := relation.Outcome{Problems: []relation.Problem{{Row: -1, Retry: true}}}
	for _, c := range e.Changes {
		if c.Rows > relation.MaxChangeRows || len(e.Changes) > relation.MaxChanges {
			return nil, errors.New("too large")
		}
		skips, last := s.random.IntN(4) == 0, s.keys[e.Key+c.Object]
		if e.Batch == last.number && c.Rows != last.rows || e.Batch > last.number && c.Rows > 100 && s.random.IntN(3) > 0 {
			outcomes = append(outcomes, relation.Outcome{Problems: []relation.Problem{{Split: true}}})
			continue
		}
		for row := make([]relation.Value, len(posts.Columns)); !skips && e.Batch > last.number && len(c.Cells) > 0; {
			c.Cells, _ = relation.ReadRow(row, c.Cells)
			s.applied[c.Object] = append(s.applied[c.Object], row[0].Int)
			s.keys[e.Key+c.Object] = lastBatch{e.Batch, c.Rows}
		}
		if outcomes = append(outcomes, relation.Outcome{}); skips || s.random.IntN(4) == 0 {
			outcomes[len(outcomes)-1] = busy
		}
	}
	if s.random.IntN(8) == 0 {
		return nil, errLost
	}
	return outcomes, nil
}

func TestAnInterruptedImportAppliesEachRowOnceAndInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var text strings.Builder
		text.WriteString("object,id\n")
		want := make(map[string][]int64)
		for id := range int64(12_000) {
			object := fmt.Sprint("c/", id%3, "/", id/9000*id) // at first three objects, and then one for each row
			fmt.Fprintf(&text, "%s,%d\n", object, id)
			want[object] = append(want[object], id)
		}
		sink := &flakySink{rand.New(rand.NewPCG(1, 2)), map[string]lastBatch{}, map[string][]int64{}}
		im := Import{Sink: sink, Table: posts, Mode: relation.Insert, Patience: time.Hour, Retriable: func(error) bool { return sink.random.IntN(2) == 0 }}
		im.Rows = func(yield func(*Row, error) bool) { Text(strings.NewReader(text.String()), posts, Options{})(yield) }
		saved, runs := Progress{ID: "x"}, 0
		for err := errLost; err != nil; runs++ {
			p := saved
			err = im.Run(t.Context(), &p, func() error {
				if sink.random.IntN(3) == 0 { // it is killed before it has saved
					return errLost
				}
				saved = p
				return nil
			})
			if err != nil && err != errLost {
				t.Fatal(err)
			}
		}
		if runs < 3 || saved.Rows != 12_000 || saved.Line != 12_001 || fmt.Sprint(sink.applied) != fmt.Sprint(want) {
			t.Errorf("after %d runs: %+v, %d objects", runs, saved, len(sink.applied))
		}
	})
}

// refusingSink takes changes of at most two rows, and refuses those that begin with one ID.
type refusingSink struct {
	refused int64
	applied int
}

func (s *refusingSink) Edit(_ context.Context, e relation.Edit) ([]relation.Outcome, error) {
	outcomes, row := make([]relation.Outcome, len(e.Changes)), make([]relation.Value, len(posts.Columns))
	for i, c := range e.Changes {
		_, _ = relation.ReadRow(row, c.Cells)
		if c.Rows > 2 || row[0].Int == s.refused {
			outcomes[i].Problems = []relation.Problem{{Split: c.Rows > 2, Message: "refused"}}
		} else {
			s.applied += c.Rows
		}
	}
	return outcomes, nil
}

func TestAStoppedImportCountsTheRowsOfItsLastBatch(t *testing.T) {
	for refused, want := range map[int64]int{1: 5, 2: 2, 4: 4} { // a whole change, a first half, and a second half
		sink, p := &refusingSink{refused: refused}, Progress{ID: "x"}
		im := Import{Sink: sink, Table: posts, Mode: relation.Insert}
		im.Rows = Text(strings.NewReader("object,id\na,1\nb,2\nb,3\nb,4\nb,5\nc,6\n"), posts, Options{})
		problems, _ := errors.AsType[Problems](im.Run(t.Context(), &p, func() error { return nil }))
		if !problems.Certain() || p.Rows != 0 || p.Partial != want || sink.applied != want {
			t.Errorf("row %d is refused: %+v and %d problems, with %d rows applied; want %d", refused, p, len(problems), sink.applied, want)
		}
	}
}
