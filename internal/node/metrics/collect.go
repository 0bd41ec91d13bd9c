package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/diagnostics"
	"github.com/raftfleet/raftfleet/internal/base/budget"
	"github.com/raftfleet/raftfleet/internal/base/version"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
	"github.com/raftfleet/raftfleet/internal/cluster/backup/series"
	"github.com/raftfleet/raftfleet/internal/cluster/control"
	"github.com/raftfleet/raftfleet/internal/cluster/erase"
	"github.com/raftfleet/raftfleet/internal/cluster/indexes"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/replica/coordinator"
	"github.com/raftfleet/raftfleet/internal/replica/effects"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
	"github.com/raftfleet/raftfleet/internal/replica/scrub"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

// Sources are the parts of a node that are read when somebody asks for the metrics.
type Sources struct {
	Reports      *engine.Reports
	Health       *engine.Health
	Clock        *engine.Clock
	Effects      *effects.Runner
	Wal          *wal.Log
	Courier      *coordinator.Courier
	Backups      *backup.Schedule // nil if the node makes none
	Series       *series.Writer
	Scrubber     *scrub.Scrubber
	Eraser       *erase.Eraser
	Indexes      *indexes.Service
	Groups       *control.Groups
	Inspector    *diagnostics.Inspector
	Types        []group.Type
	MemberMemory int64
	InMemory     bool
}

// described has all metrics that Collect can show.
var described []*prometheus.Desc

func describe(name, help string, labels ...string) *prometheus.Desc {
	d := prometheus.NewDesc(name, help, labels, nil)
	described = append(described, d)
	return d
}

func gauge(d *prometheus.Desc, value float64, labels ...string) prometheus.Metric {
	return prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
}

var (
	unloadedEarly = describe("raftfleet_member_early_unloads_total",
		"Members that were unloaded early, or not loaded for a query, to make room for others.")
	buildInfo     = describe("raftfleet_build_info", "Always 1. The label is the version of raftfleet that the node runs.", "version")
	logSyncs      = describe("raftfleet_log_sync_duration_seconds", "Time spent writing and syncing the node's log, which all its groups share.")
	logWritten    = describe("raftfleet_log_written_bytes_total", "Bytes written to the node's log.")
	diskFree      = describe("raftfleet_disk_free_bytes", "Free space on the volume that holds the data directory.")
	hostedMembers = describe("raftfleet_hosted_members", "Members on this node by state: awake, asleep (idle in memory) or unloaded (only on disk).", "state")
	memberLoads   = describe("raftfleet_member_load_duration_seconds", "Time spent loading unloaded members back into memory.")
	memberMemory  = describe("raftfleet_member_memory_bytes",
		"Estimated memory used by loaded members and by the latest changes of unloaded ones, "+
			"excluding the catalog. Above the limit, members are unloaded early.")
	memberMemoryLimit = describe("raftfleet_member_memory_limit_bytes", "The node's limit for raftfleet_member_memory_bytes.")
	backupLast        = describe("raftfleet_backup_last_timestamp_seconds", "Start time of this node's newest scheduled backup, or 0 if there is none.")
	backupDuration    = describe("raftfleet_backup_duration_seconds", "Duration of this node's newest scheduled backup.")
	backupSize        = describe("raftfleet_backup_size_bytes", "Size of this node's newest scheduled backup.")
)

// Describe implements prometheus.Collector.
func (m *Metrics) Describe(to chan<- *prometheus.Desc) {
	for _, d := range described {
		to <- d
	}
}

// Collect shows what is read only when somebody asks.
func (m *Metrics) Collect(to chan<- prometheus.Metric) {
	to <- gauge(buildInfo, 1, version.Version())
	select {
	case <-m.ready: // before that, there may be no log
	default:
		return
	}
	collectBackups(m.Backups, to)
	collectSeries(m.Series, to)
	collectPending(m.Reports, m.Effects, to)
	collectFailedTimers(m.Reports, m.Types, to)
	m.collectLedgers(to)
	m.collectFunctions(to)
	m.collectTables(to)
	collectIndexes(m.Indexes, to)
	collectRejections(m.Groups, m.Types, to)
	to <- prometheus.MustNewConstMetric(unloadedEarly, prometheus.CounterValue, float64(m.Reports.Memory().UnloadedEarly()))
	collectBudget(m.Health.Budget(), to)
	collectScrub(m.Scrubber, to)
	collectErase(m.Eraser, to)
	collectSlow(m.Health, to)
	collectLinks(m.Inspector.PeerZones(), to)
	s := m.Wal.Stats()
	to <- prometheus.MustNewConstSummary(logSyncs, s.Rounds, s.Busy.Seconds(), nil)
	to <- prometheus.MustNewConstMetric(logWritten, prometheus.CounterValue, float64(s.Bytes))
	members := m.Reports.MemberCounts()
	for state, n := range map[string]int{"awake": members.Awake, "asleep": members.Asleep, "unloaded": members.Unloaded} {
		to <- gauge(hostedMembers, float64(n), state)
	}
	to <- prometheus.MustNewConstSummary(memberLoads, uint64(members.Loads), members.LoadTime.Seconds(), nil)
	to <- gauge(memberMemory, float64(members.Bytes))
	to <- gauge(memberMemoryLimit, float64(m.MemberMemory))
	if space, err := m.Wal.Space(); err == nil && !m.InMemory {
		to <- gauge(diskFree, float64(space.Free))
	}
}

var rejectionsForgotten = describe("raftfleet_rejections_forgotten_total",
	"Groups with only rejections that this node has ended early, because their type had reached MaxLingering.", "type")

func collectRejections(groups *control.Groups, types []group.Type, to chan<- prometheus.Metric) {
	forgotten := groups.ForgottenRejections()
	for _, t := range types {
		if d := typedef.Of(t); d != nil && d.OnDemand() {
			count := float64(forgotten[t.TypeName()])
			m, err := prometheus.NewConstMetric(rejectionsForgotten, prometheus.CounterValue, count, t.TypeName())
			if err == nil { // a name may not be UTF-8
				to <- m
			}
		}
	}
}

var backupPoint = describe("raftfleet_backup_point_timestamp_seconds",
	"Start time of the newest point of the continuous backup that this node knows of, or 0 if there is none.")

func collectSeries(w *series.Writer, to chan<- prometheus.Metric) {
	switch status, _ := w.Status(); {
	case status == nil:
	case status.Newest == nil:
		to <- gauge(backupPoint, 0)
	default:
		to <- gauge(backupPoint, float64(status.Newest.Start.UnixMilli())/1e3)
	}
}

func collectBackups(s *backup.Schedule, to chan<- prometheus.Metric) {
	if s == nil {
		return
	}
	status, last := s.Status(), 0.0
	if !status.Last.IsZero() {
		last = float64(status.Last.UnixNano()) / 1e9
	}
	to <- gauge(backupLast, last)
	to <- gauge(backupDuration, status.Took.Seconds())
	to <- gauge(backupSize, float64(status.Bytes))
}

var (
	scrubEnded   = describe("raftfleet_scrub_last_timestamp_seconds", "Time at which this node last finished checking its data for damage, or 0 if it never has.")
	scrubDamaged = describe("raftfleet_scrub_damaged_members_total", "Members in which a scrub found damaged data.")
)

func collectScrub(s *scrub.Scrubber, to chan<- prometheus.Metric) {
	status, found := s.Status()
	to <- gauge(scrubEnded, float64(max(status.Ended.Unix(), 0)))
	to <- prometheus.MustNewConstMetric(scrubDamaged, prometheus.CounterValue, float64(found))
}

var (
	backgroundBudget = describe("raftfleet_background_budget",
		"Seconds of background work that the node allows per second. It falls to 0.1 while calls wait; 1024 is no limit.")
	backgroundSpent = describe("raftfleet_background_seconds_total",
		"Time spent on background work: catch_up, points, backups, erases, visits, transfers, scrubs or index_sweeps.",
		"work")
)

func collectBudget(b *budget.Budget, to chan<- prometheus.Metric) {
	r := b.Policy.Report(b.Exec.Monotonic())
	to <- gauge(backgroundBudget, r.Share)
	for w, spent := range r.Spent {
		work := budget.Work(w).String()
		to <- prometheus.MustNewConstMetric(backgroundSpent, prometheus.CounterValue, spent.Seconds(), work)
	}
}

var erasedBefore = describe("raftfleet_erase_last_timestamp_seconds", "Start time of the fleet's last complete erase, or 0 if there is none.")

func collectErase(e *erase.Eraser, to chan<- prometheus.Metric) {
	to <- gauge(erasedBefore, float64(e.Erases().Completed.Time/1e9))
}

var nodeSlow = describe("raftfleet_node_slow",
	"1 while the node is kept from leading groups because it is much slower than its peers. The cause is disk, cpu or network.", "cause")

func collectSlow(h *engine.Health, to chan<- prometheus.Metric) {
	is := h.Slowness().Cause
	for _, cause := range []liveness.SlowCause{liveness.SlowDisk, liveness.SlowCPU, liveness.SlowNetwork} {
		value := 0.0
		if cause == is {
			value = 1
		}
		to <- gauge(nodeSlow, value, cause.String())
	}
}
