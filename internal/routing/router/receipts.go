package router

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/cache"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/routing/receipt"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/transport/attempts"
)

// lastReceiptsTimeout is how long a node that stops waits for its receipts to arrive.
const lastReceiptsTimeout = 250 * time.Millisecond

// noteAnswer sends a receipt for a large answer. A command whose ID came from the application or from a client gets
// none, because its caller may send it again.
func (c *commandCall) noteAnswer(route cache.Route, answer []byte) {
	if len(answer) >= receipt.MinBytes && c.attempts.Safeguard() == attempts.OwnID {
		c.router.SendReceipts(route.Leader, route.Group, []group.CommandID{c.command.ID})
	}
}

// SendReceipts sends receipts to a group's leader with the next batch. It neither blocks nor keeps ids.
func (r *Router) SendReceipts(leader ident.NodeID, g ident.GroupID, ids []group.CommandID) {
	if g.IsCatalog() || !r.Versions.FleetHas(feature.Receipts) {
		return
	}
	for _, id := range ids {
		if r.receipts.Add(leader, receipt.Receipt{Group: g, ID: id}) {
			r.Exec.AfterFunc(receipt.Delay, func() { r.flushReceipts(func() {}) })
		}
	}
}

// flushReceipts sends the receipts that have gathered, and calls done when all have arrived or are lost.
func (r *Router) flushReceipts(done func()) {
	if r.Exec.Err() != nil {
		done()
		return
	}
	batches := r.receipts.Take()
	sent := countDown(len(batches)+1, done)
	defer sent()
	for _, b := range batches {
		if b.Leader == r.ID {
			r.TakeReceipts(b.Receipts, sent)
			continue
		}
		request := receipt.Append([]byte{byte(rpc.OpReceipts)}, b.Receipts)
		r.Wire.CallAsync(b.Leader, request, r.Exec.Now().Add(rpc.AskTimeout), func([]byte, error) { sent() })
	}
}

// SendLastReceipts sends all receipts now, for a node that has given up its leaderships and is about to stop.
func (r *Router) SendLastReceipts() {
	ctx, cancel := r.Exec.WithTimeout(r.Exec.Context(), lastReceiptsTimeout)
	defer cancel()
	for range 2 { // this node's members pass theirs on to the new leaders
		_ = r.Exec.Outcome(ctx, func(done func(error)) { r.flushReceipts(func() { done(nil) }) }) // they may be lost
	}
}

// TakeReceipts gives a batch to this node's members, and then calls done.
func (r *Router) TakeReceipts(batch []receipt.Receipt, done func()) {
	var byGroup [][]group.CommandID
	for i, one := range batch {
		if i == 0 || one.Group != batch[i-1].Group {
			byGroup = append(byGroup, nil)
		}
		byGroup[len(byGroup)-1] = append(byGroup[len(byGroup)-1], one.ID)
	}
	taken := countDown(len(byGroup)+1, done)
	defer taken()
	for _, ids := range byGroup {
		r.Calls.Received(batch[0].Group, ids, taken)
		batch = batch[len(ids):]
	}
}

// countDown returns a function whose n-th call calls done.
func countDown(n int, done func()) func() {
	var calls atomic.Int64
	return func() {
		if calls.Add(1) == int64(n) {
			done()
		}
	}
}

// RelayReceipt sends on the receipt of a client, if the client may call groups of that type.
func (r *Router) RelayReceipt(ctx context.Context, one receipt.Receipt, mayCall func(typeName string) bool) {
	route, err := r.findRoute(ctx, one.Name, new(backoff))
	if err == nil && route.Group == one.Group && route.Leader != 0 && mayCall(route.Type) {
		r.SendReceipts(route.Leader, route.Group, []group.CommandID{one.ID})
	}
}
