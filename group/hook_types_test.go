package group_test

import (
	"errors"
	"slices"
	"testing"

	. "github.com/raftfleet/raftfleet/group"
)

func TestHookedTypesKeepTheirOperations(t *testing.T) {
	var told []string
	d := newJSONType()
	typ := WithHooks(d, Hooks{OnElected: func(string, uint64) { told = append(told, "with") }})
	if typ.TypeName() != "json" || len(Operations(typ)) != len(Operations(d)) || len(Operations(typ)) == 0 {
		t.Fatalf("%s has operations %+v", typ.TypeName(), Operations(typ))
	}
	c := &machineCaller{machine: typ.NewMachine()}
	if out, err := CallJSON(t.Context(), c, typ, "g", "length", []byte(`"four"`), true); err != nil || string(out) != "4" {
		t.Errorf("a query of a type with hooks: %s, %v", out, err)
	}
	if _, err := CallJSON(t.Context(), c, WithHooks(RawType("raw", func() Machine { return nil }), Hooks{}), "g", "length", nil, true); !errors.Is(err, ErrNoJSON) {
		t.Errorf("a raw type with hooks has JSON: %v", err)
	}
	typ.(interface{ GroupHooks() *Hooks }).GroupHooks().OnElected("g", 1)
	WithHooks(typ, Hooks{OnElected: func(string, uint64) { told = append(told, "outer") }}).(interface{ GroupHooks() *Hooks }).GroupHooks().OnElected("g", 1)
	if want := []string{"with", "outer"}; !slices.Equal(told, want) {
		t.Errorf("told %q, want %q", told, want)
	}
	defer func() {
		if recover() == nil {
			t.Error("no panic without a type")
		}
	}()
	WithHooks(nil, Hooks{})
}
