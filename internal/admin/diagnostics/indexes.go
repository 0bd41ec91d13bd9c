package diagnostics

import (
	"context"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

func (in *Inspector) indexes(ctx context.Context, _ *catalog.Machine, _ api.About) ([]view.GlobalIndex, error) {
	in.Router.CatchUpBriefly(ctx)
	all, lags := in.Indexes.Describe(), make(map[string]time.Duration)
	if len(all) == 0 {
		return nil, nil
	}
	askAll(ctx, in, []byte{byte(rpc.OpReport)}, in.report, func(_ ident.NodeID, r report, _ error) {
		for typeName, lag := range r.Lags {
			lags[typeName] = max(lags[typeName], lag)
		}
	})
	in.Indexes.Measure(ctx, all)
	for i := range all {
		if !all[i].Unique {
			all[i].Lag = lags[all[i].Type].Round(time.Millisecond).Seconds()
		}
	}
	return all, nil
}
