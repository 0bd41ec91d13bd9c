package sim

import (
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
)

// Receipts is the name of the count of messages with receipts. It is also kept for each circumstance.
const Receipts = "batches of receipts"

// noteRequest sees each request that a node sends.
func (f *fleetRun) noteRequest(body []byte) {
	if f.onRequest != nil {
		f.onRequest(body)
	}
	if len(body) == 0 || rpc.Operation(body[0]) != rpc.OpReceipts {
		return
	}
	if f.plan.runsRelease5() {
		f.violate(Agreement, "receipts are sent while a node runs release 5")
	}
	f.countPath(Receipts)
}
