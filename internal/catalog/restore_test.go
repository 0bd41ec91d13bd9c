package catalog

import (
	"fmt"
	"testing"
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
