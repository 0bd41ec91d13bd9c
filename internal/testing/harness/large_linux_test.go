package harness

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/daemon/localfleet"
)

// largeState is the size of the state in TestLargeState: enough to be noticed, and short enough for every run.
// RAFTFLEET_LARGE_MB overrides it.
const largeState = 100

const rowsInMegabyte = 1000

// TestLargeState has a group whose state is a plain map of 100 MB. It takes, loads, sends and installs snapshots while
// this group and others get calls. That must not cause an election, and no node may need more memory than
// docs/reference/limits.md says.
func TestLargeState(t *testing.T) {
	ctx := within(t, 5*time.Minute)
	l := &large{t: t, ctx: ctx, bytes: largeState << 20}
	if text := os.Getenv("RAFTFLEET_LARGE_MB"); text != "" {
		megabytes, err := strconv.Atoi(text)
		must(t, err)
		l.bytes = int64(megabytes) << 20
	}
	f := New(t, localfleet.Config{Binary: buildWithTable(t)})
	l.Fleet = f
	client := f.Node("n1").Client()
	must(t, f.AddGroups(ctx, "small", 6, 3))
	must(t, client.AddGroup(ctx, "large", "table", 3, false))
	await(t, ctx, f, "all groups are led where they should be", Quiet)
	must(t, httpapi.Pause.Send(ctx, client, "", httpapi.PauseBody{By: "test", Reason: "leaders stay where they are"}))
	for i := range int(l.bytes >> 20) {
		l.call("fill", fmt.Sprintf(`{"From":%d,"Count":%d,"Size":%d}`, i*rowsInMegabyte, rowsInMegabyte, 1<<20/rowsInMegabyte))
	}
	l.load = f.StartLoad(paced(f.Groups()))

	terms := l.terms()
	l.phase("taking", func() bool {
		return !slices.ContainsFunc(f.Nodes(), func(n *localfleet.Node) bool {
			files, err := filepath.Glob(filepath.Join(n.Dir, "snapshots", "*.snap"))
			must(t, err)
			return len(files) == 0
		})
	})
	for group, term := range l.terms() {
		if terms[group] != term {
			t.Errorf("group %s had an election because a snapshot was taken: its term is %d, it was %d", group, term, terms[group])
		}
	}
	second := f.Node("n2")
	second.Kill()
	must(t, second.Start())
	l.phase("loading", func() bool { return l.has("n2") })

	_, err := f.Add(ctx, "n4", "z1")
	must(t, err)
	must(t, httpapi.Resume.Send(ctx, client, "", httpapi.ResumeBody{By: "test"}))
	must(t, httpapi.Drain.Send(ctx, client, "n3", httpapi.NothingBody{}))
	l.phase("sending and installing", func() bool { return l.has("n4") })
	finish(t, ctx, l.load)
}

// large is a fleet with a large group.
type large struct {
	*localfleet.Fleet
	t     *testing.T
	ctx   context.Context
	bytes int64
	load  *localfleet.Load // on the small groups
}

// phase calls the large group until something has happened, and checks the memory of all nodes.
func (l *large) phase(what string, happened func() bool) {
	l.t.Helper()
	l.load.ResetGaps()
	for _, n := range l.Running() {
		resetPeak(l.t, n)
	}
	began, longest := time.Now(), time.Duration(0)
	for i := 0; !happened(); i++ {
		at := time.Now()
		l.call("put", fmt.Sprintf(`{"key":"k%d","value":%q}`, i%10, strings.Repeat("v", 8<<10)))
		longest = max(longest, time.Since(at))
	}
	var gap time.Duration
	for _, g := range l.load.Gaps() {
		gap = max(gap, g)
	}
	l.t.Logf("%s took %s; the longest wait of a command of the large group was %s, of a small one %s", what,
		time.Since(began).Round(time.Millisecond), longest.Round(time.Millisecond), gap.Round(time.Millisecond))
	const program = 64 << 20 // memory that a node needs without the state
	for _, n := range l.Running() {
		peak := peakOf(l.t, n)
		l.t.Logf("  node %s had %d MB, %.2f times the state", n.Name, peak>>20, float64(peak)/float64(l.bytes))
		if peak > program+l.bytes*5/2 {
			l.t.Errorf("%s: node %s needed %d MB for a state of %d MB: that is more than 1.5 times the state on top of it", what, n.Name, peak>>20, l.bytes>>20)
		}
	}
}

func (l *large) call(op, argument string) {
	l.t.Helper()
	_, err := l.Node("n1").Client().Call(l.ctx, httpapi.Operation{Group: "large", Name: op, Argument: []byte(argument)}, "")
	must(l.t, err)
}

// has reports whether the member of the large group on this node has the whole state.
func (l *large) has(node string) bool {
	b, err := l.Node(node).Client().Query(l.ctx, httpapi.Operation{Group: "large", Name: "count"}, true, 0)
	if err != nil {
		return false // the node is starting, or has no member yet
	}
	rows, err := strconv.Atoi(string(bytes.TrimSpace(b)))
	must(l.t, err)
	return int64(rows) >= l.bytes>>20*rowsInMegabyte
}

func (l *large) terms() map[string]uint64 {
	l.t.Helper()
	terms := make(map[string]uint64)
	for _, g := range append(l.Groups(), "large") {
		s, err := httpapi.Ask(l.ctx, l.Node("n1").Client(), api.GroupStatus, api.About{Group: g})
		must(l.t, err)
		terms[g] = s.Term
	}
	return terms
}

// buildWithTable builds a fleetd that has the type "table".
func buildWithTable(t *testing.T) string {
	t.Helper()
	return build(t, "cmd/fleetd", "-tags", "largestate")
}

// resetPeak resets the peak memory use of a node's process.
func resetPeak(t *testing.T, n *localfleet.Node) {
	t.Helper()
	must(t, os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", n.PID()), []byte("5"), 0))
}

// peakOf returns the peak memory use of a node's process since resetPeak, in bytes.
func peakOf(t *testing.T, n *localfleet.Node) int64 {
	t.Helper()
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.PID()))
	must(t, err)
	_, after, _ := bytes.Cut(b, []byte("VmHWM:"))
	var kilobytes int64
	_, err = fmt.Sscanf(string(after), "%d kB", &kilobytes)
	must(t, err)
	return kilobytes << 10
}
