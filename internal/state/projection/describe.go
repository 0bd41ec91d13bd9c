// Package projection shows what groups store as the rows of SQL tables. With the program's types, it shows them as the program sees them, with
// renames and migrations applied. Without, as for a backup, it shows them as they are stored. The package is pure, but runs code of the program.
package projection

import (
	"reflect"
	"strings"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/codec"
	"github.com/raftfleet/raftfleet/internal/data/relation"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
)

// The built-in columns. An export has their names, so these never change.
const (
	itemNumber = "item_number"
	itemTime   = "item_time"
	change     = "change"
	oldRow     = "old"
	newRow     = "new"
	wholeState = "state"
)

// Builtin returns the built-in columns of a kind of table. They come before the fields. States have one only if they have no fields, see Opaque.
func Builtin(kind relation.Kind) []relation.Column {
	column := func(name string, t relation.Type, null bool) relation.Column {
		return relation.Column{Name: name, Type: t, Null: null, Builtin: true}
	}
	item := []relation.Column{column(itemNumber, relation.Integer, false), column(itemTime, relation.Time, false)}
	switch kind {
	case relation.Stream:
		return item
	case relation.Changes:
		return append(item, column(change, relation.Text, false), column(oldRow, relation.JSON, true), column(newRow, relation.JSON, true))
	case relation.Entries:
		return []relation.Column{column("key", relation.Text, false), column("value", relation.Text, false),
			column("version", relation.Integer, false), column("expires", relation.Time, true)}
	}
	return nil
}

// Opaque is the column of states that write their own snapshots. It has their JSON if the program has a method for that, and else their bytes.
var Opaque = relation.Column{Name: wholeState, Type: relation.Any, Builtin: true}

// KindOf returns the kind of a table or stream by its tables.Table.KeyShape.
func KindOf(keyShape string) relation.Kind {
	switch {
	case strings.HasPrefix(keyShape, tables.ChangesShape):
		return relation.Changes
	case keyShape == tables.StreamShape:
		return relation.Stream
	}
	return relation.Rows
}

// Describe returns the tables of a program's types, with their names.
func Describe(types map[string]group.Type) []relation.Table {
	all := []relation.Table{}
	for name, t := range types {
		states := relation.Table{Type: name, Kind: relation.States, Columns: []relation.Column{Opaque}}
		switch c, goType, version := stateOf(t); {
		case c != nil:
			states.Columns, states.Version = []relation.Column{}, version
			addFields(&states, c, goType)
			states.Writable, _ = typedef.Of(t).Object()
		case goType != nil && strings.HasSuffix(goType.PkgPath(), "/raftfleet/group/kv"):
			states.Kind, states.Columns = relation.Entries, Builtin(relation.Entries)
		}
		all = append(all, states)
		for _, declared := range schemaOf(t).Tables {
			table := relation.Table{Type: name, Source: declared.Name, Kind: KindOf(declared.KeyShape), Key: declared.KeyFields}
			form := declared.Form
			table.Columns, table.Writable, table.Version = Builtin(table.Kind), table.Kind == relation.Rows, form.Version
			addFields(&table, form.Codecs[form.Version], form.Types[form.Version])
			all = append(all, table)
		}
	}
	relation.Name(all)
	return all
}

// addFields gives a table the shapes of its rows, and a column for each of their fields. A table of changes has whole rows instead.
func addFields(t *relation.Table, c *codec.Codec, goType reflect.Type) {
	const whole = 1 // the number of a row's shape
	t.Shapes = c.Describe(goType)
	if t.Kind == relation.Changes {
		t.Columns[t.Column(oldRow)].Shape, t.Columns[t.Column(newRow)].Shape = whole, whole
		return
	}
	fields := c.Columns(goType)
	for i := range fields {
		if fields[i].Shape = whole; fields[i].Field != "" {
			fields[i].Shape = t.Shapes.At(whole).Fields[i].Shape
		}
	}
	t.Columns = append(t.Columns, fields...)
}

// defined is a machine of group.Define or group.DefineObject.
type defined interface {
	typedef.Machine
	group.Machine
	State() any
	Schema() typedef.Schema
}

// stateOf returns the Go type of a defined type's states, their version, and their codec unless they write their own snapshots.
func stateOf(t group.Type) (c *codec.Codec, goType reflect.Type, version int) {
	defer func() { _ = recover() }() // of the program's constructor; reading a state then reports it
	m, is := program.Find[defined](t.NewMachine())
	if !is || typedef.Of(t) == nil {
		return nil, nil, 0
	}
	goType, schema := reflect.TypeOf(m.State()).Elem(), m.Schema()
	return schema.States[schema.Version], goType, schema.Version
}

func schemaOf(t group.Type) *tables.Schema {
	if d := typedef.Of(t); d != nil && d.Tables() != nil {
		return d.Tables()
	}
	return new(tables.Schema)
}
