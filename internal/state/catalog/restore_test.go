package catalog

import (
	"errors"
	"fmt"
	"testing"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

func TestARestoreOfManyNamesFitsIntoSettings(t *testing.T) {
	r := Restore{Backup: "0000000000000001"}
	for i := range 2000 {
		r.Names = append(r.Names, fmt.Sprintf("group <%d>", i))
	}
	f, set := newFixture(t, 1), make(map[string]string)
	for _, part := range r.Split() {
		set[part.Key()] = part.Value()
	}
	if len(f.m.Restores()) > 0 {
		t.Fatal("a new catalog has restores")
	}
	f.must(&SetSettings{Settings: set})
	for _, name := range r.Names {
		if f.m.Restores().Await(name, "") == nil {
			t.Fatalf("%s is free", name)
		}
	}
	if err := f.m.Restores().Await("other", ""); err != nil {
		t.Error(err)
	}
}

// The commands were made before the restore began, and reach the log after its record.
func TestACreationInFlightTakesNoNameOfARestore(t *testing.T) {
	for _, enforced := range []bool{true, false} {
		f := newFixture(t, 1)
		node := f.m.Nodes()[0].ID
		nodes, r := []ident.NodeID{node}, Restore{Backup: "0000000000000001", Prefix: "acme/", Enforced: enforced}
		f.must(&AddGroups{Names: []string{"acme/unused"}, Type: "kv", Replicas: 1})
		f.must(&SetSettings{Settings: map[string]string{r.Key(): r.Value()}})
		for _, c := range []Command{
			&AddGroup{Name: "acme/added", Type: "kv", Replicas: 1, Members: nodes, Preferred: node},
			&BeginGroups{Groups: []Begin{{"acme/called", nodes, node, ""}}, Type: "kv", Replicas: 1},
			&BeginGroups{Groups: []Begin{{"acme/unused", nodes, node, ""}}},
		} {
			if _, err := f.apply(c); errors.Is(err, ErrRefused) != enforced {
				t.Errorf("enforced: %v; %+v: %v", enforced, c, err)
			}
		}
		f.must(&AddGroup{Name: "other", Type: "kv", Replicas: 1, Members: nodes, Preferred: node})
		f.must(&AddGroup{Name: "acme/restored", Type: "kv", Replicas: 1, Members: nodes, Preferred: node, Load: true, Recovered: RestoredFrom(r.Backup)})
	}
}
