package metrics

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftfleet/raftfleet/internal/cluster/indexes"
)

var (
	indexState  = describe("raftfleet_global_index_state", "Always 1. The state is waiting, building, duplicates, ready, rebuilding or dropping.", "type", "index", "state")
	indexLag    = describe("raftfleet_global_index_lag_seconds", "Age of the oldest change that has not reached the global indexes of a type, in the objects that this node leads.", "type")
	indexClaims = describe("raftfleet_global_index_claims_total", "Keys of unique global indexes that objects led by this node have asked for. The result is granted, taken or unavailable.", "result")
)

func collectIndexes(s *indexes.Service, to chan<- prometheus.Metric) {
	all, lags := s.Describe(), s.Lags()
	for i, x := range all {
		if to <- gauge(indexState, 1, x.Type, x.Name, x.State); i == 0 || all[i-1].Type != x.Type {
			to <- gauge(indexLag, lags[x.Type].Seconds(), x.Type)
		}
	}
	for result, n := range map[string]*atomic.Int64{"granted": &s.Claims.Granted, "taken": &s.Claims.Taken, "unavailable": &s.Claims.Unavailable} {
		to <- prometheus.MustNewConstMetric(indexClaims, prometheus.CounterValue, float64(n.Load()), result)
	}
}
