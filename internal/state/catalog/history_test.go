package catalog

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/history"
)

func TestHazard340_TheCatalogKnowsWhichObjectsAreLost(t *testing.T) {
	f := newFixtureUnder(t, feature.Release6, 3)
	typeName := f.add("stays", 1).Type
	if _, err := f.m.LostAt(typeName, f.m.Time(), 0); !errors.Is(err, group.ErrNoHistory) || snapshotOf(t, f.m)[0] >= versionWithoutHomes {
		t.Fatalf("without history: %v, format %d", err, snapshotOf(t, f.m)[0])
	}
	f.must(&SetHistory{Type: typeName, Policy: history.Policy{Keep: time.Hour}})
	before, existed := f.m.Time(), f.add("a", 1).Created
	f.must(&RemoveGroup{Name: "a", Keep: true})
	f.must(&BeginRewind{Rewind{Prefix: "a", To: existed}})
	f.refused(&BeginRewind{Rewind{Prefix: "b"}}, ErrRefused)
	restored := New()
	if err := restored.Restore(pipe(t, f.m)); err != nil || restored.Rewind() != f.m.Rewind() {
		t.Fatal(restored.Rewind(), err)
	}
	for at, want := range map[int64][]string{before: nil, existed: {"a"}, f.m.Time(): nil} {
		if lost, err := restored.LostAt(typeName, at, 0); err != nil || !slices.Equal(lost, want) {
			t.Errorf("time %d: %q, %v", at, lost, err)
		}
	}
	for i := range maxLosses {
		f.must(&RemoveGroup{Name: f.add(fmt.Sprint(i), 1).Name})
	}
	if _, err := f.m.LostAt(typeName, existed, 0); !errors.Is(err, group.ErrNoHistory) || len(f.m.History(typeName).Losses) != maxLosses {
		t.Errorf("a loss that was forgotten: %v", err)
	}
}

func TestAnOperatorsPolicyOverridesThatOfBuilds(t *testing.T) {
	f, epoch := newFixture(t, 1), int64(0)
	for _, step := range []struct {
		by         Setter
		keep, want time.Duration
	}{{ByBuild, time.Hour, time.Hour}, {ByOperator, 0, 0}, {ByBuild, time.Minute, 0}, {ByNobody, 0, time.Minute}} {
		f.must(&SetHistory{Type: "t", By: step.by, Policy: history.Policy{Keep: step.keep}})
		p := f.m.History("t").Policy()
		if listed := f.m.HistoryPolicies(time.Unix(0, f.m.Time())); p.Keep != step.want || p.Epoch <= epoch || len(listed) != 1 {
			t.Errorf("after %+v: %+v, and an erase lists %v", step, p, listed)
		}
		epoch = p.Epoch
	}
}

// The lost catalog may have frozen any object, whatever the surviving copy knows.
func TestHazard342_ARecoveredCatalogReleasesWhatItsCopyDoesNotKnow(t *testing.T) {
	f := newFixture(t, 3)
	f.must(&SetHistory{Type: f.add("known", 1).Type, Policy: history.Policy{Keep: time.Hour}})
	f.must(&BeginRewind{Rewind{Name: "known"}})
	r := recoveredFrom(t, copyOf(t, f.m), ident.Catalog.NextCatalog(0), 1)
	end := func() {
		r.must(&AdvanceRewind{Number: r.m.Rewind().Number, From: r.m.Rewind().Stage})
	}
	releasesAfter := func(what string, do func()) {
		last := r.m.Rewind()
		do()
		if next := r.m.Rewind(); next.Stage != Releasing || next.Name != "" || next.Number <= last.Number {
			t.Fatalf("after %s: %+v", what, next)
		}
	}
	releasesAfter("the rewind of the copy", end)
	releasesAfter("an adoption during the release", func() { r.must(adopt(f.add("lost", 1))) })
	if end(); r.m.Rewind().Stage != RewindOver {
		t.Fatalf("the release does not end: %+v", r.m.Rewind())
	}
	releasesAfter("a later adoption", func() { r.must(adopt(f.add("late", 1))) })
	end()
	r.must(&BeginRewind{Rewind{Name: "known"}})
	if r.must(adopt(f.add("later", 1))); r.m.Rewind().Name != "known" {
		t.Fatalf("an adoption has ended an operator's rewind: %+v", r.m.Rewind())
	}
	releasesAfter("a rewind during which a group was adopted", end)
}
