package main

import (
	"strings"

	"github.com/prometheus/client_golang/prometheus"
)

// elections are those that the node of this process has won.
var elections = electionCounter{prometheus.NewRegistry()}

// electionCounter is a Registerer that keeps one metric. Collecting the others would disturb the measurement.
type electionCounter struct{ *prometheus.Registry }

func (e electionCounter) Register(c prometheus.Collector) error {
	if counter, ok := c.(prometheus.Counter); ok && strings.Contains(counter.Desc().String(), `"raftfleet_elections_won_total"`) {
		return e.Registry.Register(c)
	}
	return nil
}

func (e electionCounter) won() int64 {
	families, _ := e.Gather() // a counter cannot fail
	if len(families) == 0 {
		return 0
	}
	return int64(families[0].GetMetric()[0].GetCounter().GetValue())
}
