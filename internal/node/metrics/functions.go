package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftfleet/raftfleet/internal/base/quota"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

var (
	conflicts    = describe("raftfleet_transaction_conflicts_total", "Times that a function of group.Atomically ran again because of a conflict, counted at the node that it calls. fleetctl top names the objects.")
	holdsTaken   = describe("raftfleet_transaction_holds_total", "Holds that functions of group.Atomically took through this node after repeated conflicts.")
	holdsExpired = describe("raftfleet_transaction_holds_expired_total", "Holds on objects led by this node that ended by timeout, because their function was slow or its caller was gone.")
)

// CountConflict counts that a transaction function runs again because of an object.
func (m *Metrics) CountConflict(now time.Time, object string) {
	m.conflicts.Add(1)
	m.Conflicts.Add(now, quota.User{Group: object}, "")
}

// CountHold counts a hold if an encoded outcome has the ID of one. That of a release, or for a busy or absent object, has none.
func (m *Metrics) CountHold(outcome []byte) {
	if o, err := typedef.OutcomeFormat.Borrow(outcome); err == nil && !o.Failed && len(o.Results) == 1 {
		if id, _ := typedef.ReadHoldResult(o.Results[0]); id != nil {
			m.holds.Add(1)
		}
	}
}

func (m *Metrics) collectFunctions(to chan<- prometheus.Metric) {
	to <- prometheus.MustNewConstMetric(conflicts, prometheus.CounterValue, float64(m.conflicts.Load()))
	to <- prometheus.MustNewConstMetric(holdsTaken, prometheus.CounterValue, float64(m.holds.Load()))
	to <- prometheus.MustNewConstMetric(holdsExpired, prometheus.CounterValue, float64(m.Courier.ExpiredHolds()))
}
