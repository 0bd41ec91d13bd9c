package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/replica/effects"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/replica/engine/trouble"
)

var (
	actionLabels   = []string{"type", "action"}
	effectsPending = describe("raftfleet_effects_pending", "Effects that have not succeeded yet, in the groups that this node leads.", actionLabels...)
	effectsRunning = describe("raftfleet_effects_running", "Pending effects that are running on this node right now.", actionLabels...)
	effectsAge     = describe("raftfleet_effects_oldest_age_seconds",
		"Time since the oldest pending effect was started, in the groups that this node leads.", actionLabels...)
	effectFailures = describe("raftfleet_effect_failures_total", "Failed attempts to run effects on this node.", actionLabels...)
	timerFailures  = describe("raftfleet_timer_failures_total", "Timer commands that failed in groups led by this node.")
	timersFailing  = describe("raftfleet_timers_failing",
		"Pending timers that have failed at least six times in a row, in the objects that this node leads.", "type")
	timersFailed = describe("raftfleet_timers_failed",
		"Timers that have used up their retries and wait for an operator, in the objects that this node leads.", "type")
	timersLost = describe("raftfleet_timers_lost_total",
		"Failed timers that objects led by this node have lost. The cause is limit, remove_after or upgrade.", "cause")
	resultsDropped = describe("raftfleet_effect_results_dropped_total",
		"Results of effects on this node that were dropped because their object had ended or was rewound.")
	messagesFailed = describe("raftfleet_messages_failed_total",
		"Messages and replies whose command returned an error that no sender receives, in groups led by this node.")
)

// collectFailedTimers collects the metrics of timers that keep failing. They include unloaded objects.
func collectFailedTimers(reports *engine.Reports, types []group.Type, to chan<- prometheus.Metric) {
	for cause := range trouble.LossCauses {
		lost := float64(reports.LostTimers(cause))
		to <- prometheus.MustNewConstMetric(timersLost, prometheus.CounterValue, lost, cause.String())
	}
	failing, failed := make(map[string]int), make(map[string]int)
	for _, t := range types { // a healthy type shows 0, so that a graph has no gaps
		failing[t.TypeName()], failed[t.TypeName()] = 0, 0
	}
	for _, t := range reports.TimerTroubles() {
		failing[t.Type] += t.Failing.Timers
		failed[t.Type] += t.Failed.Timers
	}
	for desc, byType := range map[*prometheus.Desc]map[string]int{timersFailing: failing, timersFailed: failed} {
		for name, timers := range byType {
			m, err := prometheus.NewConstMetric(desc, prometheus.GaugeValue, float64(timers), name)
			if err == nil { // a name may not be UTF-8
				to <- m
			}
		}
	}
}

// collectPending collects the metrics of effects, timers and failed messages.
func collectPending(reports *engine.Reports, runner *effects.Runner, to chan<- prometheus.Metric) {
	to <- prometheus.MustNewConstMetric(timerFailures, prometheus.CounterValue, float64(reports.FailedTimers()))
	to <- prometheus.MustNewConstMetric(messagesFailed, prometheus.CounterValue, float64(reports.FailedMessages()))
	to <- prometheus.MustNewConstMetric(resultsDropped, prometheus.CounterValue, float64(reports.DroppedResults()))
	for _, b := range runner.Backlogs() {
		add := func(d *prometheus.Desc, kind prometheus.ValueType, v float64) {
			if m, err := prometheus.NewConstMetric(d, kind, v, b.Action.Type, b.Action.Name); err == nil { // a name may not be UTF-8
				to <- m
			}
		}
		add(effectsPending, prometheus.GaugeValue, float64(b.Pending))
		add(effectsRunning, prometheus.GaugeValue, float64(b.Running))
		add(effectsAge, prometheus.GaugeValue, b.Oldest.Seconds())
		add(effectFailures, prometheus.CounterValue, float64(b.Failures))
	}
}

var (
	keysKept        = describe("raftfleet_keys", "Idempotency keys stored by the loaded groups that this node leads.")
	keysFullest     = describe("raftfleet_keys_fullest_ratio", "Idempotency keys as a fraction of the limit, in the fullest loaded group that this node leads. At 1, that group rejects new keys.")
	messagesPending = describe("raftfleet_messages_pending", "Unacknowledged messages sent by the groups that this node leads.")
	messagesFailing = describe("raftfleet_messages_failing_age_seconds", "Longest time for which a message from a group that this node leads has been undeliverable.")
	locksHeld       = describe("raftfleet_transaction_locks", "Objects led by this node that are locked by a transaction.")
	locksAge        = describe("raftfleet_transaction_locks_oldest_age_seconds", "Age of the oldest transaction lock on an object that this node leads.")
)

// collectLedgers collects the metrics of keys, messages and transactions.
func (m *Metrics) collectLedgers(to chan<- prometheus.Metric) {
	var failing time.Duration
	for _, t := range m.Courier.Troubles() {
		if t.Waiting > 0 {
			failing = max(failing, t.Since)
		}
	}
	t := m.Reports.LedgerTotals()
	to <- gauge(keysKept, float64(t.Keys))
	to <- gauge(keysFullest, t.FullestKeys)
	to <- gauge(messagesPending, float64(t.Messages+m.Courier.Messages(m.Reports.LeadsUnloaded)))
	to <- gauge(messagesFailing, failing.Seconds())
	to <- gauge(locksHeld, float64(t.Locks))
	to <- gauge(locksAge, t.OldestLock.Seconds())
}

var (
	tableRows     = describe("raftfleet_table_rows", "Rows in a table or items in a stream, summed over the loaded objects that this node leads.", "type", "table")
	tableBytes    = describe("raftfleet_table_bytes", "Encoded size of a table or stream, including keys and indexes, summed over the loaded objects that this node leads.", "type", "table")
	tablesFullest = describe("raftfleet_tables_fullest_ratio", "Highest fraction of MaxTableBytes used by any loaded object that this node leads. At 1, that object's tables cannot grow.")
	consumerLag   = describe("raftfleet_consumer_lag_items",
		"Stream items that a consumer has not processed yet, summed over the objects that this node leads.",
		"type", "consumer")
	consumerAge = describe("raftfleet_consumer_lag_seconds",
		"Age of the oldest stream item that a consumer has not processed yet, in the objects that this node leads.",
		"type", "consumer")
)

// collectTables collects the metrics of tables, streams and consumers.
func (m *Metrics) collectTables(to chan<- prometheus.Metric) {
	type series struct {
		desc           *prometheus.Desc
		typeName, name string
	}
	values, fullest, now := make(map[series]float64), 0.0, m.Clock.Now()
	addLag := func(typeName, consumer string, items uint64, since int64) {
		oldest, age := series{consumerAge, typeName, consumer}, 0.0
		if items > 0 {
			age = now.Sub(time.Unix(0, since)).Seconds()
		}
		values[oldest] = max(values[oldest], age)
		values[series{consumerLag, typeName, consumer}] += float64(items)
	}
	m.Reports.EachUnloadedLag(addLag)
	m.Reports.EachTables(func(typeName string, all []tables.Info, used float64) {
		fullest = max(fullest, used)
		for _, t := range all {
			values[series{tableRows, typeName, t.Name}] += float64(t.Rows)
			values[series{tableBytes, typeName, t.Name}] += float64(t.Bytes)
			for _, c := range t.Consumers {
				addLag(typeName, c.Name, c.Lag, c.Since)
			}
		}
	})
	to <- gauge(tablesFullest, fullest)
	for s, v := range values {
		if m, err := prometheus.NewConstMetric(s.desc, prometheus.GaugeValue, v, s.typeName, s.name); err == nil { // else a stored name is not UTF-8
			to <- m
		}
	}
}
