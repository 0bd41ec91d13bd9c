package nodes_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// buggyBuild is the build of one node. Its operations "bad" and "peek" call the bug until it is fixed.
type buggyBuild struct {
	typ       *group.Definition[int]
	add, bad  *group.Operation[int, int, int]
	get, peek *group.Operation0[int, int]
	fixed     atomic.Bool
}

func newBuggyBuild(define func(string, func() *int) *group.Definition[int], bug func()) *buggyBuild {
	b := &buggyBuild{typ: define("buggy", func() *int { return new(int) }).OnDemand(group.OnDemand{})}
	run := func() {
		if !b.fixed.Load() {
			bug()
		}
	}
	b.add = group.Command(b.typ, "add", func(sum *int, n int) (int, error) { *sum += n; return *sum, nil })
	b.bad = group.Command(b.typ, "bad", func(sum *int, n int) (int, error) { *sum += n; run(); return *sum, nil })
	b.get = group.Query0(b.typ, "get", func(sum *int) (int, error) { return *sum, nil })
	b.peek = group.Query0(b.typ, "peek", func(sum *int) (int, error) { run(); return *sum, nil })
	return b
}

func startBuggy(t *testing.T, define func(string, func() *int) *group.Definition[int], bug func()) (*fleettest.Fleet, []*buggyBuild) {
	var builds []*buggyBuild
	var configs []fleet.Config
	for range 3 {
		b := newBuggyBuild(define, bug)
		builds, configs = append(builds, b), append(configs, fleet.Config{Types: []group.Type{b.typ}, DataDir: t.TempDir(), CallTimeout: time.Minute})
	}
	return fleettest.StartWith(t, configs...), builds
}

func (b *buggyBuild) expect(t *testing.T, n *fleet.Node, name string, add, want int) {
	t.Helper()
	if sum, err := b.add.Call(t.Context(), n, name, add); err != nil || sum != want {
		t.Fatalf("group %s has %d, want %d: %v", name, sum, want, err)
	}
}

func positionIn(t *testing.T, p view.Problem) string {
	t.Helper()
	found := regexp.MustCompile(`fleetctl group skip --at (\d+\.\d+) `).FindStringSubmatch(p.Remedy)
	if found == nil {
		t.Fatalf("the remedy has no skip: %+v", p)
	}
	return found[1]
}

func divideByZero() { panic("division by zero") }

func TestAnOperatorSkipsACommandThatPanics(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	skipWaits(t, func(t *testing.T) {
		f, builds := startBuggy(t, group.Define, divideByZero)
		b, n, ctx := builds[0], f.Node(0), t.Context()
		b.expect(t, n, "g", 5, 5)
		f.Stop(2)
		if _, err := b.bad.Call(ctx, n, "g", 100); !errors.Is(err, group.ErrPanicked) || group.OutcomeOf(err) != group.Unknown {
			t.Fatal(err)
		}
		if _, err := b.get.Call(ctx, f.Node(1), "g"); !errors.Is(err, group.ErrPanicked) {
			t.Fatal(err)
		}
		p := awaitProblem(t, n, "member_failed")
		if !strings.Contains(p.Reason, `the command "bad"`) || !strings.Contains(p.Reason, "divideByZero") {
			t.Errorf("%+v", p)
		}
		at := positionIn(t, p)
		for _, wrong := range [][2]string{{"g", "999.0"}, {"g", "2.0"}, {"other", at}} {
			if err := n.SkipCommands(ctx, "g", wrong[0], wrong[1]); !errors.Is(err, fleet.ErrRefused) {
				t.Errorf("skip %v: %v", wrong, err)
			}
		}
		if err := n.SkipCommands(ctx, "g", "g", at); err != nil {
			t.Fatal(err)
		}
		b.expect(t, n, "g", 1, 6)
		builds[2].fixed.Store(true) // it could run the command
		f.Start(2)
		eventually(t, "the node that was away has the same state", func() bool {
			sum, _ := b.get.Call(ctx, f.Node(2), "g", group.Local())
			if sum > 6 {
				t.Fatalf("it has %d", sum)
			}
			return sum == 6
		})
	})
}

func TestAMinorityThatPanicsStopsNobodyAndCannotSkip(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	skipWaits(t, func(t *testing.T) {
		f, builds := startBuggy(t, group.Define, divideByZero)
		b, ctx := builds[0], t.Context()
		b.expect(t, f.Node(0), "g", 5, 5)
		leader := f.Leader("g")
		old := (leader + 1) % 3
		for i := range builds {
			builds[i].fixed.Store(i != old)
		}
		if _, err := b.bad.Call(ctx, f.Node(old), "g", 100); err != nil {
			t.Fatal(err)
		}
		at := positionIn(t, awaitProblem(t, f.Node(old), "member_failed"))
		if err := f.Node(old).SkipCommands(ctx, "g", "g", at); !errors.Is(err, fleet.ErrRefused) || !strings.Contains(err.Error(), "has applied") {
			t.Error(err)
		}
		b.expect(t, f.Node(old), "g", 1, 106)
	})
}

func TestTheFixOfAPanicIsDeployedNodeByNode(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	skipWaits(t, func(t *testing.T) {
		const groups = 24 // more than a node names in its problems
		f, builds := startBuggy(t, group.Define, divideByZero)
		b, ctx := builds[0], t.Context()
		for i := range groups {
			b.expect(t, f.Node(0), fmt.Sprint(i), 5, 5)
			if _, err := b.bad.Call(ctx, f.Node(0), fmt.Sprint(i), 100); !errors.Is(err, group.ErrPanicked) {
				t.Fatal(err)
			}
		}
		for i := range builds {
			name := f.Node(i).Name()
			eventually(t, "node check allows the restart", func() bool { c, err := f.Node(i).Check(ctx, name); return err == nil && !c.Critical })
			f.Stop(i)
			builds[i].fixed.Store(true)
			f.Start(i)
			eventually(t, "node wait returns", func() bool { d, err := f.Node(i).NodeDetail(ctx, name); return err == nil && len(d.NotReady) == 0 })
		}
		for i := range groups {
			b.expect(t, f.Node(0), fmt.Sprint(i), 0, 105)
		}
	})
}

func TestCallsThatHangStayInTheirGroups(t *testing.T) {
	t.Parallel()
	for kind, define := range map[string]func(string, func() *int) *group.Definition[int]{"machine": group.Define[int], "object": group.DefineObject[int]} {
		t.Run(kind, func(t *testing.T) {
			integration.Only(t)
			t.Parallel()
			leave := make(chan struct{})
			f, builds := startBuggy(t, define, func() { <-leave })
			defer close(leave)
			b, n := builds[0], f.Node(0)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			for _, name := range []string{"command", "query", "healthy"} {
				b.expect(t, n, name, 5, 5)
			}
			leader := f.Node(f.Leader("command")) // a backup tries the member on its own node first
			go b.bad.Call(ctx, n, "command", 100)
			follower := f.Node((f.Leader("query") + 1) % 3) // once a query hangs, Leader may wait for it too
			for range 50 {
				go b.peek.Call(ctx, follower, "query")
			}
			stuck := make(map[string]view.Problem)
			eventually(t, "both are reported", func() bool {
				s, _ := n.Status(ctx)
				for _, p := range s.Problems {
					if p.Kind == "call_stuck" {
						stuck[p.Thing] = p
					}
				}
				return len(stuck) == 2
			})
			cancel()
			ctx = t.Context()
			for name, want := range map[string]string{"command": `the command "bad"`, "query": `the query "peek"`} {
				if p := stuck[name]; !strings.Contains(p.Reason, want) || !strings.Contains(p.Reason, "bugs_test.go") {
					t.Errorf("%+v", p)
				}
			}
			for i, n := range f.Nodes() {
				b.expect(t, n, "healthy", 1, 6+i)
				if sum, err := b.get.Call(ctx, n, "healthy"); err != nil || sum != 6+i {
					t.Errorf("%d, %v", sum, err)
				}
			}
			if _, err := n.GroupStatus(ctx, "command"); err != nil {
				t.Error(err)
			}
			if kind == "machine" {
				if err := n.SkipCommands(ctx, "command", "command", positionIn(t, stuck["command"])); err != nil {
					t.Fatal(err)
				}
				b.expect(t, n, "command", 1, 6)
			} else if _, err := leader.Backup(ctx, io.Discard, view.BackupOptions{}); err != nil {
				t.Errorf("the followers have the state: %v", err)
			}
		})
	}
}

func recurse(n int) int {
	if n < 0 { // the stack overflows long before n does
		panic(n)
	}
	return recurse(n+1) + 1
}

// TestKillingProcess is the process of TestAGroupThatKillsTheProcessIsSetAside.
func TestKillingProcess(t *testing.T) {
	dir, step := os.Getenv("KILLING_DIR"), os.Getenv("KILLING_STEP")
	if dir == "" {
		t.Skip("another test runs it")
	}
	debug.SetMaxStack(4 << 20)
	define := group.Define[int]
	if strings.HasSuffix(dir, "object") {
		define = group.DefineObject
	}
	b, ctx := newBuggyBuild(define, func() { recurse(0) }), t.Context()
	later := group.Command0WithMeta(b.typ, "later", func(m group.Meta, _ *int) (int, error) { return 0, b.bad.Schedule(m, "k", m.Time, 100) })
	n := activate(t, "z", fleet.Config{Name: "n", DataDir: dir, Local: true, Gossip: "127.0.0.1:0", Listen: "127.0.0.1:0", Types: []group.Type{b.typ}})
	switch step {
	case "call":
		b.expect(t, n, "g", 5, 5)
		_, _ = b.bad.Call(ctx, n, "g", 100)
	case "timer":
		_, _ = later.Call(ctx, n, "g")
		fallthrough
	case "wait":
		<-ctx.Done()
	case "remove":
		awaitProblem(t, n, "member_failed")
		if err := n.RemoveConsensusGroup(ctx, "g"); err != nil {
			t.Fatal(err)
		}
	case "release":
		b.expect(t, n, "other", 1, 1)
		if _, err := b.get.Call(ctx, n, "g"); !errors.Is(err, group.ErrMemberFailed) || errors.Is(err, context.DeadlineExceeded) {
			t.Fatal(err)
		}
		if err := n.ReleaseGroup(ctx, "other"); !errors.Is(err, fleet.ErrRefused) {
			t.Fatal(err)
		}
		fmt.Println("reason:", awaitProblem(t, n, "member_failed").Reason)
		if err := n.ReleaseGroup(ctx, "g"); err != nil {
			t.Fatal(err)
		}
		<-ctx.Done()
	case "skip":
		if err := n.SkipCommands(ctx, "g", "g", positionIn(t, awaitProblem(t, n, "member_failed"))); err != nil {
			t.Fatal(err)
		}
		b.expect(t, n, "g", 1, 6)
	}
}

func TestAGroupThatKillsTheProcessIsSetAside(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	for kind, steps := range map[string]string{"machine": "call wait wait release skip", "object": "timer wait wait release remove"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			dir := filepath.Join(t.TempDir(), kind)
			for i, step := range strings.Fields(steps) {
				cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestKillingProcess$", "-test.timeout=1m")
				cmd.Env = append(os.Environ(), "KILLING_DIR="+dir, "KILLING_STEP="+step)
				out, err := cmd.CombinedOutput()
				if died := bytes.Contains(out, []byte("fatal error: stack overflow")); died != (i < 4) || !died && err != nil {
					t.Fatalf("step %s: %v: %.3000s", step, err, out)
				}
				if want := `reason: .*set aside.*a stack overflow in the command "bad".*recurse`; step == "release" && !regexp.MustCompile(want).Match(out) {
					t.Fatalf("%.3000s", out)
				}
			}
		})
	}
}
