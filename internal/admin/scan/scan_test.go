package scan

import (
	"fmt"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/relation"
)

func TestTheLimitsOfAScan(t *testing.T) {
	var parts []relation.Part
	for i := range maxParts + 1 {
		parts = append(parts, relation.Part{Table: relation.Table{Type: "t", Source: fmt.Sprint(i), Kind: relation.Rows}})
	}
	if err := validate(parts[1:]); err != nil {
		t.Error(err)
	}
	wide := parts[0]
	wide.Table.Columns = []relation.Column{{Name: string(make([]byte, 1<<20))}}
	for name, bad := range map[string][]relation.Part{"many": parts, "twice": {parts[0], parts[0]}, "wide": {wide}} {
		if validate(bad) == nil {
			t.Errorf("%s: it is accepted", name)
		}
	}
}

func TestOnlyTheStatesOfStateMachinesAreCopied(t *testing.T) {
	newState := func() *int { return new(int) }
	types := map[string]group.Type{"machine": group.Define("machine", newState), "object": group.DefineObject("object", newState)}
	const counted, read = 0, 1
	c := &cursor{Scanner: &Scanner{Types: types}, parts: []relation.Part{
		counted: {Table: relation.Table{Kind: relation.States}},
		read:    {Table: relation.Table{Kind: relation.States, Columns: []relation.Column{{Name: "value"}}}},
	}}
	for _, test := range []struct {
		typ    string
		part   int
		copies bool
	}{{"machine", read, true}, {"unknown", read, true}, {"machine", counted, false}, {"object", read, false}, {"machine", 2, false}} {
		if c.copiesState(target{Type: test.typ, Parts: []int{test.part}}) != test.copies {
			t.Errorf("want %+v", test)
		}
	}
}
