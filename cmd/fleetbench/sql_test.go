package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

func buildFleetctl(t *testing.T) string {
	integration.Only(t)
	fleetctl := filepath.Join(os.Getenv("RAFTFLEET_PROGRAMS"), "fleetctl")
	if !filepath.IsAbs(fleetctl) {
		fleetctl = filepath.Join(t.TempDir(), "fleetctl")
		if out, err := exec.Command("go", "build", "-o", fleetctl, "../fleetctl").CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	return fleetctl
}

func TestSQL(t *testing.T) {
	r := bench(t, "sql", "--rows", "96", "--postgres=false", "--fleetctl", buildFleetctl(t))
	positive(t, r, "import_s", "sum_s", "group_by_s", "p99_alone_ms", "p99_during_scan_ms", "fleetctl_peak_mb")
}
