package scan

import (
	"fmt"
	"testing"

	"github.com/raftfleet/raftfleet/internal/state/relation"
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
