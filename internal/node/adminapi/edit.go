package adminapi

import (
	"context"

	"github.com/raftfleet/raftfleet/internal/admin/dataedit"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/data/relation"
)

var _ relation.Sink = (*Node)(nil)

// Edit implements relation.Sink.
func (n *Node) Edit(ctx context.Context, e relation.Edit) ([]relation.Outcome, error) {
	return inFleet(ctx, n, "", func() ([]relation.Outcome, error) {
		t, r := n.GroupTypes[e.Table.Type], n.Router()
		if t == nil {
			return nil, n.unknownType(e.Table.Type)
		}
		editor := dataedit.Editor{
			Caller: n.Caller, Type: t, Token: httpapi.TokenOf(ctx), Each: r.Exec.Each, Compare: n.Scanner().Compare,
			Indexes: n.UniqueKeys(),
		}
		return editor.Edit(ctx, e)
	})
}
