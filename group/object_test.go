package group_test

import (
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// store returns what a build stores for a state, after it has loaded stored if that is not nil.
func store[S any](t *testing.T, d *group.Definition[S], stored []byte, change func(*S)) ([]byte, *S, *typedef.Drift) {
	t.Helper()
	m := d.NewMachine()
	var drift *typedef.Drift
	if stored != nil {
		drift = m.(typedef.Machine).LoadObject(stored)
	}
	state := m.(interface{ State() any }).State().(*S)
	if change != nil {
		change(state)
	}
	b, err := m.(typedef.Machine).AppendObject(nil)
	if err != nil {
		t.Fatal(err)
	}
	return b, state, drift
}

func objectOf[S any](first S) *group.Definition[S] {
	return group.DefineObject("thing", func() *S { return new(first) })
}

func TestFieldsOfObjectsAcrossBuilds(t *testing.T) {
	type item struct{ Price int }
	type limits struct{ Most int }
	type v1 struct {
		N      int `msgpack:",omitempty"`
		Limits *limits
		Items  []item
	}
	stored, _, _ := store(t, objectOf(v1{N: 5}), nil, func(s *v1) { *s = v1{0, &limits{3}, []item{{7}}} })

	t.Run("added fields get the constructor's values, and a stored zero stays", func(t *testing.T) {
		type limits struct{ Most, Least int }
		type v2 struct {
			N      int `msgpack:",omitempty"`
			Limits *limits
			Items  []item
			Tags   map[string]bool
		}
		_, got, drift := store(t, objectOf(v2{N: 5, Limits: &limits{9, 1}, Tags: map[string]bool{}}), stored, nil)
		if want := (v2{0, &limits{3, 1}, []item{{7}}, map[string]bool{}}); drift != nil || !reflect.DeepEqual(*got, want) {
			t.Errorf("%+v, %+v", got, drift)
		}
	})
	t.Run("an unknown field is carried along until it is dropped", func(t *testing.T) {
		type v0 struct {
			N     int
			Items []item
		}
		carried, _, drift := store(t, objectOf(v0{}), stored, func(s *v0) { s.N = 1 })
		if _, got, _ := store(t, objectOf(v1{}), carried, nil); drift.Commands != nil || drift.Detail != "Limits" || got.N != 1 || got.Limits.Most != 3 {
			t.Errorf("%+v, %+v", got, drift)
		}
		dropped, _, drift := store(t, objectOf(v0{}).Dropped("Limits"), stored, nil)
		if _, got, _ := store(t, objectOf(v1{}), dropped, nil); drift != nil || got.Limits != nil {
			t.Errorf("%+v, %+v", got, drift)
		}
	})
	t.Run("an unknown field deep in the state refuses commands", func(t *testing.T) {
		type v0 struct {
			N      int
			Limits *limits
			Items  []struct{}
		}
		_, _, drift := store(t, objectOf(v0{}), stored, nil)
		if !errors.Is(drift.Commands, group.ErrStateMismatch) || drift.Queries != nil || !strings.Contains(drift.Detail, "Items.Price") {
			t.Errorf("%+v", drift)
		}
		if _, _, drift := store(t, objectOf(v0{}).Dropped("Items.Price"), stored, nil); drift != nil {
			t.Errorf("%+v", drift)
		}
	})
	t.Run("a rename refuses everything until it is declared", func(t *testing.T) {
		type v2 struct {
			N      int
			Limits *limits
			Items  []struct{ Cents int }
		}
		_, _, drift := store(t, objectOf(v2{}), stored, nil)
		if drift.Commands == nil || drift.Queries == nil || !strings.Contains(drift.Detail, "Items.Price") || !strings.Contains(drift.Detail, "Items.Cents") {
			t.Errorf("%+v", drift)
		}
		if _, got, drift := store(t, objectOf(v2{}).Renamed("Items.Price", "Cents"), stored, nil); drift != nil || got.Items[0].Cents != 7 {
			t.Errorf("%+v, %+v", got, drift)
		}
	})
	t.Run("another type of a field needs a migration", func(t *testing.T) {
		type v2 struct{ N string }
		if _, _, drift := store(t, objectOf(v2{}), stored, nil); drift.Queries == nil {
			t.Errorf("%+v", drift)
		}
		migrated, got, drift := store(t, group.Migrate(objectOf(v2{}), 1, func(*v1) (*v2, error) { return &v2{"none"}, nil }), stored, nil)
		if _, _, back := store(t, objectOf(v1{}), migrated, nil); drift != nil || got.N != "none" || back.Queries == nil {
			t.Errorf("%+v, %+v, after a rollback %+v", got, drift, back)
		}
	})
}

func TestDeclarationsOfFieldsAreChecked(t *testing.T) {
	type state struct {
		N     int
		Items []struct{ Price int }
	}
	for want, declare := range map[string]func(*group.Definition[state]){
		"still exists":          func(d *group.Definition[state]) { d.Dropped("N") },
		`has no field "Cents"`:  func(d *group.Definition[state]) { d.Renamed("Items.Cost", "Cents") },
		`leads through "Lines"`: func(d *group.Definition[state]) { d.Dropped("Lines.Cost") },
		"is not the path":       func(d *group.Definition[state]) { d.Dropped("N.X") },
		"give 1 to":             func(d *group.Definition[state]) { d.MaxStateBytes(0) },
	} {
		func() {
			defer func() {
				if text, _ := recover().(string); !strings.Contains(text, want) {
					t.Errorf("the panic is %q, want %q", text, want)
				}
			}()
			declare(objectOf(state{}))
		}()
	}
}

// keptText keeps the input of UnmarshalText.
type keptText []byte

func (k keptText) MarshalText() ([]byte, error)  { return k, nil }
func (k *keptText) UnmarshalText(b []byte) error { *k = b; return nil }

func TestACommandCannotReachTheStoredObject(t *testing.T) {
	type state struct{ Text keptText }
	stored, _, _ := store(t, objectOf(state{keptText("first")}), nil, nil)
	before := string(stored)
	store(t, objectOf(state{}), stored, func(s *state) { s.Text[0] = 'w' })
	if string(stored) != before {
		t.Errorf("the stored object has become %q", stored)
	}
}

func TestAMissingFieldSharesNothingWithTheConstructor(t *testing.T) {
	type limited struct{ Limits map[string]int }
	shared := map[string]int{"calls": 1}
	stored, _, _ := store(t, objectOf(struct{}{}), nil, func(*struct{}) {})
	_, state, _ := store(t, objectOf(limited{shared}), stored, func(s *limited) { s.Limits["calls"]++ })
	if state.Limits["calls"] != 2 || shared["calls"] != 1 {
		t.Errorf("the state has %v, and the constructor %v", state.Limits, shared)
	}
}
