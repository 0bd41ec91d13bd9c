package grouptest

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
)

// complaints is a test that only notes its errors.
type complaints struct {
	testing.TB
	all []string
}

func (c *complaints) Errorf(format string, args ...any) {
	c.all = append(c.all, fmt.Sprintf(format, args...))
}

func pinned[S, A any](command string) *group.Definition[S] {
	d := group.DefineObject("till", func() *S { return new(S) })
	group.Command(d, command, func(*S, A) (group.None, error) { return group.None{}, nil })
	return d
}

func TestPin(t *testing.T) {
	type sale struct{ Price int32 }
	type till struct{ Sales []sale }
	type wider struct {
		Sales []*struct{ Price int }
		Note  string
	}
	type renamed struct{ Sales []struct{ Cents int32 } }
	type text struct{ Sales string }
	declared := pinned[till, sale]("other")
	group.Command(declared, "sell", func(*till, struct{ Cents int32 }) (int, error) { return 0, nil }).Renamed("Price", "Cents")
	dropped := pinned[till, sale]("other")
	group.Command0(dropped, "sell", func(*till) (int, error) { return 0, nil }).Dropped("Price")
	for name, c := range map[string]struct {
		typ  group.Type
		want string
	}{
		"the same":            {pinned[till, sale]("sell"), ""},
		"wider and more":      {pinned[wider, sale]("sell"), ""},
		"renamed":             {pinned[renamed, sale]("sell"), `the field Sales.Price of the state is gone: declare it with Dropped("Sales.Price")`},
		"declared":            {pinned[renamed, sale]("sell").Renamed("Sales.Price", "Cents"), ""},
		"dropped":             {pinned[struct{}, sale]("sell").Dropped("Sales"), ""},
		"another type":        {pinned[text, sale]("sell"), "was []struct and is string"},
		"migrated":            {group.Migrate(pinned[text, sale]("sell"), 1, func(*till) (*text, error) { return new(text), nil }), ""},
		"another command":     {pinned[till, sale]("book"), `command "sell" is gone`},
		"another argument":    {pinned[till, struct{ Cents int32 }]("sell"), `the field Price of the argument of command "sell" is gone`},
		"a declared argument": {declared, ""},
		"a dropped argument":  {dropped, ""},
		"a narrower number":   {pinned[till, struct{ Price int8 }]("sell"), "was int32 and is int8"},
	} {
		file := filepath.Join(t.TempDir(), "testdata", "till.pin")
		Pin(t, pinned[till, sale]("sell"), file)
		b, _ := os.ReadFile(file) // as an editor on Windows saves it
		if err := os.WriteFile(file, []byte("\ufeff"+strings.ReplaceAll(string(b), "\n", " \r\n")), 0o600); err != nil {
			t.Fatal(err)
		}
		got := &complaints{TB: t}
		Pin(got, c.typ, file)
		if len(got.all) != min(1, len(c.want)) || !strings.Contains(strings.Join(got.all, ""), c.want) {
			t.Errorf("%s: %q, want %q", name, got.all, c.want)
		}
		if name == "wider and more" {
			if Pin(got, pinned[till, sale]("sell"), file); !strings.Contains(strings.Join(got.all, ""), "Note") {
				t.Errorf("what was added is not pinned: %q", got.all)
			}
		}
	}
}

func TestPinOfTables(t *testing.T) {
	type sale struct{ Price int }
	type renamed struct{ Cents int }
	type till = group.Definition[int]
	price, cents := func(s sale) int { return s.Price }, func(s renamed) int { return s.Cents }
	file, first := filepath.Join(t.TempDir(), "till.pin"), pinned[int, int]("sell")
	group.Index(group.Table(first, "all sales", price), "by price", price).Unique()
	Pin(t, first, file)
	for i, c := range []struct {
		want    string
		declare func(*till)
	}{
		{"DroppedTables", func(*till) {}},
		{"", func(d *till) { d.DroppedTables("all sales") }},
		{"DroppedIndexes", func(d *till) { group.Table(d, "all sales", price) }},
		{"was (int) and is (uint)", func(d *till) { group.Table(d, "all sales", func(sale) uint { return 0 }).DroppedIndexes("by price") }},
		{"the field Price", func(d *till) { group.Table(d, "all sales", cents).DroppedIndexes("by price") }},
		{"", func(d *till) {
			group.MigrateRows(group.Table(d, "all sales", cents), 1, func(s sale) (renamed, error) { return renamed{s.Price}, nil }).DroppedIndexes("by price")
		}},
		{"version 2", func(d *till) { group.Table(d, "all sales", cents).Renamed("Price", "Cents").DroppedIndexes("by price") }},
	} {
		d, got := pinned[int, int]("sell"), &complaints{TB: t}
		c.declare(d)
		if Pin(got, d, file); len(got.all) != min(1, len(c.want)) || !strings.Contains(strings.Join(got.all, ""), c.want) {
			t.Errorf("build %d: %q, want %q", i, got.all, c.want)
		}
	}
}

func TestPinOfKeyFunctions(t *testing.T) {
	type seat struct {
		Team, User string
		Since      time.Time
		Active     bool
	}
	type wider struct {
		Note, Team, Name string
		Since            time.Time
		Active           bool
	}
	type pair struct{ First, Second string }
	type till = group.Definition[int]
	teamFirst, since := func(s seat) pair { return pair{s.Team, s.User} }, func(s seat) time.Time { return s.Since }
	active, day := func(s seat) bool { return s.Active }, func(s seat) time.Time { return s.Since.Truncate(24 * time.Hour) }
	first := pinned[int, int]("sell")
	group.Index(group.Table(first, "seats", teamFirst), "since", since).Where(active)
	for name, c := range map[string]struct {
		want    string
		declare func(*till)
	}{
		"swapped": {"key function", func(d *till) { group.Table(d, "seats", func(s seat) pair { return pair{s.User, s.Team} }) }},
		"lower case": {"key function", func(d *till) {
			group.Table(d, "seats", func(s seat) pair { return pair{s.Team, strings.ToLower(s.User)} })
		}},
		"trimmed": {"key function", func(d *till) {
			group.Table(d, "seats", func(s seat) pair { return pair{s.Team, strings.TrimSpace(s.User)} })
		}},
		"index": {"new Version", func(d *till) { group.Index(group.Table(d, "seats", teamFirst), "since", day).Where(active) }},
		"filter": {"new Version", func(d *till) {
			group.Index(group.Table(d, "seats", teamFirst), "since", since).Where(func(seat) bool { return true })
		}},
		"a new version": {"", func(d *till) { group.Index(group.Table(d, "seats", teamFirst), "since", day).Where(active).Version(2) }},
		"other fields": {"", func(d *till) {
			group.Table(d, "seats", func(s wider) pair { return pair{s.Team, s.Name} }).Renamed("User", "Name")
		}},
		"a panic": {"", func(d *till) { group.Table(d, "seats", func(seat) pair { panic("no such team") }) }},
	} {
		file, d, got := filepath.Join(t.TempDir(), "till.pin"), pinned[int, int]("sell"), &complaints{TB: t}
		Pin(t, first, file)
		c.declare(d)
		if Pin(got, d, file); len(got.all) != min(1, len(c.want)) || !strings.Contains(strings.Join(got.all, ""), c.want) {
			t.Errorf("%s: %q, want %q", name, got.all, c.want)
		}
	}
}

func TestPinOfAMultiIndex(t *testing.T) {
	type article struct {
		ID   int
		Tags []string
	}
	build := func(most int) *group.Definition[int] {
		d := pinned[int, int]("sell")
		articles := group.Table(d, "articles", func(a article) int { return a.ID })
		group.MultiIndex(articles, "tag", func(a article) []string { return a.Tags[:min(most, len(a.Tags))] })
		return d
	}
	file, got := filepath.Join(t.TempDir(), "till.pin"), &complaints{TB: t}
	Pin(t, build(9), file)
	Pin(t, build(9), file)
	if Pin(got, build(1), file); len(got.all) != 1 || !strings.Contains(got.all[0], "new Version") {
		t.Errorf("a function that drops a key: %q", got.all)
	}
}

func FuzzPins(f *testing.F) {
	f.Add("# a comment\nstate \"1\" .Sales.Price = int32\ncommand \"a b\" . = struct\n")
	f.Fuzz(func(t *testing.T, text string) {
		pins, _ := parsePins("f", text)
		for _, p := range pins {
			if again, err := parsePins("f", p.String()); err != nil || len(again) != 1 || again[0].String() != p.String() {
				t.Fatalf("%q becomes %v, %v", p, again, err)
			}
		}
	})
}
