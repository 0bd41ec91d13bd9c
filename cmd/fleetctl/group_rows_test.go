package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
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
)

type post struct {
	Seq    int
	Author string `msgpack:"a"`
}

// A forum is one build of a type with tables.
type forum struct {
	*group.Definition[struct{ Puts int }]
	posts    *group.TableOf[int, post]
	changes  *group.StreamOf[group.Change[post]]
	exported atomic.Uint64 // the number of the last item
}

func bareForum() *group.Definition[struct{ Puts int }] {
	return group.DefineObject("forum", func() *struct{ Puts int } { return new(struct{ Puts int }) }).OnDemand(group.OnDemand{})
}

func newForum() *forum {
	f := &forum{Definition: bareForum()}
	f.posts = group.Table(f.Definition, "posts", func(p post) int { return p.Seq })
	f.changes = group.Changes(f.Definition, "changes", f.posts)
	group.CommandWithMeta(f.Definition, "put", func(m group.Meta, s *struct{ Puts int }, p post) (group.None, error) {
		if s.Puts++; p.Author == "" {
			group.End(m)
		}
		return group.None{}, f.posts.In(m).Put(p)
	})
	return f
}

func (f *forum) unique() *forum {
	group.Index(f.posts, "author", func(p post) string {
		if p.Author == "secret panic" {
			panic(p.Author)
		}
		return p.Author
	}).Unique()
	return f
}

// exporting adds a consumer that fails at the first item.
func (f *forum) exporting() *forum {
	group.Consume(f.changes, "export", func(_ context.Context, _ group.Caller, _ string, items []group.Item[group.Change[post]]) error {
		if items[0].Position.Number == 1 {
			return errors.New("planted")
		}
		f.exported.Store(items[len(items)-1].Position.Number)
		return nil
	})
	return f
}

func (f *forum) put(t *testing.T, n *fleet.Node, seq int, author string, opts ...group.CallOption) {
	t.Helper()
	b, _ := json.Marshal(post{seq, author})
	if _, err := group.CallJSON(t.Context(), n, f.Definition, "f", "put", b, false, opts...); err != nil {
		t.Fatal(err)
	}
}

func rowsOf(t *testing.T, n *fleet.Node, f view.RowFilter) view.GroupRows {
	t.Helper()
	v, err := n.GroupRows(t.Context(), "f", f)
	if err != nil {
		t.Fatal(err)
	}
	return v
}

// expectProblems waits until the fleet has just these kinds. No status may quote a row.
func expectProblems(t *testing.T, n *fleet.Node, want ...string) {
	t.Helper()
	for end := time.Now().Add(2 * time.Minute); ; time.Sleep(time.Second) {
		s, err := n.Status(t.Context())
		var got []string
		for _, p := range s.Problems {
			if p.Kind != "too_few_members" && p.Kind != "infeasible" {
				got = append(got, p.Kind)
			}
		}
		if slices.Sort(got); err == nil && slices.Equal(got, want) {
			g, err := n.GroupStatus(t.Context(), "f")
			if text, _ := json.Marshal([]any{s, g}); err != nil || strings.Contains(string(text), "secret") {
				t.Errorf("the status is %s, %v", text, err)
			}
			return
		} else if time.Now().After(end) {
			t.Fatalf("the problems are %v, %v; want %v", s.Problems, err, want)
		}
	}
}

func startForum(t *testing.T, nodes int, b *forum) *fleettest.Fleet {
	c := fleet.Config{Types: []group.Type{b.Definition}, Logger: slog.New(slog.DiscardHandler)}
	return fleettest.StartWith(t, slices.Repeat([]fleet.Config{c}, nodes)...)
}

func TestGroupRowsInAFleet(t *testing.T) {
	t.Parallel()
	b, metrics := newForum().unique().exporting(), prometheus.NewRegistry()
	config := insideConfig(b.Definition)
	config.Registerer = metrics
	host := fleettest.StartWith(t, config).Node(0)
	f := &insideFleet{&stand{t: t, env: map[string]string{"FLEET_ADDR": host.AdminAddr()}}, host}
	b.put(t, host, -1, "ann")
	f.until(func() bool { return strings.Contains(f.ok("effect", "ls", "--action", "export", "f"), "items 1 to 1") })
	b.put(t, host, 2, "bob")
	b.put(t, host, 3, "eve")
	f.expect("group rows f posts --limit 1", 0, `KEYTIMEVALUE-1{"Seq":-1,"Author":"ann"}`, "--after -1")
	f.expect("group rows f posts --after -1", 0, `KEYTIMEVALUE2{"Seq":2,"Author":"bob"}3{"Seq":3,"Author":"eve"}`, "")
	f.expect("group rows f posts --after 2 --reverse", 0, `KEYTIMEVALUE-1{"Seq":-1,"Author":"ann"}`, "")
	for line, want := range map[string]string{"f nope": `no table or stream "nope"`, "f posts --after x": "is no key", "f --reverse": "needs a table", "f posts --limit 0": "1 to 1000", "nope": "nope"} {
		if code, _, errs := f.run(strings.Fields("group rows " + line)...); code == 0 || !strings.Contains(errs, want) {
			t.Errorf("%s: exit %d, %s", line, code, errs)
		}
	}
	f.terminal = true
	for line, want := range map[string]string{"group rows f": "author posts yes 3 ready", "group show f": "export changes 0 3", "group rows f changes": `{"old":null,"new":{"Seq":2,"Author":"bob"}}`} {
		out := f.ok(strings.Fields(line)...)
		if t.Logf("%s\n%s", line, out); !strings.Contains(strings.Join(strings.Fields(out), " "), want) {
			t.Errorf("%s lacks %q", line, want)
		}
	}
	families, err := metrics.Gather()
	f.must(err)
	got := make(map[string]float64)
	for _, family := range families {
		got[family.GetName()] = family.Metric[0].GetGauge().GetValue()
	}
	if got["raftfleet_table_rows"] != 3 || got["raftfleet_consumer_lag_items"] != 3 || got["raftfleet_table_bytes"] == 0 || got["raftfleet_tables_fullest_ratio"] == 0 {
		t.Errorf("the metrics are %v", got)
	}
	f.run("effect", "skip", "f", "export", "1", "-y")
	f.until(func() bool { return b.exported.Load() == 3 })
}

func TestRowsAndStatesNeedNoSnapshot(t *testing.T) {
	fleettest.Synctest(t, func(t *testing.T) {
		b := newForum()
		f := startForum(t, 3, b)
		for i := range 3 {
			b.put(t, f.Node(0), i, strings.Repeat("x", 200<<10))
		}
		time.Sleep(time.Second)
		b.put(t, f.Node(0), 3, "ann")
		before, _ := f.Node(0).GroupStatus(t.Context(), "f")
		for _, n := range f.Nodes() {
			if page := rowsOf(t, n, view.RowFilter{Table: "posts"}); len(page.Rows) != 2 || page.Next != "1" {
				t.Errorf("a page has %d large rows, and goes on after %q", len(page.Rows), page.Next)
			}
			if s, err := n.GroupState(t.Context(), "f"); err != nil || string(s.State) != `{"Puts":4}` {
				t.Errorf("the state is %s, %v", s.State, err)
			}
		}
		if after, _ := f.Node(0).GroupStatus(t.Context(), "f"); after.SnapshotSize != before.SnapshotSize {
			t.Errorf("the snapshot had %d bytes, and now has %d", before.SnapshotSize, after.SnapshotSize)
		}
		b.put(t, f.Node(0), 0, "", group.WithKey("so that it lingers"))
		for range 2 {
			if v, err := f.Node(1).GroupRows(t.Context(), "f", view.RowFilter{Table: "posts"}); len(v.Rows) > 0 || err != nil && !errors.Is(err, fleet.ErrNoGroup) {
				t.Errorf("after its end: %d rows, %v", len(v.Rows), err)
			}
			time.Sleep(5 * time.Second)
		}
	})
}

func TestDoctorShowsDuplicatesAndFailures(t *testing.T) {
	for author, kind := range map[string]string{"secret": "index_duplicates", "secret panic": "table_failing"} {
		fleettest.Synctest(t, func(t *testing.T) {
			old, next := newForum(), newForum().unique()
			f := startForum(t, 1, old)
			old.put(t, f.Node(0), 1, "secret")
			old.put(t, f.Node(0), 2, author)
			f.Deploy(0, next.Definition)
			n := f.Node(0)
			next.put(t, n, 3, "ann")
			if err := n.UpdateGroup(t.Context(), "f", group.Config{SleepAfter: time.Second, UnloadAfter: time.Second}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(15 * time.Second) // nobody asks while it is awake
			if g, _ := n.GroupStatus(t.Context(), "f"); !g.Asleep || kind == "index_duplicates" && !g.Unloaded {
				t.Errorf("it is not on disk only: %+v", g)
			}
			expectProblems(t, n, kind)
			if got := fmt.Sprint(rowsOf(t, n, view.RowFilter{}).Tables); !strings.Contains(got, author) {
				t.Errorf("the tables are %s", got)
			}
			if expectProblems(t, n, kind); kind == "index_duplicates" {
				next.put(t, n, 2, "bob")
				expectProblems(t, n)
			}
		})
	}
}

func TestDoctorShowsWhatABuildLacks(t *testing.T) {
	fleettest.Synctest(t, func(t *testing.T) {
		b := newForum().unique().exporting()
		f := startForum(t, 1, b)
		b.put(t, f.Node(0), 1, "secret")
		time.Sleep(time.Second)
		if n, err := f.Node(0).CancelEffects(t.Context(), view.EffectFilter{Group: "f"}); n != 1 {
			t.Fatal(n, err)
		}
		deploy := func(build group.Type, want ...string) {
			t.Helper()
			f.Deploy(0, build)
			_, _ = group.CallJSON(t.Context(), f.Node(0), b.Definition, "f", "changes.last", nil, true) // any call loads it
			time.Sleep(15 * time.Second)
			expectProblems(t, f.Node(0), want...)
		}
		deploy(newForum().Definition, "consumer_removed", "consumer_unknown", "index_unknown")
		deploy(bareForum(), "consumer_removed", "table_unknown", "table_unknown")
		if row := rowsOf(t, f.Node(0), view.RowFilter{Table: "posts"}).Rows[0]; string(row.Value) != `{"Seq":1,"a":"secret"}` || row.Note == "" {
			t.Errorf("the row is %s, with the note %q", row.Value, row.Note)
		}
		deploy(bareForum().DroppedTables("posts", "changes"))
	})
}

func TestDoctorShowsFullTablesAndAConsumerThatIsBehind(t *testing.T) {
	fleettest.Synctest(t, func(t *testing.T) {
		b := newForum().exporting()
		b.MaxTableBytes(1 << 20)
		f := startForum(t, 3, b)
		n := f.Node(0)
		b.put(t, n, 1, "secret")
		expectProblems(t, n, "effect_failing")
		b.put(t, n, 2, strings.Repeat("x", 480<<10))
		f.Advance(6 * time.Minute)
		expectProblems(t, n, "consumer_behind", "effect_failing", "tables_full")
		leader := f.Leader("f")
		f.Stop(leader)
		f.Start(leader)
		n = f.Node(0)
		expectProblems(t, n, "consumer_behind", "effect_failing", "tables_full")
		if count, err := n.CancelEffects(t.Context(), view.EffectFilter{Group: "f", Action: "export"}); count != 1 {
			t.Fatal(count, err)
		}
		if expectProblems(t, n, "tables_full"); b.exported.Load() != 2 {
			t.Errorf("the consumer has got to item %d", b.exported.Load())
		}
	})
}
