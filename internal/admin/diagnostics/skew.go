package diagnostics

import (
	"context"
	"math"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/cluster/planner"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

// Skew, Explain, Plan and WhatIf use the code of the planner with this node's copy of the catalog. So any active node
// can answer them, even while the catalog has no leader. Skew makes no plan, and is fast with very many groups.

func (in *Inspector) skew(_ context.Context, c *catalog.Machine, about api.About) (view.Skew, error) {
	return viewSkew(planner.Skew(c, in.NodeLimits), catalog.NamesOf(c.Nodes())), nil
}

func viewSkew(s placement.Skew, ns catalog.Names) view.Skew {
	v := view.Skew{Nodes: []view.SkewNode{}, Zones: []view.SkewZone{}, FewGroups: s.BelowReplicas, FewZones: s.TooFewZones}
	v.Exposure = viewExposure(s.Exposure)
	for _, n := range s.Nodes {
		bytes, calls := usageRatio(n.Usage.Bytes, n.UsageQuota.Bytes), usageRatio(n.Usage.Calls, n.UsageQuota.Calls)
		if n.State == placement.Active {
			v.BytesMax, v.CallsMax = max(v.BytesMax, bytes), max(v.CallsMax, calls)
			v.MemberMax = max(v.MemberMax, ratio(n.Members))
			v.LeaderMax = max(v.LeaderMax, ratio(n.Leaders))
		}
		v.Nodes = append(v.Nodes, view.SkewNode{Node: ns.Of(n.ID), Zone: n.Zone, State: n.State.String(), Weight: n.Weight,
			Usage: viewUsage(n.Usage, n.Disk), BytesRatio: bytes, CallsRatio: calls,
			Members: n.Members.Have, Quota: rounded(n.Members.Quota, 1000), Ratio: ratio(n.Members),
			Leaders: n.Leaders.Have, LeaderQuota: rounded(n.Leaders.Quota, 1000), LeaderRatio: ratio(n.Leaders)})
	}
	for _, z := range s.Zones {
		v.Zones = append(v.Zones, view.SkewZone{Zone: z.Zone, Nodes: z.Nodes, Weight: z.Weight, Members: z.Members.Have,
			Quota: rounded(z.Members.Quota, 1000), Ratio: ratio(z.Members), Leaders: z.Leaders.Have})
	}
	return v
}

func viewExposure(e placement.Exposure) *view.Exposure {
	return &view.Exposure{
		Pairs: e.Pairs, FatalPairs: e.FatalPairs, Percent: rounded(100*float64(e.FatalPairs)/float64(max(e.Pairs, 1)), 100),
		MeanGroups: rounded(e.MeanGroups, 10), MaxGroups: e.MaxGroups,
		MeanPartners: rounded(e.MeanPartners, 10), MaxPartners: e.MaxPartners,
	}
}

func rounded(v, parts float64) float64 { return math.Round(v*parts) / parts }

// ratio returns 0 for a node without a quota.
func ratio(l placement.Load) float64 {
	if l.Quota == 0 {
		return 0
	}
	return rounded(l.Ratio(), 100)
}
