package reconcile

import (
	"context"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
)

const (
	// successionTimeout is how long a node that has started waits for the others to confirm its succession. Groups with
	// a member on a node that stays silent then elect a leader with their next call.
	successionTimeout = 3 * time.Second
	successionRetry   = 50 * time.Millisecond
)

// leadOn takes over the idle groups that the previous process of this node has led, see engine.Lifecycle.LeadOn.
func (r *Reconciler) leadOn(ctx context.Context) {
	tenure := r.Lifecycle.Tenure()
	if len(tenure.Led) == 0 {
		return
	}
	asking, cancel := r.Exec.WithTimeout(ctx, successionTimeout)
	defer cancel()
	request := rpc.EncodeRequest(rpc.OpSuccession, r.Lifecycle.SuccessionOf(&tenure))
	answers := make(map[ident.NodeID]engine.Confirmation)
	for silent := r.Health.Sharers(); ; {
		askAll(asking, r, silent, request, func(from ident.NodeID, c engine.Confirmation) { answers[from] = c })
		silent = slices.DeleteFunc(silent, func(node ident.NodeID) bool {
			_, answered := answers[node]
			return answered
		})
		if len(silent) == 0 || !r.Exec.Sleep(asking, successionRetry) {
			break
		}
	}
	count := r.Lifecycle.LeadOn(&tenure, answers)
	r.Log.Debug("this node keeps leading idle groups after its restart", "groups", count, "before", len(tenure.Led))
}
