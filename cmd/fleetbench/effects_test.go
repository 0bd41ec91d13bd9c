package main

import (
	"testing"

	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

func TestEffects(t *testing.T) {
	for _, kind := range []string{"--consumer=false", "--consumer"} {
		r := bench(t, "effects", kind, "--groups", "6", "--clients", "4", "--warmup", "100ms", "--duration", "500ms")
		positive(t, r, "ops_per_s", "p50_ms", "p99_ms")
		if r["errors"] != 0.0 {
			t.Errorf("%s: errors: %v, first: %v", kind, r["errors"], r["first_error"])
		}
	}
}

func TestBackfill(t *testing.T) {
	integration.OnlyMore(t)
	t.Parallel()
	r := bench(t, "backfill", "--groups", "20", "--clients", "1", "--settle", "0", "--duration", "2s")
	positive(t, r, "seconds", "groups")
}
