package main

import (
	"context"
	"fmt"
	"iter"
	"os"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/relation"
)

func TestAnExportHasMoreTablesThanOneScan(t *testing.T) {
	t.Parallel()
	types := []group.Type{depots}
	for _, name := range []string{"a", "b", "c", "x", "y", "z"} {
		d := group.DefineObject(name, func() *depot { return new(depot) })
		for i := range 90 {
			group.Table(d, fmt.Sprint("t", i), func(v visit) int { return v.Item })
		}
		types = append(types, d)
	}
	host, dir := fleettest.StartWith(t, insideConfig(types...)).Node(0), t.TempDir()+"/export"
	f := &insideFleet{&stand{t: t, env: map[string]string{"FLEET_ADDR": host.AdminAddr()}}, host}
	_, err := stock.Call(t.Context(), host, "depot/a", []item{{ID: 1, Name: "ann"}})
	f.must(err)
	f.exits(exitDone, "exported 4 rows of 551 tables", "export", dir, "--format", "csv")
	if text, err := os.ReadFile(dir + "/depot.csv"); string(text) != "object,puts,owner\ndepot/a,1,ann\n" {
		t.Errorf("%q, %v", text, err)
	}
}

// fixedSource answers every scan with the same batches.
type fixedSource struct {
	relation.Source
	batches []relation.Batch
}

func (s fixedSource) Scan(context.Context, relation.Scan) iter.Seq2[relation.Batch, error] {
	return func(yield func(relation.Batch, error) bool) {
		for _, b := range s.batches {
			if !yield(b, nil) {
				return
			}
		}
	}
}

func TestAPartialResultNamesEachIncompleteObject(t *testing.T) {
	batches := []relation.Batch{{Object: "begun", Rows: 1}, {Object: "whole", Rows: 1}, {Object: "unread"}}
	for range namedSkips {
		batches = append(batches, relation.Batch{Object: "unread", Skipped: "why"})
	}
	batches = append(batches, relation.Batch{Object: "begun", Skipped: "why"})
	var errs strings.Builder
	source := reported{fixedSource{batches: batches}, (&stand{t: t}).app(&errs, &errs)}
	for range source.Scan(t.Context(), relation.Scan{Partial: true}) {
	}
	if got := errs.String(); !strings.Contains(got, "unread is left out") || !strings.Contains(got, "begun is incomplete") || strings.Count(got, "incomplete") != 1 {
		t.Error(got)
	}
}
