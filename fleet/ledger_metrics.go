package fleet

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

var (
	keysKept        = prometheus.NewDesc("raftfleet_keys", "Keys whose answers are kept, in the groups that this node leads and has in memory.", nil, nil)
	keysFullest     = prometheus.NewDesc("raftfleet_keys_fullest_ratio", "The highest share of its limit of keys that one of these groups has used. At 1 it refuses new keys.", nil, nil)
	messagesPending = prometheus.NewDesc("raftfleet_messages_pending", "Messages that are not acknowledged yet, in the groups that this node leads.", nil, nil)
	messagesFailing = prometheus.NewDesc("raftfleet_messages_failing_age_seconds", "The longest time for which one of them could not be delivered.", nil, nil)
	locksHeld       = prometheus.NewDesc("raftfleet_transaction_locks", "Objects that this node leads and that a transaction holds.", nil, nil)
	locksAge        = prometheus.NewDesc("raftfleet_transaction_locks_oldest_age_seconds", "The longest time for which one of them has been held by the same transaction.", nil, nil)
)

// collectLedgers collects the metrics of keys, messages and transactions.
func (n *Node) collectLedgers(to chan<- prometheus.Metric) {
	gauge := func(d *prometheus.Desc, v float64) { to <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v) }
	var failing time.Duration
	for _, t := range n.courier.Troubles() {
		if t.Waiting > 0 {
			failing = max(failing, t.Since)
		}
	}
	t := n.host.LedgerTotals()
	gauge(keysKept, float64(t.Keys))
	gauge(keysFullest, t.FullestKeys)
	gauge(messagesPending, float64(t.Messages))
	gauge(messagesFailing, failing.Seconds())
	gauge(locksHeld, float64(t.Locks))
	gauge(locksAge, t.OldestLock.Seconds())
}
