package httpapi

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/raftfleet/raftfleet/internal/admin/api"
)

const scrapeTimeout = 5 * time.Second

// metrics has the metrics of the API itself, and the handler that shows all metrics.
type metrics struct {
	registerer prometheus.Registerer
	registered []prometheus.Collector
	requests   *prometheus.CounterVec
	seconds    *prometheus.HistogramVec
	show       http.Handler
	showShare  func() http.Handler // for fleet=voters
	status     *statusSource
}

func newMetrics(node Node, o Options) (*metrics, error) {
	m := &metrics{
		registerer: o.Registerer, status: newStatusSource(node),
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "raftfleet_admin_requests_total",
			Help: "Requests to the admin API by path pattern, method and status.",
		}, []string{"path", "method", "code"}),
		seconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "raftfleet_admin_request_duration_seconds",
			Help:    "Duration of requests to the admin API, by path pattern.",
			Buckets: []float64{.001, .005, .025, .1, .5, 2, 10, 60},
		}, []string{"path"}),
	}
	gatherer := o.Gatherer
	if m.registerer == nil {
		m.registerer = newRegistry()
	}
	if gatherer == nil {
		var ok bool
		if gatherer, ok = m.registerer.(prometheus.Gatherer); !ok {
			gatherer = prometheus.DefaultGatherer
		}
	}
	ofNode := append([]prometheus.Collector{m.requests, m.seconds}, o.Collectors...)
	for _, c := range append(ofNode, &fleetCollector{node: node, status: m.status, byGroup: o.GroupMetrics}) {
		if err := m.registerer.Register(c); err != nil {
			m.unregister()
			return nil, fmt.Errorf("admin: register metrics: %w (two nodes in one process? give each a Registerer of prometheus.WrapRegistererWith)", err)
		}
		m.registered = append(m.registered, c)
	}
	options := promhttp.HandlerOpts{ErrorHandling: promhttp.ContinueOnError, MaxRequestsInFlight: 8}
	m.show = promhttp.HandlerFor(gatherer, options)
	// A collector cannot see the request, so this kind of scrape needs its own registry.
	m.showShare = sync.OnceValue(func() http.Handler {
		share := newRegistry()
		share.MustRegister(ofNode...)
		share.MustRegister(&fleetCollector{node: node, status: m.status, byGroup: o.GroupMetrics, skips: o.ReliesOnVoters})
		return promhttp.HandlerFor(share, options)
	})
	return m, nil
}

// newRegistry returns a registry with the metrics of the Go runtime and the process.
func newRegistry() *prometheus.Registry {
	r := prometheus.NewRegistry()
	r.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return r
}

// unregister allows another server in the same process.
func (m *metrics) unregister() {
	m.status.close()
	for _, c := range m.registered {
		m.registerer.Unregister(c)
	}
}

func (m *metrics) observe(pattern, method string, status int, took time.Duration) {
	switch method {
	case http.MethodGet, http.MethodHead, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete:
	default:
		method = "other" // callers must not be able to create series
	}
	m.requests.WithLabelValues(pattern, method, strconv.Itoa(status)).Inc()
	m.seconds.WithLabelValues(pattern).Observe(took.Seconds())
}

func (s *Server) showMetrics(w http.ResponseWriter, r *http.Request) error {
	if r.URL.Query().Get("fleet") == "voters" { // an existing scraper may use this parameter for its own purposes
		s.metrics.showShare().ServeHTTP(w, r)
	} else {
		s.metrics.show.ServeHTTP(w, r)
	}
	return nil
}

// fleetCollector shows the state of the whole fleet. Every node can report it, so one node is enough.
type fleetCollector struct {
	node    Node
	status  *statusSource
	byGroup bool
	skips   func() bool // whether other nodes report the fleet; may be nil
	mu      sync.Mutex  // one collection at a time
}

// The metrics of the fleet, and those that Options.GroupMetrics adds for each group.
var (
	fleetDescs, groupDescs []*prometheus.Desc

	upDesc         = describeMetric(&fleetDescs, "up", "1 if the node knows the status of its fleet.")
	readyDesc      = describeMetric(&fleetDescs, "ready", "1 if the node is ready to accept new work.")
	nodesDesc      = describeMetric(&fleetDescs, "nodes", "Nodes in the fleet, by state.", "state")
	membersDesc    = describeMetric(&fleetDescs, "node_members", "Members hosted by a node.", "node", "zone")
	leadersDesc    = describeMetric(&fleetDescs, "node_leaders", "Groups led by a node.", "node", "zone")
	aliveDesc      = describeMetric(&fleetDescs, "node_alive", "1 if the node is reachable through gossip.", "node", "zone")
	groupsDesc     = describeMetric(&fleetDescs, "groups", "Groups in the fleet.")
	unusedDesc     = describeMetric(&fleetDescs, "groups_unused", "Groups that were added but have never been used. They have no members yet.")
	lingeringDesc  = describeMetric(&fleetDescs, "groups_lingering", "Groups that have ended but still hold idempotency keys, messages or transaction decisions.")
	leaderlessDesc = describeMetric(&fleetDescs, "groups_without_leader", "Groups without a leader.")
	atRiskDesc     = describeMetric(&fleetDescs,
		"groups_at_risk", "Groups with three or more replicas that are one failure away from losing their majority.")
	movesDesc         = describeMetric(&fleetDescs, "moves_in_flight", "Groups that are currently moving between nodes.")
	catalogLeaderDesc = describeMetric(&fleetDescs, "catalog_has_leader", "1 if the catalog has a leader.")
	problemsDesc      = describeMetric(&fleetDescs, "problems", "Problems in the fleet by kind, as reported by fleetctl doctor.", "kind")
	groupLeaderDesc   = describeMetric(&groupDescs, "group_has_leader", "1 if the group has a leader.", "group", "type")
	groupMembersDesc  = describeMetric(&groupDescs, "group_members", "Members of the group.", "group", "type")
)

// describeMetric declares a metric, and adds it to a list.
func describeMetric(list *[]*prometheus.Desc, name, help string, labels ...string) *prometheus.Desc {
	d := prometheus.NewDesc("raftfleet_"+name, help, labels, nil)
	*list = append(*list, d)
	return d
}

func (c *fleetCollector) Describe(to chan<- *prometheus.Desc) {
	all := slices.Clone(fleetDescs)
	if c.byGroup {
		all = append(all, groupDescs...)
	}
	for _, d := range all {
		to <- d
	}
}

func (c *fleetCollector) Collect(to chan<- prometheus.Metric) {
	if c.node.Opening() != nil {
		return // the program may serve the metrics itself
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	gauge := func(d *prometheus.Desc, v float64, labels ...string) {
		// A name that the registry would refuse must not fail the whole scrape.
		if m, err := prometheus.NewConstMetric(d, prometheus.GaugeValue, v, labels...); err == nil {
			to <- m
		}
	}
	gauge(readyDesc, truth(c.node.Ready() == nil))
	if c.skips != nil && c.skips() {
		gauge(upDesc, 1)
		return
	}
	status, err := c.status.get()
	joined := err == nil && status.Joining == nil && len(status.Nodes) > 0 // otherwise it does not know the groups
	gauge(upDesc, truth(joined))
	kinds := make(map[string]int)
	for _, p := range status.Problems {
		kinds[p.Kind]++
	}
	for kind, n := range kinds {
		gauge(problemsDesc, float64(n), kind)
	}
	if !joined {
		return
	}
	states := map[string]int{"joining": 0, "active": 0, "suspect": 0, "draining": 0, "inactive": 0, "dead": 0}
	for _, n := range status.Nodes {
		states[n.State]++
	}
	for state, n := range states {
		gauge(nodesDesc, float64(n), state)
	}
	for _, n := range status.Nodes {
		gauge(membersDesc, float64(n.Members), n.Name, n.Zone)
		gauge(leadersDesc, float64(n.Leaders), n.Name, n.Zone)
		gauge(aliveDesc, truth(n.Alive), n.Name, n.Zone)
	}
	gauge(groupsDesc, float64(status.Groups))
	gauge(unusedDesc, float64(status.GroupsUnused))
	gauge(lingeringDesc, float64(status.GroupsLingering))
	gauge(leaderlessDesc, float64(status.GroupsWithoutLeader))
	gauge(atRiskDesc, float64(status.GroupsAtRisk))
	gauge(movesDesc, float64(status.MovesInFlight))
	gauge(catalogLeaderDesc, truth(status.Catalog.Leader != ""))
	if c.byGroup {
		ctx, cancel := context.WithTimeout(context.Background(), scrapeTimeout)
		defer cancel()
		c.collectGroups(ctx, c.node.Questions(), gauge)
	}
}

func (c *fleetCollector) collectGroups(ctx context.Context, questions api.Answers, gauge func(*prometheus.Desc, float64, ...string)) {
	after := ""
	for {
		page, err := api.Ask(ctx, questions, api.ListGroups, api.About{Used: true, After: after, Limit: MaxGroupsListed})
		if err != nil || len(page) == 0 || page[len(page)-1].Name <= after {
			return
		}
		for _, g := range page {
			gauge(groupLeaderDesc, truth(g.Leader != ""), g.Name, g.Type)
			gauge(groupMembersDesc, float64(len(g.Members)), g.Name, g.Type)
		}
		after = page[len(page)-1].Name
	}
}

func truth(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
