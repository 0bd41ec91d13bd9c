package harness

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/client"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/daemon/localfleet"
	"github.com/raftfleet/raftfleet/internal/testing/harness/ledger"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

const ledgerCount = 100

// A bad deploy damages rows in 100 objects under load. One fleetctl rewind repairs them, although the catalog's leader is killed while it changes
// the objects. Every row then has its value of the target time, plus exactly the deposits since the rewind.
func TestRewindOfABadDeployThroughAKill(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	fleetctl, gate := buildFleetctl(t), filepath.Join(t.TempDir(), "gate")
	node := build(t, "internal/testing/harness/ledger/ledgernode")
	f := New(t, localfleet.Config{Binary: node, Zones: 3, Flags: []string{"--gate", gate}})
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	deploy := func(flag string) {
		f.AddFlags(flag)
		for _, n := range f.Nodes() {
			must(t, n.Stop(ctx))
			must(t, n.Restart(ctx))
		}
	}
	ctl := func(first string, args ...string) *exec.Cmd {
		addresses := adminAddresses(f)
		i := slices.Index(addresses, f.Node(first).AdminAddr)
		addresses[0], addresses[i] = addresses[i], addresses[0]
		return exec.CommandContext(ctx, fleetctl, append([]string{"--addr", strings.Join(addresses, ",")}, args...)...)
	}
	status := func() (r view.Rewind) {
		out, err := ctl(f.Running()[0].Name, "rewind", "--status", "-o", "json").Output()
		must(t, err)
		must(t, json.Unmarshal(out, &r))
		return r
	}

	l := startDeposits(t, ctx, f)
	l.awaitEach(t, ctx, "a deposit", func(entry) bool { return true })
	target := time.Now()
	deploy("--bug=true")
	l.awaitEach(t, ctx, "damage", func(e entry) bool { return e.Damaged })
	must(t, l.deposit(ctx, ledgerCount-1, "gate", ledger.Deposit{Row: ledger.GateRow, Cents: 1}))
	deploy("--bug=false")

	must(t, os.Mkdir(gate, 0o700))
	// fleetctl talks to the node that will be killed, unless the catalog gets another leader meanwhile.
	leader := await(t, ctx, f, "leaders", Led).Catalog.Leader
	rewind := ctl(leader, "rewind", "--prefix", "ledger/", "--to", target.Format(time.RFC3339Nano), "-y")
	var out strings.Builder
	rewind.Stdout, rewind.Stderr = &out, &out
	must(t, rewind.Start())
	ended := make(chan error, 1)
	go func() { ended <- rewind.Wait() }()
	for {
		waiting, err := os.ReadDir(gate)
		must(t, err)
		if len(waiting) > 0 && status().Stage == view.RewindApplying {
			break
		}
		for _, file := range waiting { // the dry run may pass
			must(t, os.Remove(filepath.Join(gate, file.Name())))
		}
		select {
		case err := <-ended:
			t.Fatalf("fleetctl has ended before the gate held up the rewind: %v\n%s", err, &out)
		case <-time.After(localfleet.Poll):
		}
	}
	f.Node(await(t, ctx, f, "the catalog's leader", catalogLed).Catalog.Leader).Kill()
	must(t, os.Rename(gate, gate+"-open"))
	if err := <-ended; err != nil {
		t.Fatalf("fleetctl rewind: %v\n%s", err, &out)
	}
	over, r := time.Now(), status()
	if r.Stage != view.RewindOver || r.Failure != "" || r.Objects != ledgerCount || !r.Undo.Before(over) {
		t.Fatalf("after fleetctl has ended, the rewind is %+v\n%s", r, &out)
	}

	l.awaitEach(t, ctx, "a deposit after the rewind", func(e entry) bool { return e.Time.After(over) })
	l.stop()
	for i := range ledgerCount {
		want := ledger.Contents{Rows: firstRows(i)}
		for _, e := range l.entries[i] {
			if e.Time.After(target) && !e.Time.After(r.Undo) {
				continue
			}
			want.Deposits++
			want.Rows[e.Row].Cents += e.Cents
		}
		got, err := ledger.Read.Call(ctx, l.client, ledgerName(i))
		if err != nil || got.Deposits != want.Deposits || !slices.Equal(got.Rows, want.Rows) {
			t.Errorf("%s has\n%v, %v; want\n%v", ledgerName(i), got, err, want)
		}
	}
}

func catalogLed(s view.Status) error {
	s.GroupsWithoutLeader = 0
	return Led(s)
}

// buildFleetctl returns its path. It takes the one in RAFTFLEET_PROGRAMS, if that is set.
func buildFleetctl(t *testing.T) string {
	if dir := os.Getenv("RAFTFLEET_PROGRAMS"); dir != "" {
		return filepath.Join(dir, "fleetctl")
	}
	return build(t, "cmd/fleetctl")
}

func adminAddresses(f *localfleet.Fleet) (all []string) {
	for _, n := range f.Nodes() {
		all = append(all, n.AdminAddr)
	}
	return all
}

func ledgerName(i int) string { return fmt.Sprintf("ledger/%03d", i) }

func firstRows(i int) (rows []ledger.Row) {
	for id := range ledger.Rows {
		rows = append(rows, ledger.Row{ID: id, Cents: 1000*i + id, Owner: fmt.Sprint("owner ", i, "/", id)})
	}
	return rows
}

// An entry is a deposit that was acknowledged.
type entry struct {
	ledger.Deposit
	ledger.Receipt
}

// deposits is a load with one writer for each ledger. A writer repeats a deposit with its idempotency key until it is acknowledged, so no
// outcome is unknown.
type deposits struct {
	client *client.Client
	stop   func() // waits for the deposits in flight

	mu      sync.Mutex
	entries [ledgerCount][]entry
}

func startDeposits(t *testing.T, ctx context.Context, f *localfleet.Fleet) *deposits {
	c, err := client.New(client.Config{Addresses: adminAddresses(f)})
	must(t, err)
	t.Cleanup(func() { c.Close() })
	l := &deposits{client: c}
	running, stop := context.WithCancel(ctx)
	var writers sync.WaitGroup
	l.stop = func() { stop(); writers.Wait() }
	t.Cleanup(l.stop)
	for i := range ledgerCount {
		writers.Go(func() {
			random := rand.New(rand.NewPCG(uint64(i), 0))
			_, err := callUntilDone(ctx, c, ledger.Open, i, "open", firstRows(i))
			for n := 0; err == nil && running.Err() == nil; n++ {
				d := ledger.Deposit{Row: random.IntN(ledger.GateRow), Cents: 1 + random.IntN(1000)}
				err = l.deposit(ctx, i, fmt.Sprint(n), d)
				localfleet.Sleep(running, 2*localfleet.Poll)
			}
			if err != nil && !t.Failed() {
				t.Errorf("%s: %v", ledgerName(i), err)
			}
		})
	}
	return l
}

func callUntilDone[A, R any](
	ctx context.Context, c group.Caller, op *group.Operation[ledger.State, A, R], i int, key string, arg A,
) (R, error) {
	for ; ; localfleet.Sleep(ctx, localfleet.Poll) {
		if result, err := op.Call(ctx, c, ledgerName(i), arg, group.WithKey(key)); err == nil || ctx.Err() != nil {
			return result, err
		}
	}
}

func (l *deposits) deposit(ctx context.Context, i int, key string, d ledger.Deposit) error {
	r, err := callUntilDone(ctx, l.client, ledger.MakeDeposit, i, key, d)
	if err == nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.entries[i] = append(l.entries[i], entry{d, r})
	}
	return err
}

// awaitEach waits until every ledger has such an entry.
func (l *deposits) awaitEach(t *testing.T, ctx context.Context, what string, is func(entry) bool) {
	t.Helper()
	has := func(i int) bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		return slices.ContainsFunc(l.entries[i], is)
	}
	for i := range ledgerCount {
		for !has(i) {
			if localfleet.Sleep(ctx, localfleet.Poll); ctx.Err() != nil {
				t.Fatalf("%s still lacks %s", ledgerName(i), what)
			}
		}
	}
}
