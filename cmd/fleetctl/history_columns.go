package main

import (
	"context"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/sqlview"
	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// columnNamer shows the values of changes with the names that their fields have in SQL.
type columnNamer []relation.Table

// newColumnNamer does not fail: without the schema, fields keep their stored names.
func (a *app) newColumnNamer(ctx context.Context) columnNamer {
	schema, _ := a.schema(ctx)
	return sqlview.Tables(schema.Tables, sqlview.Options{})
}

func (tables columnNamer) rename(typ string, c view.Change) view.Change {
	for _, t := range tables {
		isState := t.Kind == relation.States && c.Table == view.StateTable
		if t.Type == typ && (isState || t.Kind == relation.Rows && t.Source == c.Table) {
			c.Old, c.New = sqlview.ByColumn(&t, c.Old), sqlview.ByColumn(&t, c.New)
		}
	}
	return c
}
