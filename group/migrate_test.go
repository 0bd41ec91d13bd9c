package group_test

import (
	"encoding/json"
	"errors"
	"io"
	"reflect"
	"strings"
	"testing"

	. "github.com/raftfleet/raftfleet/group"
)

// The state of a type in three releases. The second one writes its own snapshots.
type (
	guestsV1 struct{ Names []string }
	guestsV2 struct{ Names, Absent []string }
	guests   struct {
		Here  map[string]bool
		count int `msgpack:"-"` // see Rebuild
	}
)

func (g *guestsV2) Snapshot() (func(io.Writer) error, error) {
	b, err := json.Marshal(g)
	return func(w io.Writer) error { _, err := w.Write(b); return err }, err
}
func (g *guestsV2) Restore(r io.Reader) error { return json.NewDecoder(r).Decode(g) }
func (g *guests) Rebuild() error              { g.count = len(g.Here); return nil }

func guestsFromV1(old *guestsV1) (*guests, error) { return guestsFromV2(&guestsV2{Names: old.Names}) }

func guestsFromV2(old *guestsV2) (*guests, error) {
	g := &guests{Here: make(map[string]bool)}
	for _, name := range old.Names {
		if name == "" {
			return nil, errors.New("a guest without a name")
		}
		g.Here[name] = true
	}
	for _, name := range old.Absent {
		g.Here[name] = false
	}
	return g, nil
}

func defineGuests[S any]() *Definition[S] { return Define("guests", func() *S { return new(S) }) }

// encodedAs returns a snapshot that an older release wrote.
func encodedAs[S any](t *testing.T, d *Definition[S], state *S) []byte {
	t.Helper()
	b, err := d.EncodeState(state)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestMigrate(t *testing.T) {
	v1 := defineGuests[guestsV1]()
	v2 := Migrate(defineGuests[guestsV2](), 1, func(old *guestsV1) (*guestsV2, error) { return &guestsV2{Names: old.Names}, nil })
	v3 := Migrate(Migrate(defineGuests[guests](), 1, guestsFromV1), 2, guestsFromV2)
	want := &guests{map[string]bool{"ana": true, "eve": false}, 2}
	written := encodedAs(t, v3, want)
	for name, test := range map[string]struct {
		snapshot []byte
		want     *guests
	}{
		"version 1": {encodedAs(t, v1, &guestsV1{[]string{"ana"}}), &guests{map[string]bool{"ana": true}, 1}},
		"version 2": {encodedAs(t, v2, &guestsV2{[]string{"ana"}, []string{"eve"}}), want},
		"version 3": {written, want},
	} {
		if got, err := v3.DecodeState(test.snapshot); err != nil || !reflect.DeepEqual(got, test.want) {
			t.Errorf("%s: %+v, %v; want %+v", name, got, err, test.want)
		}
	}
	if _, err := v3.DecodeState(encodedAs(t, v1, &guestsV1{[]string{""}})); err == nil || !strings.Contains(err.Error(), "migrate from version 1: a guest without a name") {
		t.Errorf("a migration that fails: %v", err)
	}

	// Old programs refuse new snapshots, and new programs those whose migration was removed.
	_, err := v1.DecodeState(written)
	if !isUnknownFormat(err) || !strings.Contains(err.Error(), "the state has version 3, in this program it has 1") {
		t.Errorf("version 1 reads version 3: %v", err)
	}
	last := Migrate(defineGuests[guests](), 2, guestsFromV2)
	if _, err := last.DecodeState(encodedAs(t, v1, &guestsV1{})); !isUnknownFormat(err) {
		t.Errorf("without its migration, version 1 is read: %v", err)
	}
	if got, err := last.DecodeState(written); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("version 3 after the first migration was removed: %+v, %v", got, err)
	}
}

func TestWrongMigrationsAreRefused(t *testing.T) {
	for want, define := range map[string]func(){
		"the version must be 1":        func() { Migrate(defineGuests[guests](), 0, guestsFromV1) },
		"the version must be 1 to 200": func() { Migrate(defineGuests[guests](), 201, guestsFromV1) },
		"already has a migration":      func() { Migrate(Migrate(defineGuests[guests](), 1, guestsFromV1), 1, guestsFromV2) },
		"the function is nil":          func() { Migrate[guests, guestsV1](defineGuests[guests](), 1, nil) },
		"the state cannot be encoded": func() {
			Migrate(defineGuests[guests](), 1, func(*struct{ C chan int }) (*guests, error) { return nil, nil })
		},
		"define its operations and erro": func() { d := defineGuests[guests](); d.NewMachine(); Migrate(d, 1, guestsFromV1) },
	} {
		func() {
			defer func() {
				if p, _ := recover().(string); !strings.Contains(p, want) {
					t.Errorf("%q, want %q", p, want)
				}
			}()
			define()
		}()
	}
}
