package harness

import (
	"context"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/daemon/localfleet"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// Three fleets run at a time, or one under heavy load, unless -parallel is given. Tests that bound an outage or forbid an election
// are not parallel.
func TestMain(m *testing.M) {
	if err := flag.Set("test.parallel", orMore("3", "1")); err != nil {
		panic(err)
	}
	code := m.Run()
	RemoveBuilt()
	os.Exit(code)
}

// build builds a program of this module, such as cmd/fleetctl, and returns its path. The nodes of these tests are
// separate programs, so that the quick tests need not link one.
func build(t *testing.T, program string, flags ...string) string {
	t.Helper()
	integration.Only(t)
	binary := filepath.Join(t.TempDir(), filepath.Base(program))
	args := append([]string{"build", "-o", binary}, flags...)
	out, err := exec.Command("go", append(args, "github.com/raftfleet/raftfleet/"+program)...).CombinedOutput()
	if err != nil {
		t.Fatalf("go build %s: %v\n%s", program, err, out)
	}
	return binary
}

// within returns a context that limits how long a test can wait. The build of fleetd does not count.
func within(t *testing.T, d time.Duration) context.Context {
	if integration.Enabled(t) {
		Binary(t)
	}
	ctx, cancel := context.WithTimeout(context.Background(), d)
	t.Cleanup(cancel)
	return ctx
}

// orMore returns usual, or more if RAFTFLEET_MORE is set.
func orMore[T any](usual, more T) T {
	if integration.More() {
		return more
	}
	return usual
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// await waits for conditions and returns the status that satisfied them.
func await(t *testing.T, ctx context.Context, f *localfleet.Fleet, what string, conditions ...func(view.Status) error) view.Status {
	t.Helper()
	ctx, cancel := context.WithTimeout(ctx, 40*time.Second)
	defer cancel()
	s, err := f.Await(ctx, what, All(conditions...))
	must(t, err)
	return s
}

// progress waits until every group has acknowledged another write.
func progress(t *testing.T, ctx context.Context, l *localfleet.Load) {
	t.Helper()
	ctx, cancel := context.WithTimeout(ctx, 40*time.Second)
	defer cancel()
	must(t, l.AwaitProgress(ctx))
}

// finish ends a load and checks its account.
func finish(t *testing.T, ctx context.Context, l *localfleet.Load) localfleet.Account {
	t.Helper()
	a, err := l.Finish(ctx)
	must(t, err)
	if a.Acknowledged == 0 {
		t.Fatal("nothing was acknowledged at all")
	}
	var longest localfleet.GroupAccount
	for _, g := range a.Groups {
		if g.LongestGap > longest.LongestGap {
			longest = g
		}
	}
	t.Logf("%d additions acknowledged, %d of unknown outcome of which %d were applied, %d refused and done anew; longest gap %s (%s)",
		a.Acknowledged, a.Unknown, a.Applied, a.Refused, longest.LongestGap.Round(time.Millisecond), longest.Group)
	if a.Refusal != nil {
		t.Logf("the last refusal: %v", a.Refusal)
	}
	return a
}

// leaderOf returns the node that leads a group. It waits for the end of an election.
func leaderOf(t *testing.T, ctx context.Context, f *localfleet.Fleet, group string) *localfleet.Node {
	t.Helper()
	for ; ; localfleet.Sleep(ctx, localfleet.Poll) {
		s, err := httpapi.Ask(ctx, f.Running()[0].Client(), api.GroupStatus, api.About{Group: group})
		must(t, err)
		if n := f.Node(s.Leader); n != nil {
			return n
		} else if s.Leader != "" {
			t.Fatalf("group %s is led by %q, which is no node of the fleet", group, s.Leader)
		}
	}
}
