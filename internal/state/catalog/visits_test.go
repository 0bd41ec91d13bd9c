package catalog

import (
	"reflect"
	"testing"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/appversion"
)

func TestABuildWithoutAConsumerVoidsItsVisit(t *testing.T) {
	build := func(consumers ...string) *appversion.Build {
		fields := []string{appversion.RetentionMark("events", ""), appversion.TableMark("rows", "reader changes")}
		for _, name := range consumers {
			fields = append(fields, appversion.TableMark("events", appversion.ReaderMark(name)))
		}
		return appversion.New(7, []appversion.Type{{Name: "t", Fields: fields}})
	}
	f, want := newFixture(t, 3), make(map[appversion.Consumer]*Visit)
	for _, c := range build("export", "mail").Consumers() {
		want[c] = &Visit{Consumer: c, Older: 9, Below: 9, Cursor: 8, Done: 5, Total: 5}
		f.must(&SwapSetting{Key: VisitKey(c), New: want[c].Setting()})
	}
	f.must(&SetBuild{ID: 1, Build: build("export", "mail")})
	f.must(&SetBuild{ID: 2, Build: appversion.New(7, nil)}) // it hosts no object of the type
	if got := copyOf(t, f.m).Visits(); len(got) != 2 || !reflect.DeepEqual(got, want) {
		t.Fatalf("the visits are %v, want %v", got, want)
	}
	f.must(&SetBuild{ID: 3, Build: build("mail")})
	export := appversion.Consumer{Type: "t", Stream: "events", Name: "export"}
	want[export] = &Visit{Consumer: export, Void: true}
	if got := f.m.Visits(); !reflect.DeepEqual(got, want) {
		t.Errorf("after a rollback, the visits are %v, want %v", got, want)
	}
}

func TestAnAdoptionVoidsTheVisitsOfItsType(t *testing.T) {
	old := newFixture(t, 1)
	left := copyOf(t, old.m)
	lost := old.add("lost", 1)
	f := recoveredFrom(t, left, ident.Catalog.NextCatalog(1), 1)
	own, other := appversion.Consumer{Type: lost.Type, Name: "export"}, appversion.Consumer{Type: "other", Name: "export"}
	for _, c := range []appversion.Consumer{own, other} {
		f.must(&SwapSetting{Key: VisitKey(c), New: (&Visit{Consumer: c, Older: 9, Below: 9}).Setting()})
	}
	f.must(&AdoptGroup{Group: lost.ID, Name: lost.Name, Type: lost.Type, First: lost.First(), Members: lost.First()})
	if got := f.m.Visits(); len(got) != 2 || !got[own].Void || got[other].Void {
		t.Errorf("the visits are %v, want only that of the other type to hold", got)
	}
}
