package grouptest

import (
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/group"
)

type subscriber struct{ Mail, Age string }

// subscribers returns a build. key is nil for one without the index, and migrate for one with the first rows.
func subscribers[R any](key func(R) string, migrate func(subscriber) (R, error), options string) group.Type {
	d := group.DefineObject("list", func() *struct{} { return new(struct{}) })
	table := group.Table(d, "rows", func(R) int { return 1 })
	if migrate != nil {
		group.MigrateRows(table, 1, migrate)
	}
	if key == nil {
		return d
	}
	x := group.GlobalIndex(table, "mail", key)
	for option := range strings.FieldsSeq(options) {
		switch option {
		case "unique":
			x.Unique()
		case "dropped":
			x.Dropped()
		case "version":
			x.Version(2)
		case "same":
			x.SameKeysSince(1)
		}
	}
	return d
}

func TestPinOfGlobalIndexes(t *testing.T) {
	type retyped struct {
		Mail string
		Age  int
	}
	type replaced struct {
		Mail  string
		Years int
	}
	type moved struct{ Address, Age string }
	mail := func(s subscriber) string { return s.Mail }
	folded := func(s subscriber) string { return strings.ToLower(s.Mail) }
	trim := func(s subscriber) (subscriber, error) { return subscriber{s.Mail, strings.TrimSpace(s.Age)}, nil }
	fold := func(s subscriber) (subscriber, error) { return subscriber{folded(s), s.Age}, nil }
	retype := func(s subscriber) (retyped, error) { return retyped{s.Mail, len(s.Age)}, nil }
	move := func(s subscriber) (moved, error) { return moved{s.Mail, s.Age}, nil }
	replace := func(s subscriber) (replaced, error) {
		years, err := strconv.Atoi(s.Age)
		return replaced{s.Mail, years}, err
	}
	none, unique, lagging := subscribers[subscriber](nil, nil, ""), subscribers(mail, nil, "unique"),
		subscribers(mail, nil, "")
	type builds = []group.Type
	for name, c := range map[string]struct {
		builds builds
		want   string
	}{
		"added":                 {builds{none, unique, unique}, ""},
		"lagging removed":       {builds{lagging, none}, ""},
		"dropped, then removed": {builds{unique, subscribers(mail, nil, "unique dropped"), none}, ""},
		"unique removed":        {builds{unique, none}, "Dropped() first"},
		"no longer unique":      {builds{unique, subscribers(mail, nil, "version")}, "no longer Unique"},
		"made unique":           {builds{lagging, unique}, "has become Unique"},
		"other keys":            {builds{lagging, subscribers(folded, nil, "")}, "have changed"},
		"a new version":         {builds{lagging, subscribers(folded, nil, "version")}, ""},
		"other keys after that": {
			builds{lagging, subscribers(folded, nil, "version"), subscribers(mail, nil, "version")}, "have changed",
		},
		"a migration":         {builds{lagging, subscribers(mail, trim, "")}, "SameKeysSince(1)"},
		"the same keys":       {builds{lagging, subscribers(mail, trim, "same")}, ""},
		"a promise withdrawn": {builds{subscribers(mail, trim, "same"), subscribers(mail, trim, "")}, "SameKeysSince(1)"},
		"a late promise":      {builds{subscribers(mail, trim, ""), subscribers(mail, trim, "same")}, "SameKeysSince(2)"},
		"a false promise":     {builds{lagging, subscribers(mail, fold, "same")}, "changes the keys of a sample row"},
		"a replaced field": {
			builds{lagging, subscribers(func(r replaced) string { return r.Mail }, replace, "same")}, "",
		},
		"a retyped field": {
			builds{lagging, subscribers(func(r retyped) string { return r.Mail }, retype, "same")}, "old nodes and clients",
		},
		"a moved key": {
			builds{lagging, subscribers(func(r moved) string { return r.Address }, move, "same")}, "old nodes and clients",
		},
	} {
		file, seen := filepath.Join(t.TempDir(), "list.pin"), &complaints{TB: t}
		for _, typ := range c.builds {
			Pin(seen, typ, file)
		}
		if got := strings.Join(seen.all, "\n"); len(seen.all) != min(len(c.want), 1) || !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestPinAddsGlobalIndexesToAnOlderFile(t *testing.T) {
	file, typ := filepath.Join(t.TempDir(), "list.pin"),
		subscribers(func(s subscriber) string { return s.Mail }, nil, "unique")
	Pin(t, typ, file)
	whole, _ := os.ReadFile(file)
	older := regexp.MustCompile(`(?m)^global .*\n`).ReplaceAll(whole, nil)
	if err := os.WriteFile(file, older, 0o666); err != nil || len(older) == len(whole) {
		t.Fatalf("%v, %s", err, whole)
	}
	Pin(t, typ, file)
	if again, err := os.ReadFile(file); string(again) != string(whole) {
		t.Fatalf("%v, %s", err, again)
	}
}
