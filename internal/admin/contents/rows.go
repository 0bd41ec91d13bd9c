package contents

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/cache"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/statejson"
	"github.com/raftfleet/raftfleet/internal/cluster/control"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
)

// The rows of a page.
const usualRows, mostRows = 100, 1000

// Rows calls allow with the type of the group, before it reads anything.
func (rd *Reader) Rows(ctx context.Context, name string, f view.RowFilter, allow func(typeName string) error) (view.GroupRows, error) {
	fail := func(err error) (view.GroupRows, error) {
		return view.GroupRows{}, fmt.Errorf("fleet: rows of group %q: %w", name, err)
	}
	switch {
	case f.Limit < 0:
		return fail(fmt.Errorf("%w: the limit is negative", group.ErrInvalidArgument))
	case f.Table == "" && f != view.RowFilter{}:
		return fail(fmt.Errorf("%w: a key, an index, a direction or a limit needs a table", group.ErrInvalidArgument))
	}
	ctx, cancel := rd.Router.WithTimeout(ctx)
	defer cancel()
	found, err := rd.locateInside(ctx, name)
	if err == nil {
		err = allow(found.Type)
	}
	var stored applier.StoredRows
	if err == nil && found.Group != 0 {
		r := applier.RowsRequest{
			Table: f.Table, After: f.After, Reverse: f.Reverse, Limit: min(cmp.Or(f.Limit, usualRows), mostRows),
		}
		r.Index, r.Key = f.Index, f.Key
		found.Type, stored, err = rd.readRows(ctx, name, r, allow)
	}
	if err != nil {
		return fail(err)
	}
	v, err := showRows(schemaOf(rd.Types[found.Type]), stored, f.Table)
	if err != nil {
		return fail(err)
	}
	v.Name, v.Type = name, found.Type
	return v, nil
}

// schemaOf returns the tables of a type, which may be nil.
func schemaOf(t group.Type) *tables.Schema {
	if t != nil {
		if d := typedef.Of(t); d != nil && d.Tables() != nil {
			return d.Tables()
		}
	}
	return new(tables.Schema)
}

// Streams returns the names of a type's streams.
func Streams(t group.Type) (names []string) {
	for _, table := range schemaOf(t).Tables {
		if isStream(table) {
			names = append(names, table.Name)
		}
	}
	return names
}

func isStream(t *tables.Table) bool { return strings.HasPrefix(t.KeyShape, tables.StreamShape) }

// ErrNoTable is returned for a name that the group does not have.
var ErrNoTable = fmt.Errorf("%w: there is no table or stream", group.ErrInvalidArgument)

// showRows adds the tables that the object has never written. table is empty for the list of all.
func showRows(schema *tables.Schema, stored applier.StoredRows, table string) (view.GroupRows, error) {
	all := stored.Tables
	find := func(name string) int {
		return slices.IndexFunc(all, func(info tables.Info) bool { return info.Name == name })
	}
	for _, t := range schema.Tables {
		if find(t.Name) < 0 {
			all = append(all, tables.Info{Name: t.Name, Stream: isStream(t), Declared: true})
		}
	}
	slices.SortFunc(all, func(a, b tables.Info) int { return cmp.Compare(a.Name, b.Name) })
	v := view.GroupRows{Index: stored.Index, Tables: statejson.Tables(all, true), Rows: []view.Row{}}
	if table == "" {
		return v, nil
	}
	i := find(table)
	if i < 0 {
		return v, fmt.Errorf("%w %.100q", ErrNoTable, table)
	}
	v.Tables = v.Tables[i : i+1]
	for _, row := range stored.Page {
		shown := statejson.Row(&all[i], schema.Table(table), row)
		if v.Rows = append(v.Rows, shown); stored.More {
			v.Next = cmp.Or(row.Cursor, shown.Key)
		}
	}
	return v, nil
}

// readRows asks the leader of a group.
func (rd *Reader) readRows(
	ctx context.Context, name string, r applier.RowsRequest, allow func(typeName string) error,
) (typeName string, stored applier.StoredRows, err error) {
	err = rd.Router.AtLeader(ctx, name, func(ctx context.Context, route cache.Route) error {
		if err := allow(route.Type); err != nil {
			return err
		}
		typeName, r.Group = route.Type, route.Group
		b, err := rd.Client.Ask(ctx, route.Leader, rpc.EncodeRequest(rpc.OpRows, &r))
		if err != nil {
			return err
		}
		return rpc.DecodeBody(b, &stored)
	})
	return typeName, stored, err
}

// readWithoutRows is control.States.ReadMachine, but takes no snapshot of an object with tables.
func (rd *Reader) readWithoutRows(ctx context.Context, name string, allow func(typeName string) error) (control.MachineState, error) {
	typeName, stored, err := rd.readRows(ctx, name, applier.RowsRequest{State: true}, allow)
	s := control.MachineState{Type: typeName, Index: stored.Index, Bytes: stored.State}
	if err != nil || len(s.Bytes) > 0 {
		return s, err
	}
	if t := rd.Types[typeName]; t != nil && len(stored.Tables) > 0 { // no command has stored a state
		s.Bytes, err = statejson.New(t)
		return s, err
	}
	return rd.States.ReadMachine(ctx, name, statejson.MaxBytes+1, allow)
}
