package storage_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/node/deps"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/storage/rowstore"
	"github.com/raftfleet/raftfleet/internal/testing/crashkv"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/memnet"
	"github.com/raftfleet/raftfleet/internal/testing/testbed"
	"github.com/raftfleet/raftfleet/internal/transport/wire"
)

// firstDraft is what a diary shows after titles("a").
const firstDraft = "1 writes, 0 rings, 1: a0"

// A partsFleet is a fleet in virtual time whose nodes have parts that the test chooses.
type partsFleet struct {
	refusesNobody bool // nodes of old releases can join

	t       *testing.T
	network *memnet.Network
	types   []group.Type
	dirs    map[int]string
	join    []string
}

func newPartsFleet(t *testing.T, types ...group.Type) *partsFleet {
	f := &partsFleet{t: t, network: memnet.New(), types: types, dirs: make(map[int]string)}
	t.Cleanup(f.network.Close)
	return f
}

// start activates node i, with the data that it had before.
func (f *partsFleet) start(i int, parts deps.Node) *fleet.Node {
	f.t.Helper()
	if f.dirs[i] == "" {
		f.dirs[i] = f.t.TempDir()
	}
	config := fleet.Config{DataDir: f.dirs[i], Name: fmt.Sprint("n", i), Join: f.join, Types: f.types, Registerer: prometheus.NewRegistry()}
	parts.Gossip = f.network.Gossip(i)
	parts.Wire = func(c wire.Config) (rpc.Wire, error) {
		if f.refusesNobody {
			c.Gate = nil
		}
		return f.network.Wire(i)(c)
	}
	n, err := testbed.OpenWithSmallLog(f.t.Context(), config, parts)
	noErrors(f.t, err)
	f.t.Cleanup(func() { n.Close() })
	noErrors(f.t, n.Activate(f.t.Context(), n.Name()))
	f.join = append(f.join, n.GossipAddr())
	return n
}

func historyOf(t *testing.T, n *fleet.Node, name string) (view.History, error) {
	return testbed.Undoer(n).History(t.Context(), name, view.HistoryFilter{Table: view.StateTable, Limit: 1},
		func(string) error { return nil })
}

// diaryOn writes the first draft of new diaries with one replica, until one of them is on a node that fits. It returns that diary's name.
func (d diaryType) diaryOn(t *testing.T, n *fleet.Node, prefix string, fits func(fleet.NodeID) bool) string {
	t.Helper()
	for i := range 100 {
		name := fmt.Sprint(prefix, i)
		d.must(t, n, name, titles("a"))
		host, _, err := n.Leader(t.Context(), name)
		if noErrors(t, err); fits(host) {
			return name
		}
	}
	t.Fatal("no diary is on such a node")
	return ""
}

func TestHistoryIsRefusedUntilAnUpgradeFromRelease4IsComplete(t *testing.T) {
	integration.Only(t)
	inVirtualTime(t, func(t *testing.T) {
		d, ctx := newDiaries(group.OnDemand{}, false), t.Context()
		f := newPartsFleet(t, d, counterType)
		release4 := deps.Node{Host: func(c engine.HostConfig) (*engine.Host, error) {
			c.Rules = feature.Release4
			return engine.NewHost(c)
		}}
		f.refusesNobody = true
		old := []*fleet.Node{f.start(0, release4), f.start(1, release4), f.start(2, release4)}
		noErrors(t, old[0].AddConsensusGroup(ctx, "counter", 3, counterType))
		awaitVoters(t, old)

		// Two nodes are upgraded. The third is down, and could still return with the old program.
		noErrors(t, old[1].Close())
		n := f.start(1, deps.Node{})
		noErrors(t, old[2].Close())
		f.start(2, deps.Node{})
		noErrors(t, old[0].Close())
		early := d.must(t, n, "d", titles("a"))

		if _, err := get.Call(ctx, n, "counter", group.AsOf(early)); !errors.Is(err, group.ErrNoHistory) {
			t.Errorf("a query of a state machine: %v", err)
		}
		refused, undoer := make(map[string]error), testbed.Undoer(n)
		_, refused["a query of an object"] = d.read.Call(ctx, n, "d", group.None{}, group.AsOf(early))
		_, refused["a query of an unused name"] = d.read.Call(ctx, n, "never", group.None{}, group.AsOf(early))
		_, refused["the list of changes"] = historyOf(t, n, "d")
		_, refused["a dry run"] = undoer.Plan(ctx, view.RewindOptions{Name: "d", To: early})
		_, refused["a rewind"] = undoer.Begin(ctx, view.RewindOptions{Name: "d", To: early}, "ann")
		refused["a new policy"] = undoer.Keep(ctx, "diary", &history.Policy{Keep: time.Minute})
		refused["a drop"] = n.DropHistory(ctx, "")
		for what, err := range refused {
			if err == nil || !strings.Contains(err.Error(), "finish the upgrade") {
				t.Errorf("%s: %v", what, err)
			}
		}

		f.start(0, deps.Node{})
		eventually(t, "the cluster version has risen", func() bool {
			s, err := n.Status(ctx)
			return err == nil && s.ClusterVersion >= feature.Release5
		})
		upgraded := d.must(t, n, "d", titles("b"))
		d.must(t, n, "d", titles("c"))
		if r := rewind(t, n, view.RewindOptions{Name: "d", To: upgraded}); r.Failure != "" {
			t.Errorf("%+v", r)
		}
		d.expect(t, n, "d", "2 writes, 0 rings, 1: b0")
		d.expect(t, n, "d", firstDraft, group.AsOf(early)) // the history reaches back to the last command before it began
	})
}

func TestADropThatReachesOnlySomeObjectsHasAnUnknownOutcome(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		d := newDiaries(group.OnDemand{Replicas: 1}, false)
		f := newPartsFleet(t, d)
		var admin http.Handler
		n := f.start(0, deps.Node{Admin: func(h http.Handler) { admin = h }})
		stays, stops := f.start(1, deps.Node{}), f.start(2, deps.Node{})
		awaitVoters(t, []*fleet.Node{n, stays, stops})
		down := d.diaryOn(t, n, "d/down", func(id fleet.NodeID) bool { return id == stops.ID() })
		up := d.diaryOn(t, n, "d/up", func(id fleet.NodeID) bool { return id != stops.ID() })
		before := d.must(t, n, up)
		d.must(t, n, up, titles("b"))
		noErrors(t, stops.Close())

		request := httptest.NewRequestWithContext(t.Context(), "POST", "http://localhost/v1/history/drop", strings.NewReader(`{"prefix": "d/"}`))
		request.Header.Set("Content-Type", "application/json")
		answer := httptest.NewRecorder()
		admin.ServeHTTP(answer, request)
		for _, want := range []string{string(httpapi.KindUnknownOutcome), "only some objects", down} {
			if !strings.Contains(answer.Body.String(), want) {
				t.Errorf("the answer lacks %q: %d %s", want, answer.Code, answer.Body)
			}
		}
		if all := eventsOf(t, []*fleet.Node{n}, view.EventOperator+"drop_history"); len(all) != 1 || !strings.Contains(all[0].Detail, "incomplete") {
			t.Errorf("the events are %+v", all)
		}
		d.expectUnknown(t, n, up, before, "an operator has dropped")
	})
}

func TestManualErasesDoNotPutOffTheScheduledDropOfHistory(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		const every = 2 * time.Minute
		d := newDiaries(group.OnDemand{}, false)
		n := fleettest.StartWith(t, fleet.Config{Types: []group.Type{d}, EraseEvery: every, EraseHistory: true, EraseHistoryPrefix: "private/"}).Node(0)
		period := time.Now().Truncate(every).Add(every)
		eraseAt := func(offset time.Duration) {
			time.Sleep(time.Until(period.Add(offset)))
			noErrors(t, n.Erase(t.Context()))
		}
		eraseAt(every / 8)
		d.must(t, n, "public", titles("a"))
		first := d.must(t, n, "private/d", titles("a"))
		d.must(t, n, "public", titles("b"))
		d.must(t, n, "private/d", titles("b"))

		eraseAt(every * 5 / 8) // it is not the first of its period
		d.expect(t, n, "private/d", firstDraft, group.AsOf(first))
		eraseAt(every * 9 / 8) // the schedule has had no turn
		d.expectUnknown(t, n, "private/d", first, "an operator has dropped")

		second := d.must(t, n, "private/d")
		d.must(t, n, "private/d", titles("c"))
		d.expect(t, n, "private/d", "2 writes, 0 rings, 1: b0", group.AsOf(second))
		time.Sleep(every * 5 / 4)
		d.expectUnknown(t, n, "private/d", second, "an operator has dropped")
		d.expect(t, n, "public", firstDraft, group.AsOf(first))
	})
}

func TestCancelingARewindDoesNotWaitForAnObjectThatIsDown(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		d, ctx := newDiaries(group.OnDemand{Replicas: 1}, false), t.Context()
		f := fleettest.Start(t, 3, d)
		stops := (f.Leader("catalog") + 1) % 3
		n := f.Node((stops + 1) % 3)
		down := d.diaryOn(t, n, "d/down", func(id fleet.NodeID) bool { return id == f.Node(stops).ID() })
		up := d.diaryOn(t, n, "d/up", func(id fleet.NodeID) bool { return id != f.Node(stops).ID() })
		before := d.must(t, n, up)
		d.must(t, n, up, titles("b"))
		d.must(t, n, down, titles("b"))
		f.Stop(stops)

		r, err := testbed.Undoer(n).Begin(ctx, view.RewindOptions{Prefix: "d/", To: before}, "ann")
		noErrors(t, err)
		time.Sleep(time.Second)
		if err := d.writeSoon(t, n, up); !errors.Is(err, group.ErrOverloaded) {
			t.Fatalf("the object is not frozen: %v", err)
		}
		noErrors(t, testbed.Undoer(n).Cancel(ctx, r.Began))
		if err := d.writeSoon(t, n, up); err != nil {
			t.Fatalf("the object is not released: %v", err)
		}

		eventually(t, "the status names the object that is down", func() bool {
			r, err := testbed.Undoer(n).Status(ctx)
			return err == nil && r.Stage == view.RewindReleasing && strings.Contains(r.Waits, down)
		})
		noErrors(t, testbed.Undoer(n).Cancel(ctx, r.Began))
		if r, err := testbed.Undoer(n).Status(ctx); r.Stage != view.RewindOver || !strings.Contains(r.Failure, "canceled") {
			t.Errorf("after the second cancel: %+v, %v", r, err)
		}
		f.Start(stops)
		d.expect(t, n, up, "3 writes, 0 rings, 1: b0")
		d.expect(t, n, down, "2 writes, 0 rings, 1: b0")
	})
}

// writeSoon gives a command much less virtual time than a rewind gives an object.
func (d diaryType) writeSoon(t *testing.T, n *fleet.Node, name string) error {
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
	defer cancel()
	_, err := d.write.Call(ctx, n, name, diaryEdit{})
	return err
}

func TestIdleObjectsDropTheirHistoryWhileADiskIsShort(t *testing.T) {
	integration.Only(t)
	inVirtualTime(t, func(t *testing.T) {
		var short atomic.Bool
		d := newDiaries(group.OnDemand{}, false)
		n := newPartsFleet(t, d).start(0, deps.Node{Rows: func(rowstore.Options) rowstore.Options {
			return rowstore.Options{Folder: &crashkv.Folder{Tight: short.Load}, SpillBytes: 1}
		}})
		names := []string{"small", "large", "medium"}
		var before time.Time
		for i, pad := range []int{1000, 100_000, 10_000} {
			before = d.must(t, n, names[i], diaryEdit{Titles: []string{"a"}, Pad: pad})
		}
		for _, name := range names {
			d.must(t, n, name, titles("b"))
		}
		time.Sleep(time.Minute)
		for _, name := range names {
			d.expect(t, n, name, firstDraft, group.AsOf(before))
		}

		short.Store(true)
		var dropped []string
		eventually(t, "all have dropped their history", func() bool {
			for _, name := range names {
				if h, _ := historyOf(t, n, name); h.Cause != "" && !slices.Contains(dropped, name) {
					dropped = append(dropped, name)
				}
			}
			return len(dropped) == len(names)
		})
		if !slices.Equal(dropped, []string{"large", "medium", "small"}) {
			t.Errorf("the order is %q", dropped)
		}
		for _, name := range names {
			d.expectUnknown(t, n, name, before, "short of space")
			d.expect(t, n, name, "2 writes, 0 rings, 1: b0")
		}

		short.Store(false)
		time.Sleep(time.Minute)
		after := d.must(t, n, "large")
		d.must(t, n, "large", titles("c"))
		d.expect(t, n, "large", "2 writes, 0 rings, 1: b0", group.AsOf(after))
	})
}

func TestARecoveredCatalogReleasesFrozenObjects(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		d, ctx := newDiaries(group.OnDemand{Replicas: 1}, false), t.Context()
		f := fleettest.Start(t, 3, d)
		before, host := d.must(t, f.Node(0), "d", titles("a")), f.Leader("d")
		n := f.Node(host)
		// This is what a rewind leaves behind if the surviving copy of the catalog has not heard of it, and the survivor's clock is an hour behind.
		freeze := protocol.HistoryRequest(protocol.RewindFreeze, history.Rewind{Number: time.Now().Add(time.Hour).UnixNano(), To: before.UnixNano()})
		_, err := testbed.Undoer(n).Router.Request(ctx, "d", 0, freeze)
		noErrors(t, err)
		f.Stop((host+1)%3, (host+2)%3)
		if err := d.writeSoon(t, n, "d"); !errors.Is(err, group.ErrOverloaded) {
			t.Fatalf("the object is not frozen: %v", err)
		}

		eventually(t, "the catalog is recovered", func() bool { return n.RecoverCatalog(ctx, "catalog", false) == nil })
		d.must(t, n, "d", titles("b"))
		d.expect(t, n, "d", "2 writes, 0 rings, 1: b0")
		if r := awaitRewind(t, n); !strings.Contains(r.Failure, "catalog was recovered") {
			t.Errorf("the status is %+v", r)
		}
	})
}

func TestARestoreBringsBackThePolicyOfHistory(t *testing.T) {
	notes := group.DefineObject("note", func() *int { return new(int) }).OnDemand(group.OnDemand{})
	write := group.Command0(notes, "write", func(n *int) (int, error) { *n++; return *n, nil })
	inVirtualTime(t, func(t *testing.T) {
		n, ctx := fleettest.Start(t, 1, notes).Node(0), t.Context()
		var file bytes.Buffer
		keeping := testbed.Undoer(n).Keep(ctx, "note", &history.Policy{Keep: time.Hour, Limit: 1 << 20})
		_, writing := write.Call(ctx, n, "a")
		_, saving := n.Backup(ctx, &file, view.BackupOptions{})
		if err := errors.Join(keeping, writing, saving); err != nil {
			t.Fatal(err)
		}
		for _, selection := range []view.Selection{{}, {Names: []string{"a"}}} {
			n := fleettest.Start(t, 1, notes).Node(0)
			_, restoring := n.Restore(ctx, bytes.NewReader(file.Bytes()), view.RestoreOptions{Selection: selection})
			all, err := testbed.Undoer(n).Policies(ctx)
			if err = errors.Join(restoring, err); err != nil || len(all) != 1 || all[0].Keep != 3600 || all[0].MaxBytes != 1<<20 || all[0].Overridden != selection.All() {
				t.Errorf("after a restore of %+v, the policies are %+v: %v", selection, all, err)
			}
		}
	})
}

func TestARestoreOfOneObjectSetsThePolicyBeforeTheObjectServes(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		notes := group.DefineObject("note", func() *int { return new(int) }).OnDemand(group.OnDemand{})
		write := group.Command0(notes, "write", func(n *int) (int, error) { *n++; return *n, nil })
		n, ctx := fleettest.Start(t, 1, notes).Node(0), t.Context()
		var file bytes.Buffer
		keeping := testbed.Undoer(n).Keep(ctx, "note", &history.Policy{Keep: time.Hour})
		_, writing := write.Call(ctx, n, "a")
		_, saving := n.Backup(ctx, &file, view.BackupOptions{})
		noErrors(t, keeping, writing, saving)

		n = fleettest.Start(t, 3, notes).Node(0)
		restored := make(chan error, 1)
		go func() {
			_, err := n.Restore(ctx, &file, view.RestoreOptions{Selection: view.Selection{Names: []string{"a"}}})
			restored <- err
		}()
		for local := testbed.Undoer(n).Router.Catalog; ; {
			changed, c := local.Changed(), local.Load()
			if _, added := c.Group("a"); added {
				if c.History("note") == nil {
					t.Error("if the restore stopped now, no erase would know of the object's history")
				}
				break
			}
			select {
			case <-changed:
			case err := <-restored:
				if _, added := local.Load().Group("a"); !added {
					t.Fatalf("the restore has ended without the object: %v", err)
				}
				restored <- err
			}
		}
		noErrors(t, <-restored)
	})
}

func TestAShortHistoryFillsAgainAfterItsLimitIsRaised(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		d := newDiaries(group.OnDemand{}, false, func(d *group.Definition[diary]) { d.KeepHistory(time.Minute).MaxHistoryBytes(50_000) })
		n, wide := fleettest.Start(t, 1, d).Node(0), diaryEdit{Titles: []string{"a"}, Pad: 20_000}
		isShortAfterAWindow := func() bool {
			for range 8 {
				d.must(t, n, "d", wide, wide)
				time.Sleep(7 * time.Second)
			}
			s, err := n.Status(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			return slices.ContainsFunc(s.Problems, func(p view.Problem) bool { return p.Kind == "history_short" })
		}
		if !isShortAfterAWindow() {
			t.Fatal("the history is not reported as short")
		}
		if err := testbed.Undoer(n).Keep(t.Context(),
			"diary", &history.Policy{Keep: time.Minute, Limit: 1 << 20}); err != nil {
			t.Fatal(err)
		}
		if isShortAfterAWindow() {
			t.Error("the history is still reported as short")
		}
	})
}
