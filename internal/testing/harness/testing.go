package harness

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/daemon/localfleet"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// TB has the methods of *testing.T that this package uses.
type TB interface {
	Helper()
	Name() string
	Failed() bool
	Logf(format string, args ...any)
	Fatalf(format string, args ...any)
	Skip(args ...any)
	Cleanup(func())
}

// built is the binary that Build has built.
var built struct {
	sync.Mutex
	dir, binary string
	err         error
}

// Build builds fleetd, once per process, and returns its path. RemoveBuilt removes it. If
// RAFTFLEET_RACE is set, the binary has the race detector, which stops a node that has a
// data race. Otherwise Build takes the one in the folder RAFTFLEET_PROGRAMS, if that is set.
func Build() (string, error) {
	if dir := os.Getenv("RAFTFLEET_PROGRAMS"); dir != "" && os.Getenv("RAFTFLEET_RACE") == "" {
		return filepath.Join(dir, "fleetd"), nil
	}
	built.Lock()
	defer built.Unlock()
	if built.dir != "" || built.err != nil {
		return built.binary, built.err
	}
	if built.dir, built.err = os.MkdirTemp("", "raftfleet-fleetd-"); built.err != nil {
		return "", built.err
	}
	built.binary = filepath.Join(built.dir, "fleetd")
	args := []string{"build", "-o", built.binary}
	environment := os.Environ()
	if os.Getenv("RAFTFLEET_RACE") != "" {
		args = append(args, "-race", "-tags", "pebblegozstd")
		environment = append(environment, "CGO_ENABLED=1") // the detector needs it
	}
	cmd := exec.Command("go", append(args, "github.com/raftfleet/raftfleet/cmd/fleetd")...)
	cmd.Env = environment
	if out, err := cmd.CombinedOutput(); err != nil {
		built.err = fmt.Errorf("harness: go build fleetd: %w\n%s", err, out)
	}
	return built.binary, built.err
}

// RemoveBuilt removes what Build has built. Call it at the end of TestMain.
func RemoveBuilt() {
	built.Lock()
	defer built.Unlock()
	if built.dir != "" {
		os.RemoveAll(built.dir)
		built.dir = ""
	}
}

// startTimeout bounds the start of a fleet.
const startTimeout = 60 * time.Second

// Binary returns the path of a fleetd binary for a test, which is skipped unless the
// slow tests were asked for. RemoveBuilt removes the binary.
func Binary(t TB) string {
	t.Helper()
	integration.Only(t)
	binary, err := Build()
	if err != nil {
		t.Fatalf("%v", err)
	}
	return binary
}

// New starts a fleet for a test and stops it when the test ends. The test is skipped
// unless the slow tests were asked for. When it fails, New's cleanup prints the ends of
// the nodes' logs, and keeps data and logs.
func New(t TB, c localfleet.Config) *localfleet.Fleet {
	t.Helper()
	integration.Only(t)
	if runtime.GOOS == "windows" {
		t.Fatalf("the harness needs signals, which Windows does not have")
	}
	if c.Binary == "" {
		c.Binary = Binary(t)
	}
	f, err := localfleet.Prepare(c)
	if err != nil {
		t.Fatalf("%v", err)
	}
	t.Cleanup(func() { endFleet(t, f) })
	ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
	defer cancel()
	if err := f.StartAll(ctx); err != nil {
		t.Fatalf("%v", err)
	}
	// At first only the node that has created the fleet votes, and a test must not kill it then.
	if _, err := f.Await(ctx, "the voters of the catalog", func(s view.Status) error {
		if want := min(5, (len(f.Nodes())-1)|1); len(s.Catalog.Voters) != want {
			return fmt.Errorf("%v vote, not %d nodes", s.Catalog.Voters, want)
		}
		return nil
	}); err != nil {
		t.Fatalf("%v", err)
	}
	return f
}

// endFleet ends the fleet of a test.
func endFleet(t TB, f *localfleet.Fleet) {
	t.Helper()
	if t.Failed() {
		f.Keep()
		for _, n := range f.Nodes() {
			t.Logf("the end of the log of node %s (%s):\n%s", n.Name, n.Log, localfleet.LastLines(n.Log, 40))
		}
		t.Logf("data and logs of the nodes are kept in %s", f.Dir())
	}
	if err := f.Close(); err != nil {
		t.Logf("the fleet's folder was not removed: %v", err)
	}
}
