// Package editing sends the edits and imports of models, as a node does for an operator.
package editing

import (
	"context"
	"reflect"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/dataedit"
	"github.com/raftfleet/raftfleet/internal/data/codec"
	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// CellsOf returns the columns of a value and its cells. Those of other fields than the given ones are absent, unless none are given.
func CellsOf[T any](v T, given ...string) (columns []relation.Column, cells []byte) {
	c, err := codec.New(reflect.TypeFor[T](), true)
	if err != nil {
		panic(err)
	}
	encoded, _ := c.AppendWhole(nil, &v, nil) // the values of models can be encoded
	columns = c.Columns(reflect.TypeFor[T]())
	for _, column := range columns {
		if field, _, _ := strings.Cut(column.Field, "."); given != nil && !slices.Contains(given, field) {
			cells = relation.Absent.Append(cells)
		} else {
			cells, _, _ = codec.NewProjector([]relation.Column{column}, c, reflect.TypeFor[T]()).Append(cells, encoded)
		}
	}
	return columns, cells
}

// Send carries out an edit with one change. It also returns the error of its command, of which a problem has only the text. It panics if the edit is malformed.
func Send(ctx context.Context, node group.Caller, t group.Type, e relation.Edit) (relation.Outcome, error) {
	caller := &listening{Caller: node}
	editor := dataedit.Editor{Caller: caller, Type: t, Each: func(_, _ int, f func(int) error) error { return f(0) }}
	outcomes, err := editor.Edit(ctx, e)
	if err != nil {
		panic(err)
	}
	return outcomes[0], caller.err
}

// listening is a caller that keeps the error of its command.
type listening struct {
	group.Caller
	err error
}

func (l *listening) Command(ctx context.Context, name string, command []byte, opts ...group.CallOption) (result []byte, err error) {
	result, l.err = l.Caller.Command(ctx, name, command, opts...)
	return result, l.err
}
