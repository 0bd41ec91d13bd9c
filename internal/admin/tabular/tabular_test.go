package tabular

import (
	"bytes"
	"encoding/json"
	"math"
	"strings"
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/raftfleet/raftfleet/internal/data/relation"
)

func TestParse(t *testing.T) {
	berlin, _ := time.LoadLocation("Europe/Berlin")
	none, points, comma, local := Parser{}, Parser{Points: true}, Parser{Decimal: ',', Points: true}, Parser{Zone: berlin}
	const integer, real, at = relation.Integer, relation.Real, relation.Time
	for _, test := range []struct {
		p          Parser
		t          relation.Type
		text, want string // an error begins with !
	}{
		{none, integer, " +007 ", "7"}, {none, integer, "12.00", "12"}, {none, integer, "1,234,567", "1234567"}, {none, integer, "−1 234", "-1234"},
		{none, integer, "18446744073709551615", "18446744073709551615"}, {none, integer, "18446744073709551616", "!64 bits"},
		{points, integer, "1.000", "!--decimal"}, {points, integer, "1,000", "!--decimal"}, {comma, integer, "1.000", "1000"},
		{none, integer, "1.23457E+15", "!rounded"}, {none, integer, "1.5", "!not an integer"}, {none, integer, "12,34,56", "!groups"},
		{points, real, "1.234", "1.234"}, {none, real, "1.234", "!--decimal"}, {points, real, "1,234", "!--decimal"}, {none, real, "0,125", "0.125"},
		{none, real, "1.234,5", "1234.5"}, {points, real, "1,234.5", "1234.5"}, {comma, real, "1,234", "1.234"}, {comma, real, "1.5", "!groups"},
		{points, real, "12,5", "!--decimal"}, {comma, real, "0.125", "!groups"},
		{points, real, "-Infinity", "-Infinity"}, {none, real, "NaN", "NaN"}, {none, real, "1e-07", "1e-07"}, {points, real, "5%", "!not a number"},
		{none, relation.Boolean, "t", "true"}, {none, relation.Boolean, "FALSE", "false"}, {none, relation.Boolean, "2", "!true or false"},
		{none, at, "2026-01-31 09:30:00.25+01", "2026-01-31T08:30:00.25Z"}, {none, at, "1890-01-31 09:30:00-00:53:28", "1890-01-31T10:23:28Z"},
		{none, at, "2026-01-31t09:30z", "2026-01-31T09:30:00Z"}, {none, at, "2026-01-31 09:30:00 UTC", "2026-01-31T09:30:00Z"},
		{none, at, "2026-01-31 09:30:00", "!--zone"}, {local, at, "2026-07-01", "2026-06-30T22:00:00Z"}, {local, at, "01/02/2026", "!which number"},
		{local, at, "2026-10-25 02:30:00", "!twice"}, {local, at, "2026-03-29 02:30:00", "!does not exist"}, {local, at, "2026-02-30", "!that exists"},
		{local, at, "infinity", "!not a time"}, {none, relation.Blob, `\x00fF`, `\x00ff`}, {none, relation.Blob, "AQ==", "!hexadecimal"},
		{none, relation.List, `{go,"a \"b\", c",NULL,"NULL",two words}`, `["go","a \"b\", c",null,"NULL","two words"]`}, {none, relation.List, "{}", "[]"},
		{none, relation.List, `{\\a\b,C:\temp\,D:\}`, `["\\\\a\\b","C:\\temp\\","D:\\"]`},
		{none, relation.List, "{{1},{2}}", `[["1"],["2"]]`}, {none, relation.List, `{"a}`, "!not JSON"}, {none, relation.Text, " 007 ", " 007 "},
	} {
		v, err := test.p.Text(test.t, []byte(test.text))
		cause, fails := strings.CutPrefix(test.want, "!")
		if got := string(AppendText(nil, test.t, v)); fails != (err != nil) || fails && !strings.Contains(err.Error(), cause) || !fails && got != test.want {
			t.Errorf("%s %q: %q, %v; want %q", test.t, test.text, got, err, test.want)
		}
	}
}

func TestSpreadsheetsGetNoFormulas(t *testing.T) {
	for format, want := range map[Format]string{CSV: "=a,b,c,d\n=1+1,\" @x\",-5,\"\"\n", Spreadsheet: "\ufeff'=a,b,c,d\n'=1+1,' @x,-5,\"\"\n"} {
		var b bytes.Buffer
		w := NewWriter(&b, format)
		w.Begin([]string{"=a", "b", "c", "d"})
		w.Row([]relation.Value{relation.TextOf("=1+1"), relation.TextOf(" @x"), relation.IntegerOf(-5), relation.TextOf("")})
		if w.End(); b.String() != want {
			t.Errorf("%s: %q, want %q", format, &b, want)
		}
	}
}

func FuzzWhatIsWrittenIsReadBack(f *testing.F) {
	f.Add([]byte("a,\"b\"\r\n\xff"), uint64(math.MaxUint64), 1e21)
	f.Add([]byte(""), uint64(1000), 1.234)
	f.Add([]byte("0"), uint64(1<<63), 0.0)
	f.Add([]byte("\ufeff \\."), uint64(1<<50), math.Inf(-1))
	f.Fuzz(func(t *testing.T, text []byte, n uint64, x float64) {
		types := []relation.Type{relation.Text, relation.Blob, relation.Unsigned, relation.Real, relation.Time, relation.Boolean, relation.Text}
		row := []relation.Value{relation.TextOf(text), relation.BlobOf(text), relation.UnsignedOf(n), relation.RealOf(x),
			relation.TimeOf(time.Unix(int64(n)>>4, int64(n%1e9))), relation.BooleanOf(n%2 == 0), {}}
		write := func(format Format) *bytes.Buffer {
			b := new(bytes.Buffer)
			w := NewWriter(b, format)
			w.Types, w.NoHeading = types, true
			w.Begin(make([]string, len(types)))
			w.Row(row)
			w.End()
			return b
		}
		check := func(i int, v relation.Value, err error) {
			if err != nil || !bytes.Equal(v.Append(nil), row[i].Append(nil)) {
				t.Errorf("the %s %v comes back as %v, %v", types[i], row[i], v, err)
			}
		}
		p := Parser{Points: true}
		fields, err := NewCSVReader(write(CSV), ',').Read()
		if err != nil || len(fields) != len(row) || !fields[6].Empty() || fields[0].Empty() {
			t.Fatal(fields, err)
		}
		for i, field := range fields[:6] {
			v, err := p.Text(types[i], field.Text)
			check(i, v, err)
		}
		line, i := write(JSONLines).Bytes(), 0
		if !json.Valid(line) {
			t.Fatalf("%s", line)
		}
		for _, value := range relation.Members(line) {
			v, err := p.JSON(types[i], value)
			check(i, v, err)
			i++
		}
		for records := NewCSVReader(bytes.NewReader(text), ','); err == nil; {
			fields, err = records.Read()
			if err == nil {
				for _, t := range append(types, relation.List) {
					p.Text(t, fields[0].Text)
				}
			}
		}
	})
}
