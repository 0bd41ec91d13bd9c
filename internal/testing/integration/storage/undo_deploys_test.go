package storage_test

import (
	"bytes"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/testbed"
)

type (
	memo    struct{ Rings int }
	memoRow struct {
		N    int
		Text string
	}
	// A memoBuild is one version of a type that has a single row.
	memoBuild struct {
		*group.Definition[memo]
		put   *group.Operation[memo, string, int]
		alarm *group.Operation[memo, time.Duration, int]
		text  *group.Operation[memo, group.None, string]
		rings *group.Operation[memo, group.None, int]
	}
)

// newMemos returns the first build, with a change that a deploy could make.
func newMemos(change string) memoBuild {
	d := group.DefineObject("memo", func() *memo { return new(memo) }).OnDemand(group.OnDemand{}).KeepHistory(24 * time.Hour)
	if change == "migrated state" {
		d = group.Migrate(d, 1, func(old *memo) (*memo, error) { return old, nil })
	}
	b := memoBuild{Definition: d}
	ring := group.Command(d, "ring", func(s *memo, _ group.None) (int, error) { s.Rings++; return s.Rings, nil })
	b.alarm = group.CommandWithMeta(d, "alarm", func(m group.Meta, _ *memo, in time.Duration) (int, error) {
		return 0, ring.Schedule(m, "", m.Time.Add(in), group.None{})
	})
	b.rings = group.Query(d, "rings", func(s *memo, _ group.None) (int, error) { return s.Rings, nil })
	switch change {
	case "no table":
		return b
	case "dropped table":
		d.DroppedTables("rows")
		return b
	case "renamed column":
		type renamed struct {
			N    int
			Body string
		}
		group.Table(d, "rows", func(r renamed) int { return r.N }).Renamed("Text", "Body")
		return b
	}
	key, byText := func(r memoRow) int { return r.N }, func(r memoRow) string { return r.Text }
	if change == "changed key" {
		key = func(r memoRow) int { return r.N + 1 }
	}
	rows := group.Table(d, "rows", key)
	switch change {
	case "unique index", "changed key":
		group.Index(rows, "text", byText).Unique()
	case "changed index":
		group.Index(rows, "text", byText).Unique().Version(2)
	case "migrated rows":
		group.MigrateRows(rows, 1, func(old memoRow) (memoRow, error) { return old, nil })
	case "rows migrated twice":
		group.MigrateRows(rows, 1, func(old memoRow) (memoRow, error) { return old, nil })
		group.MigrateRows(rows, 2, func(old memoRow) (memoRow, error) { return old, nil })
	case "dropped index":
		rows.DroppedIndexes("text")
	}
	b.put = group.CommandWithMeta(d, "put", func(m group.Meta, _ *memo, text string) (int, error) { return 0, rows.In(m).Put(memoRow{1, text}) })
	b.text = group.QueryWithMeta(d, "text", func(m group.Meta, _ *memo, _ group.None) (string, error) {
		r, _, err := rows.In(m).Get(1)
		return r.Text, err
	})
	return b
}

// write returns a time after the change, and before any later one.
func (b memoBuild) write(t *testing.T, n *fleet.Node, name, text string) time.Time {
	t.Helper()
	_, err := b.put.Call(t.Context(), n, name, text)
	noErrors(t, err)
	time.Sleep(time.Second) // in virtual time
	defer time.Sleep(time.Second)
	return time.Now()
}

// spoil overwrites a good text, and returns a time at which the object had that.
func (b memoBuild) spoil(t *testing.T, n *fleet.Node, name string) time.Time {
	t.Helper()
	good := b.write(t, n, name, "good")
	b.write(t, n, name, "bad")
	return good
}

func (b memoBuild) expectGood(t *testing.T, n *fleet.Node, name string) {
	t.Helper()
	eventually(t, "the text is good again", func() bool {
		text, err := b.text.Call(t.Context(), n, name, group.None{})
		return err == nil && text == "good"
	})
	b.write(t, n, name, "later")
}

// leadByCanary deploys a change on the last of three nodes, and makes that node the leader of "a".
func leadByCanary(t *testing.T, f *fleettest.Fleet, change string) {
	t.Helper()
	f.Deploy(2, newMemos(change))
	eventually(t, "the canary leads", func() bool { return f.Node(0).TransferLeader(t.Context(), "a", f.Node(2).Name()) == nil })
}

// stuckInARewind returns a fleet whose build lacks a table that a rewind of "a" has begun to put back. Its catalog knows of no rewind, as after a cancel.
func stuckInARewind(t *testing.T) (*fleettest.Fleet, history.Rewind) {
	t.Helper()
	first := newMemos("")
	f := fleettest.Start(t, 1, first)
	to := first.spoil(t, f.Node(0), "a")
	r := history.Rewind{Number: time.Now().UnixNano(), To: to.UnixNano()}
	_, err := testbed.Undoer(f.Node(0)).Router.Request(t.Context(), "a", 0,
		protocol.HistoryRequest(protocol.RewindFreeze, r))
	noErrors(t, err)
	f.Deploy(0, newMemos("no table"))
	if a, err := testbed.Undoer(f.Node(0)).Router.Request(t.Context(), "a", 0,
		protocol.HistoryRequest(protocol.RewindApply, r)); err != nil || len(a.Body) == 0 {
		t.Fatalf("the step has not failed: %v", err)
	}
	return f, r
}

func TestTimersFireAfterARewindToAStateThatTheBuildCanRead(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		good := newMemos("")
		f := fleettest.Start(t, 1, good)
		_, err := good.alarm.Call(t.Context(), f.Node(0), "a", time.Minute)
		noErrors(t, err)
		before := good.write(t, f.Node(0), "a", "good")
		f.Deploy(0, newMemos("migrated state"))
		good.write(t, f.Node(0), "a", "bad")
		f.Deploy(0, good)
		if _, err := good.rings.Call(t.Context(), f.Node(0), "a", group.None{}); err == nil {
			t.Fatal("the old build can read the migrated state")
		}
		if r := rewind(t, f.Node(0), view.RewindOptions{Name: "a", To: before}); r.Failure != "" {
			t.Fatal(r.Failure)
		}
		eventually(t, "the timer has fired", func() bool {
			rings, _ := good.rings.Call(t.Context(), f.Node(0), "a", group.None{})
			return rings == 1
		})
	})
}

func TestACanaryThatRenamesAColumnCanLeadARewind(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		first := newMemos("")
		f := fleettest.Start(t, 3, first)
		n := f.Node(0)
		before := first.spoil(t, n, "a")
		leadByCanary(t, f, "renamed column")
		_, err := testbed.Undoer(n).Begin(t.Context(), view.RewindOptions{Name: "a", To: before}, "ann")
		noErrors(t, err)
		eventually(t, "the rewind is complete", func() bool {
			r, err := testbed.Undoer(n).Status(t.Context())
			return err == nil && r.Stage == view.RewindOver && r.Failure == ""
		})
		f.Deploy(2, first)
		first.expectGood(t, n, "a")
	})
}

func TestADryRunPassesAnIdleObjectThatHasNotAdoptedADeploy(t *testing.T) {
	for _, change := range []string{"changed index", "dropped index"} {
		t.Run(change, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				first := newMemos("unique index")
				f := fleettest.Start(t, 1, first)
				o := view.RewindOptions{Name: "a", To: first.spoil(t, f.Node(0), "a")}
				r := testbed.Undoer(f.Node(0)).Router
				g, _ := r.Catalog.Load().Group("a")
				eventually(t, "the object is asleep", func() bool {
					info, _ := r.Directory.Info(g.ID)
					return info.Asleep
				})
				f.Deploy(0, newMemos(change))
				if plan, err := testbed.Undoer(f.Node(0)).Plan(t.Context(), o); err != nil || plan.ProblemCount > 0 {
					t.Errorf("the dry run finds %v: %v", plan.Problems, err)
				}
				if r := rewind(t, f.Node(0), o); r.Failure != "" {
					t.Fatal(r.Failure)
				}
				first.expectGood(t, f.Node(0), "a")
			})
		})
	}
}

func TestARewindFailsWithTheReasonForWhichAnEarlierOneIsStuck(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		f, stuck := stuckInARewind(t)
		_, err := testbed.Undoer(f.Node(0)).Begin(t.Context(),
			view.RewindOptions{Name: "a", To: time.Unix(0, stuck.To)}, "ann")
		noErrors(t, err)
		eventually(t, "the status names the table", func() bool {
			r, _ := testbed.Undoer(f.Node(0)).Status(t.Context())
			return strings.Contains(r.Failure, `"rows"`) && strings.Contains(r.Waits, `"rows"`)
		})
		first := newMemos("")
		f.Deploy(0, first)
		first.expectGood(t, f.Node(0), "a")
	})
}

func TestARestoredObjectRetriesAFailedStepOfItsRewind(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		f, r := stuckInARewind(t)
		var file bytes.Buffer
		_, err := f.Node(0).Backup(t.Context(), &file, view.BackupOptions{})
		noErrors(t, err)

		f = fleettest.Start(t, 1, newMemos("no table"))
		_, err = f.Node(0).Restore(t.Context(), &file, view.RestoreOptions{})
		noErrors(t, err)
		eventually(t, "the step has failed here too", func() bool {
			a, err := testbed.Undoer(f.Node(0)).Router.Request(t.Context(), "a", 0,
				protocol.HistoryRequest(protocol.RewindApply, r))
			return err == nil && len(a.Body) > 0
		})
		first := newMemos("")
		f.Deploy(0, first)
		first.expectGood(t, f.Node(0), "a")
	})
}

func TestADryRunAndARewindBothRefuseWhatACanaryCannotPutBack(t *testing.T) {
	integration.Only(t)
	for _, change := range []string{"changed index", "dropped index", "dropped table", "no table"} {
		t.Run(change, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				first := newMemos("unique index")
				f := fleettest.Start(t, 3, first)
				o := view.RewindOptions{Name: "a", To: first.spoil(t, f.Node(0), "a")}
				leadByCanary(t, f, change)
				if plan, err := testbed.Undoer(f.Node(0)).Plan(t.Context(), o); err != nil || plan.ProblemCount != 1 {
					t.Errorf("the dry run finds %v: %v", plan.Problems, err)
				}
				if r := rewind(t, f.Node(0), o); r.Failure == "" {
					t.Error("the rewind reports success")
				}
				f.Deploy(2, first)
				if r := rewind(t, f.Node(0), o); r.Failure != "" {
					t.Fatal(r.Failure)
				}
				first.expectGood(t, f.Node(0), "a")
			})
		})
	}
}

func TestACanaryThatLeadsAfterTheCheckHandsTheRewindOver(t *testing.T) {
	integration.Only(t)
	for _, change := range []string{"changed index", "dropped table", "changed key"} {
		t.Run(change, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				first := newMemos("unique index")
				f := fleettest.Start(t, 3, first)
				to := first.spoil(t, f.Node(0), "a")
				r := history.Rewind{Number: time.Now().UnixNano(), To: to.UnixNano()}
				finishStage(t, f.Node(0), protocol.RewindFreeze, r)
				f.Deploy(1, newMemos("no table")) // it cannot help either
				leadByCanary(t, f, change)
				finishStage(t, f.Node(0), protocol.RewindApply, r)
				finishStage(t, f.Node(0), protocol.RewindRelease, r)
				first.expectGood(t, f.Node(0), "a")
			})
		})
	}
}

func TestARewindIsHandedPastAVoterThatLacksTheType(t *testing.T) {
	for _, lacking := range []int{0, 1} { // one of them comes after the canary
		t.Run(strconv.Itoa(lacking), func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				first := newMemos("unique index")
				f := fleettest.Start(t, 3, first)
				to := first.spoil(t, f.Node(2), "a")
				r := history.Rewind{Number: time.Now().UnixNano(), To: to.UnixNano()}
				finishStage(t, f.Node(2), protocol.RewindFreeze, r)
				f.Deploy(lacking, counterType)
				leadByCanary(t, f, "changed index")
				finishStage(t, f.Node(2), protocol.RewindApply, r)
			})
		})
	}
}

// finishStage takes "a" through a stage of a rewind that the catalog does not know.
func finishStage(t *testing.T, n *fleet.Node, verb protocol.HistoryVerb, r history.Rewind) {
	t.Helper()
	eventually(t, "the object has finished a stage", func() bool {
		a, err := testbed.Undoer(n).Router.Request(t.Context(), "a", 0, protocol.HistoryRequest(verb, r))
		return err == nil && a.Status != protocol.StatusPending
	})
}

func TestAMigrationThatWasRewoundNeedsAMajorityAgain(t *testing.T) {
	integration.Only(t)
	inVirtualTime(t, func(t *testing.T) {
		first := newMemos("")
		f := fleettest.Start(t, 3, first)
		deploy := func(b memoBuild) {
			for i := range 3 {
				f.Deploy(i, b)
			}
		}
		before := first.write(t, f.Node(0), "a", "good")
		deploy(newMemos("migrated rows"))
		first.write(t, f.Node(0), "a", "bad")
		deploy(first)
		r := rewind(t, f.Node(0), view.RewindOptions{Name: "a", To: before})
		if r.Failure != "" {
			t.Fatal(r.Failure)
		}
		ended := eventsOf(t, []*fleet.Node{f.Node(0), f.Node(1), f.Node(2)}, "rewind_ended")
		if len(ended) != 1 || !strings.HasSuffix(ended[0].Detail, history.Format(r.Undo.UnixNano())) {
			t.Errorf("the events do not say how to undo it: %+v", ended)
		}
		for _, change := range []string{"rows migrated twice", "migrated rows"} {
			leadByCanary(t, f, change)
			if undo := rewind(t, f.Node(0), view.RewindOptions{Name: "a", To: r.Undo}); !strings.Contains(undo.Failure, "majority") {
				t.Errorf("%s: the canary's undo ends with %q", change, undo.Failure)
			}
		}
		first.write(t, f.Node(0), "a", "later")
		f.Deploy(2, first)
		if text, err := first.text.Call(t.Context(), f.Node(0), "a", group.None{}); text != "later" {
			t.Errorf("after the rollback the text is %q: %v", text, err)
		}
	})
}

func TestAChangeJustAfterAStartIsNotDatedBeforeItsCall(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		b := newMemos("")
		stamp := group.Command0WithMeta(b.Definition, "stamp", func(m group.Meta, _ *memo) (time.Time, error) { return m.Time, nil })
		f := fleettest.Start(t, 3, b)
		for i := range 12 {
			for _, name := range strings.Split("abcdef", "") {
				called := time.Now()
				if at, err := stamp.Call(t.Context(), f.Node(0), name); err != nil || at.Before(called) {
					t.Fatalf("in round %d, a change is dated %v before its call: %v", i, called.Sub(at), err)
				}
			}
			if time.Sleep(50 * time.Millisecond); i%4 == 3 {
				f.Deploy(i/4, b)
			}
		}
	})
}
