package adminapi

import (
	"context"

	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/routing/receipt"
	"github.com/raftfleet/raftfleet/internal/transport/callstream"
)

// takeReceipts answers callstream.Receipts. It ignores those for groups that the client may not call.
func (n *Node) takeReceipts(ctx context.Context, q *callstream.Request, rights httpapi.Rights) callstream.Answer {
	batch, err := receipt.Decode(q.Body)
	if err != nil {
		return callstream.Answer{Failure: invalidCall(err.Error())}
	}
	for _, r := range batch {
		if ctx.Err() == nil && rights.AllowName(r.Name) == nil {
			n.Router().RelayReceipt(ctx, r, func(typeName string) bool { return rights.Allow(r.Name, typeName) == nil })
		}
	}
	return callstream.Answer{}
}
