package grouptest

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/group"
)

func returning[S, R any]() *group.Definition[S] {
	d := group.DefineObject("till", func() *S { return new(S) })
	group.Query0(d, "get", func(*S) (r R, _ error) { return r, nil })
	return d
}

func TestPinChecksResults(t *testing.T) {
	type old struct{ Number, Cents int }
	type renamed struct{ Number, Amount int }
	type both struct{ Number, Cents, Amount int }
	type lookalike renamed
	type retyped struct{ Number, Cents string }
	for name, c := range map[string]struct {
		typ  group.Type
		want string
	}{
		"declared on the state": {returning[renamed, []renamed]().Renamed("Cents", "Amount"), ""},
		"dropped on the state":  {returning[renamed, []renamed]().Dropped("Cents"), ""},
		"added":                 {returning[old, []both](), ""},
		"removed":               {returning[old, []struct{ Number int }](), ""},
		"replaced":              {returning[old, []renamed](), `Cents of the result of "get" is gone and Amount is new`},
		"in another struct":     {returning[renamed, []lookalike]().Renamed("Cents", "Amount"), "is gone and Amount is new"},
		"retyped":               {returning[old, []retyped](), "was int64 and is string"},
	} {
		file, got := filepath.Join(t.TempDir(), "till.pin"), &complaints{TB: t}
		Pin(t, returning[old, []old](), file)
		Pin(got, c.typ, file)
		if (len(got.all) == 0) != (c.want == "") || !strings.Contains(strings.Join(got.all, ""), c.want) {
			t.Errorf("%s: %q, want %q", name, got.all, c.want)
		}
	}

	file := filepath.Join(t.TempDir(), "till.pin")
	Pin(t, returning[old, old](), file)
	Pin(t, returning[old, both](), file)
	Pin(t, returning[old, renamed](), file)
	whole, _ := os.ReadFile(file)
	older := regexp.MustCompile(`(?m)^result .*\n`).ReplaceAll(whole, nil)
	for _, mode := range []os.FileMode{0o666, 0o444} {
		file := filepath.Join(t.TempDir(), "till.pin")
		if err := os.WriteFile(file, older, mode); err != nil || len(older) == len(whole) {
			t.Fatalf("%v, %s", err, whole)
		}
		Pin(t, returning[old, renamed](), file) // a file from before results were pinned
	}
}
