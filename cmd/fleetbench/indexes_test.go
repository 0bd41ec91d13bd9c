package main

import (
	"testing"

	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// The loads fail if a lookup or a page is wrong.
func TestIndexes(t *testing.T) {
	integration.OnlyMore(t)
	r := bench(t, "indexes", "--rows", "200", "--objects", "4", "--clients", "4", "--rounds", "1", "--duration", "100ms", "--sustain", "200ms",
		"--fleetctl", buildFleetctl(t))
	positive(t, r, "build_unique_ratio", "build_lagging_ratio", "lookup_ratio", "lookup_p50_ms", "page_p50_ms", "update_unique_ratio",
		"update_lagging_ratio", "insert_unique_ratio", "insert_lagging_ratio", "sustained_ratio", "sustained_last_lag_p50_ms", "lag_p99_ms")
}
