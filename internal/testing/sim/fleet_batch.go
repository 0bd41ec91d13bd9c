package sim

import (
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/cluster/reconcile"
	heldbatch "github.com/raftfleet/raftfleet/internal/replica/engine/held"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
)

// checkBatch is called when a request is sent, since its sender may have restarted when it arrives. If it belongs to a batch of moves, its messages
// are checked like any others, and it is returned. Otherwise the result is nil.
func (f *fleetRun) checkBatch(from *node, body []byte) *reconcile.BatchRequest {
	if len(body) == 0 || rpc.Operation(body[0]) != rpc.OpBatch {
		return nil
	}
	request, err := rpc.Decoded[reconcile.BatchRequest](body[1:], nil)
	if err != nil {
		f.violate(Promised, "node %d sends what cannot be read: %v", from.id, err)
	}
	f.checkBatched(from, request.Messages)
	return &request
}

// watchBatch is called when a request arrives, with the result of checkBatch. It returns a function in place of reply that also checks the messages
// of the answer.
func (f *fleetRun) watchBatch(from, to *node, request *reconcile.BatchRequest, reply func([]byte)) func([]byte) {
	if request == nil {
		return reply
	}
	f.result.Counts["requests of batches"]++
	if end := request.End; end != nil {
		f.result.Counts["members moved in batches"] += int64(len(end.Led) + len(end.Leaderless))
	}
	if len(request.Messages) > 0 {
		f.upsetBatch(pick(f.random, from, to))
	}
	if len(request.Hold) > 0 {
		f.callHeld(request.Hold[0].Group)
	}
	return func(b []byte) {
		if answer, err := rpc.Decoded[reconcile.BatchAnswer](rpc.ReadAnswer(to.id, "", b)); err == nil {
			f.checkBatched(to, answer.Messages)
		}
		reply(b)
	}
}

func (f *fleetRun) checkBatched(sender *node, messages []byte) {
	for message := range heldbatch.EachMessage(messages) {
		if !sender.disk.dying {
			f.checkMessage(sender, message)
		}
	}
}

// upsetBatch sometimes ends the process of a node in a batch. A batch is so short that other faults would seldom meet it.
func (f *fleetRun) upsetBatch(n *node) {
	if !f.has(Crash|Power) || !f.chance(5) {
		return
	}
	f.result.Counts["batches upset"]++
	if f.has(Power) && n.disk.ops < 0 {
		n.disk.cutSoon()
	} else if f.has(Crash) {
		f.at(f.now+f.about(f.plan.latency+f.plan.sync), n, func() { f.restart(n) })
	}
}

// callHeld sometimes calls a group while its members are held.
func (f *fleetRun) callHeld(g ident.GroupID) {
	for _, n := range f.names {
		if n.group != g || f.program != nil || f.restoring != nil || f.plan.slowDisks || !f.chance(20) {
			continue
		}
		f.after(time.Duration(f.about(4*(f.plan.latency+f.plan.sync))), func() {
			if m := f.anyServing(); m != nil && !f.healing {
				f.result.Counts["calls during batches"]++
				f.callOnce(m, n, func() {})
			}
		})
	}
}
