package sim

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/model/rig"
	"github.com/raftfleet/raftfleet/internal/testing/tuning"
)

// A journal lists the commands that it has applied. Each of them has a large result.
type journal struct{ Applied []int }

const (
	resultBytes = 8000 // more than the state and the history of any test, see expectResults
	journalName = "journal/a"
	journalTTL  = time.Minute
)

func resultFor(number int) string { return fmt.Sprint(number) + strings.Repeat(".", resultBytes) }

// A receiptRun is a fleet with one journal.
type receiptRun struct {
	*rigged
	t       *testing.T
	write   *group.Operation[journal, int, string]
	read    *group.Operation0[journal, []int]
	written *group.Operation0[journal, time.Time]
	last    int      // the number of the last command
	copies  [][]byte // of forwarded commands
}

func withJournal(t *testing.T, seed uint64, c rig.Config, script func(r *receiptRun)) {
	d := group.DefineObject("journal", func() *journal { return new(journal) }).
		OnDemand(group.OnDemand{}).KeepHistory(time.Hour)
	r := &receiptRun{t: t}
	r.write = group.Command(d, "write", func(j *journal, number int) (string, error) {
		j.Applied = append(j.Applied, number)
		return resultFor(number), nil
	})
	r.read = group.Query0(d, "read", func(j *journal) ([]int, error) { return j.Applied, nil })
	r.written = group.Query0WithMeta(d, "written", func(m group.Meta, _ *journal) (time.Time, error) {
		return m.Time, nil
	})
	c.Zones, c.Names, c.TrueClocks = 3, []string{journalName}, true
	c.Types = func(int) []group.Type { return []group.Type{d} }
	p := rigPlan(seed, c)
	p.config = group.Config{SleepAfter: 2 * time.Second, UnloadAfter: 4 * time.Second, SessionTTL: journalTTL}
	p.config.SnapshotLeast, p.config.SnapshotFactor = 300, 1
	r.rigged = &rigged{config: c}
	defer r.end()
	r.begin(newWorld(p))
	script(r)
	if err := r.Err(); err != nil {
		t.Fatalf("seed %d: %v", seed, err)
	}
}

// through does something at one node, and waits for it.
func (r *receiptRun) through(place int, do func(ctx context.Context, p *process, api *fleet.Node)) {
	left := 1
	r.machines[place].run(func(p *process, api *fleet.Node) {
		ctx, cancel := scheduler.WithTimeout(context.Background(), p, 30*time.Second)
		defer cancel()
		do(ctx, p, api)
	}, func() { left-- })
	r.awaitJobs(&left, time.Minute)
}

func (r *receiptRun) mustWrite(place int) {
	r.last++
	r.through(place, func(ctx context.Context, _ *process, api *fleet.Node) {
		if _, err := r.write.Call(ctx, api, journalName, r.last); err != nil {
			r.t.Errorf("write: %v", err)
		}
	})
}

func (r *receiptRun) leader() int {
	g, _ := r.catalog.machine.Group(journalName)
	return slices.IndexFunc(r.nodes, func(n *node) bool {
		if !n.up {
			return false
		}
		info, _ := n.host.Directory.Info(g.ID)
		return info.Leader == n.id
	})
}

// expectResults checks how many results the leader's snapshot has.
func (r *receiptRun) expectResults(when string, want int) {
	r.t.Helper()
	r.operate(func(ctx context.Context, api *fleet.Node) {
		s, err := api.GroupStatus(ctx, journalName)
		if err != nil || s.SnapshotSize == 0 || int(s.SnapshotSize)/resultBytes != want {
			r.t.Errorf("seed %d, %s: a snapshot of %d bytes, want %d results; %v",
				r.plan.Seed, when, s.SnapshotSize, want, err)
		}
	})
}

func (r *receiptRun) lastWrite() (at time.Time) {
	r.operate(func(ctx context.Context, api *fleet.Node) {
		var err error
		if at, err = r.written.Call(ctx, api, journalName); err != nil {
			r.t.Errorf("read the time: %v", err)
		}
	})
	return at
}

func TestHazard447_ReceivedResultsGoWithoutAWrite(t *testing.T) {
	t.Parallel()
	withJournal(t, 1, rig.Config{}, func(r *receiptRun) {
		for place := range 3 {
			r.mustWrite(place)
		}
		before := r.lastWrite()
		r.Wait(20 * time.Second)
		r.expectResults("after the receipts", 0)
		if after := r.lastWrite(); !after.Equal(before) {
			t.Errorf("the time of the last write has moved from %v to %v", before, after)
		}
		for _, offset := range []int{0, 1} { // the leader's node, and another one
			place := (r.leader() + offset) % 3
			r.mustWrite(place)
			r.machines[place].close()
			r.awaitNodes()
			r.Wait(20 * time.Second)
			r.expectResults("after its caller has stopped", 0)
		}
	})
}

func TestHazard447_ResultsOfDeadCallersExpireInAnUnloadedObject(t *testing.T) {
	t.Parallel()
	withJournal(t, 2, rig.Config{}, func(r *receiptRun) {
		r.mustWrite(0)
		for _, offset := range []int{1, 0} {
			place := (r.leader() + offset) % 3
			r.mustWrite(place)
			before := r.lastWrite()
			r.nodes[place].crash()
			r.awaitNodes()
			r.Wait(20 * time.Second)
			if offset != 0 {
				r.expectResults("before SessionTTL", 1)
			}
			r.Wait(journalTTL)
			r.expectResults("after SessionTTL", 0)
			if after := r.lastWrite(); !after.Equal(before) {
				t.Errorf("the time of the last write has moved from %v to %v", before, after)
			}
		}
	})
}

func TestHazard447_ACommandIDCanBeUsedAgainAndAgain(t *testing.T) {
	t.Parallel()
	withJournal(t, 3, rig.Config{Network: rig.Network{RoundTrip: 20 * time.Millisecond}}, func(r *receiptRun) {
		r.mustWrite(0)
		place := (r.leader() + 1) % 3
		r.mustWrite(place)
		r.through(place, func(ctx context.Context, p *process, api *fleet.Node) {
			brief, cancel := scheduler.WithTimeout(ctx, p, 25*time.Millisecond)
			defer cancel()
			_, err := r.write.Call(brief, api, journalName, 77)
			failed, ok := errors.AsType[*group.CallError](err)
			if !ok || failed.CommandID.IsZero() {
				t.Errorf("the call does not time out: %v", err)
				return
			}
			for i := range 3 {
				_ = scheduler.Sleep(ctx, p, 7*time.Second) // if ctx ends, the call says so
				result, err := r.write.Call(ctx, api, journalName, 77, group.WithCommandID(failed.CommandID))
				if result != resultFor(77) {
					t.Errorf("retry %d: %v", i, err)
				}
			}
			applied, err := r.read.Call(ctx, api, journalName)
			if !slices.Equal(applied, []int{1, 2, 77}) {
				t.Errorf("applied %v, %v", applied, err)
			}
		})
	})
}

// keepCopies remembers the commands that nodes forward from now on.
func (r *receiptRun) keepCopies() {
	r.onRequest = func(body []byte) {
		if len(body) == 0 || rpc.Operation(body[0]) != rpc.OpCommand {
			return
		}
		if g, _, err := rpc.DecodeCommand(body); err == nil && !g.IsCatalog() {
			r.copies = append(r.copies, bytes.Clone(body))
		}
	}
}

// sendCopies sends those commands to the leader again.
func (r *receiptRun) sendCopies() (refused int) {
	leader := r.leader()
	if leader < 0 || !r.machines[(leader+1)%3].serves() {
		return 0
	}
	from := r.machines[(leader+1)%3]
	r.onRequest = nil
	defer r.keepCopies()
	for _, body := range r.copies {
		from.wire.CallAsync(r.nodes[leader].id, body, time.Time{}, func(b []byte, _ error) {
			if _, err := rpc.ReadAnswer(0, "", b); errors.Is(err, group.ErrSessionExpired) {
				refused++
			}
		})
	}
	from.node.busy()
	r.Wait(time.Second)
	r.copies = nil
	return refused
}

// TestHazard447_LateCopiesAreAppliedOnce has faults, leader changes, restarts, full disks, an upgrade and a restore.
func TestHazard447_LateCopiesAreAppliedOnce(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	for seed := range uint64(tuning.Runs(2, 40)) {
		c := rig.Config{FillsDisks: true, Traffic: rig.Traffic{Release5: seed%2 == 1}}
		withJournal(t, seed, c, func(r *receiptRun) {
			var answered []int
			writes := func() (jobs []rig.Job) {
				for range 3 {
					r.last++
					number := r.last
					jobs = append(jobs, func(ctx context.Context, n rig.Node) {
						result, err := r.write.Call(ctx, n.Node, journalName, number)
						if err == nil && result == resultFor(number) {
							answered = append(answered, number)
						} else if err == nil || errors.Is(err, group.ErrSessionExpired) {
							t.Errorf("seed %d: command %d gives %.10q, %v", seed, number, result, err)
						}
					})
				}
				return jobs
			}
			refused := 0
			r.keepCopies()
			for _, disturb := range []func(){
				func() {}, func() { r.UpgradeRelease(); r.Wait(35 * time.Second) }, func() { r.Disturb(seed) },
				func() { r.Lead(journalName, int(seed%3)) }, func() { r.Restart(int(seed % 3)) },
				func() { r.FillDisks(4 * time.Second) }, func() { r.Restore(nil, func() {}); r.keepCopies() },
			} {
				r.Start(writes()...)()
				disturb()
				r.Start(writes()...)()
				r.Wait(6 * time.Second)
				refused += r.sendCopies()
			}
			r.operate(func(ctx context.Context, api *fleet.Node) {
				applied, err := r.read.Call(ctx, api, journalName)
				lost := slices.ContainsFunc(answered, func(n int) bool { return !slices.Contains(applied, n) })
				once := slices.Compact(slices.Sorted(slices.Values(applied)))
				if err != nil || lost || len(once) != len(applied) {
					t.Errorf("seed %d: applied %v, answered %v, %v", seed, applied, answered, err)
				}
			})
			if receipts := r.result.Counts[Receipts]; refused == 0 || receipts == 0 {
				t.Errorf("seed %d: %d batches of receipts, and %d late copies were refused", seed, receipts, refused)
			}
			r.Wait(journalTTL + 15*time.Second)
			r.expectResults("at the end", 0)
		})
	}
}
