package storage_test

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/data/relation"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/testbed"
)

type (
	diary     struct{ Writes, Rings int }
	diaryPage struct {
		N     int
		Title string
		Pad   []byte
	}
	// diaryEdit gives the pages from From on a title each, or deletes those whose title is empty.
	diaryEdit struct {
		From, Pad int
		Titles    []string
		Ring      time.Duration
		Tell      string
		End       bool
	}
	diaryType struct {
		*group.Definition[diary]
		write *group.Operation[diary, diaryEdit, int]
		read  *group.Operation[diary, group.None, string]
	}
)

// newDiaries returns a type whose read shows the state, and the pages by their titles.
func newDiaries(o group.OnDemand, unique bool, more ...func(*group.Definition[diary])) diaryType {
	d := diaryType{Definition: group.DefineObject("diary", func() *diary { return new(diary) }).OnDemand(o).KeepHistory(time.Hour)}
	for _, change := range more {
		change(d.Definition)
	}
	pages := group.Table(d.Definition, "pages", func(p diaryPage) int { return p.N })
	byTitle := group.Index(pages, "title", func(p diaryPage) string { return p.Title })
	if unique {
		byTitle.Unique()
	}
	ring := group.Command(d.Definition, "ring", func(s *diary, _ group.None) (int, error) { s.Rings++; return s.Rings, nil })
	d.write = group.CommandWithMeta(d.Definition, "write", func(m group.Meta, s *diary, e diaryEdit) (_ int, err error) {
		for i, title := range e.Titles {
			if _, err = pages.In(m).Delete(e.From + i); title != "" {
				err = pages.In(m).Put(diaryPage{e.From + i, title, bytes.Repeat([]byte{byte(s.Writes)}, e.Pad)})
			}
			if err != nil {
				return 0, err
			}
		}
		if s.Writes++; e.Ring != 0 {
			err = ring.Schedule(m, fmt.Sprint(e.Ring), m.Time.Add(e.Ring), group.None{})
		} else if e.Tell != "" {
			err = ring.Send(m, e.Tell, group.None{})
		} else if e.End {
			group.End(m)
		}
		return s.Writes, err
	})
	d.read = group.QueryWithMeta(d.Definition, "read", func(m group.Meta, s *diary, _ group.None) (string, error) {
		count, err := pages.In(m).Count()
		text := fmt.Sprintf("%d writes, %d rings, %d:", s.Writes, s.Rings, count)
		for p, err := range byTitle.In(m).Take(3).All() {
			if err != nil {
				return "", err
			}
			text += fmt.Sprintf(" %s%d", p.Title, p.N)
		}
		return text, err
	})
	return d
}

// must returns a time after the edits, and before any later ones.
func (d diaryType) must(t *testing.T, n *fleet.Node, name string, edits ...diaryEdit) time.Time {
	t.Helper()
	for _, e := range edits {
		if _, err := d.write.Call(t.Context(), n, name, e); err != nil {
			t.Fatal(err)
		}
	}
	time.Sleep(time.Second) // in virtual time
	defer time.Sleep(time.Second)
	return time.Now()
}

func (d diaryType) expect(t *testing.T, n *fleet.Node, name, want string, opts ...group.CallOption) {
	t.Helper()
	if got, err := d.read.Call(t.Context(), n, name, group.None{}, opts...); got != want || err != nil {
		t.Errorf("%s is %q, %v; want %q", name, got, err, want)
	}
}

func (d diaryType) expectUnknown(t *testing.T, n *fleet.Node, name string, at time.Time, why string) {
	t.Helper()
	if got, err := d.read.Call(t.Context(), n, name, group.None{}, group.AsOf(at)); !errors.Is(err, group.ErrNoHistory) || !strings.Contains(err.Error(), why) {
		t.Errorf("%s is %q, %v; want an error with %q", name, got, err, why)
	}
}

func titles(all ...string) diaryEdit { return diaryEdit{Titles: all} }

// manyTitles returns edits that give 3,000 pages of 1 KB the titles from a number on.
func manyTitles(first int) (edits []diaryEdit) {
	for from := 0; from < 3000; from += 1000 {
		e := diaryEdit{From: from, Pad: 1000}
		for n := from; n < from+1000; n++ {
			e.Titles = append(e.Titles, fmt.Sprintf("t%04d-", (first+n)%3000))
		}
		edits = append(edits, diaryEdit{From: from, Titles: make([]string, 1000)}, e)
	}
	slices.SortStableFunc(edits, func(a, b diaryEdit) int { return a.Pad - b.Pad }) // the old titles must be free
	return edits
}

const noDiary = "0 writes, 0 rings, 0:"

func TestHazard340_ThePastOfAName(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		d := newDiaries(group.OnDemand{}, false)
		f := fleettest.Start(t, 3, d)
		n := f.Node(1)
		empty := d.must(t, n, "other", titles("x"))
		first := d.must(t, n, "a", titles("b", "a"))
		second := d.must(t, n, "a", titles("", "c", "d"))
		ended := d.must(t, n, "a", diaryEdit{End: true})
		check := func() {
			for _, n := range f.Nodes() {
				d.expect(t, n, "a", noDiary, group.AsOf(empty))
				d.expect(t, n, "a", "1 writes, 0 rings, 2: a1 b0", group.AsOf(first), group.AnyMember())
				d.expect(t, n, "a", "2 writes, 0 rings, 2: c1 d2", group.AsOf(second))
				d.expect(t, n, "a", noDiary, group.AsOf(ended))
			}
			q := relation.Scan{Parts: []relation.Part{partOf(t, n, "diary_pages", "title"), partOf(t, n, "diary", "writes")}, AsOf: second}
			if lines, err := scanWith(t.Context(), n, q, nil); strings.Join(lines, ", ") != "diary a 2, diary other 1, diary_pages a c, diary_pages a d, diary_pages other x" {
				t.Errorf("the scan has %q, %v", lines, err)
			}
		}
		check()
		again := d.must(t, n, "a", titles("z"))
		check()
		d.expect(t, n, "a", "1 writes, 0 rings, 1: z0", group.AsOf(time.Now().Add(time.Second)))
		d.expect(t, n, "never", noDiary, group.AsOf(first))
		d.expectUnknown(t, n, "a", time.Now().Add(time.Minute), "future")
		d.expectUnknown(t, n, "never", empty.Add(-time.Minute), "begins at") // before the fleet began
		for _, err := range d.read.Each(t.Context(), n, group.Filter{}, group.None{}, group.AsOf(first)) {
			if !errors.Is(err, group.ErrInvalidArgument) {
				t.Errorf("Each reads the past of only the groups that exist now: %v", err)
			}
		}
		if err := n.RemoveConsensusGroup(t.Context(), "a"); err != nil {
			t.Fatal(err)
		}
		d.expectUnknown(t, n, "a", again, `"a" was removed`)
		_, err := scanWith(t.Context(), n, relation.Scan{Parts: []relation.Part{partOf(t, n, "diary")}, AsOf: again}, nil)
		if !errors.Is(err, group.ErrNoHistory) || !strings.Contains(err.Error(), `"a"`) {
			t.Errorf("a scan that needs a removed object: %v", err)
		}
	})
}

func TestHazard340_AChangeAfterARestartIsNotDatedBack(t *testing.T) {
	integration.Only(t)
	for _, nodes := range []int{1, 3} {
		fleettest.Synctest(t, func(t *testing.T) {
			d := newDiaries(group.OnDemand{Replicas: 1}, false)
			f := fleettest.Start(t, nodes, d)
			before, host := d.must(t, f.Node(0), "a", titles("good")), f.Leader("a")
			time.Sleep(10 * time.Minute)
			f.Deploy(host, d)
			d.must(t, f.Node(host), "a", titles("bad"))
			d.expect(t, f.Node(host), "a", "1 writes, 0 rings, 1: good0", group.AsOf(before))
		})
	}
}

func TestAnObjectThatIsAddedAgainKeepsItsHistory(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		d := newDiaries(group.OnDemand{}, false)
		n, times := fleettest.Start(t, 1, d).Node(0), []time.Time{}
		for _, title := range []string{"a", "b"} {
			if err := n.AddConsensusGroup(t.Context(), "d", 1, d); err != nil {
				t.Fatal(err)
			}
			times = append(times, d.must(t, n, "d", titles(title)))
			d.must(t, n, "d", diaryEdit{End: true})
		}
		d.expect(t, n, "d", "1 writes, 0 rings, 1: a0", group.AsOf(times[0]))
		d.expect(t, n, "d", "1 writes, 0 rings, 1: b0", group.AsOf(times[1]))
	})
}

func TestHazard342_ARewindIsWholeAndCanBeUndone(t *testing.T) {
	integration.Only(t)
	inVirtualTime(t, func(t *testing.T) {
		d := newDiaries(group.OnDemand{}, true)
		f := fleettest.Start(t, 3, d)
		n := f.Node((f.Leader("catalog") + 1) % 3)
		d.must(t, n, "d/ends", titles("e"))
		d.must(t, n, "d/timers", diaryEdit{Ring: 10 * time.Second}, diaryEdit{Ring: 20 * time.Minute})
		good := d.must(t, n, "d/large", manyTitles(0)...)
		d.must(t, n, "d/large", manyTitles(1500)...)
		d.must(t, n, "d/ends", diaryEdit{End: true})
		d.must(t, n, "d/new", diaryEdit{Titles: []string{"n"}, Tell: "outside"})
		time.Sleep(10 * time.Second)
		d.must(t, n, "d/timers", diaryEdit{Ring: 5 * time.Minute})
		const before, after = "12 writes, 0 rings, 3000: t0000-1500 t0001-1501 t0002-1502", "6 writes, 0 rings, 3000: t0000-0 t0001-1 t0002-2"

		o := view.RewindOptions{Prefix: "d/", To: good}
		plan, err := testbed.Undoer(n).Plan(t.Context(), o)
		want := view.RewindCounts{States: 4, Inserted: 1, Updated: 3000, Deleted: 1, Timers: 1, Fired: 1, Emptied: 1, Revived: 1}
		if err != nil || plan.RewindCounts != want || plan.ProblemCount != 0 || !slices.Equal(plan.Outside, []string{"outside"}) {
			t.Fatalf("the plan is %+v, %v, %v, %v", plan.RewindCounts, plan.Problems, plan.Outside, err)
		}
		if _, err := testbed.Undoer(n).Begin(t.Context(), o, "ann"); err != nil {
			t.Fatal(err)
		}
		f.Stop(f.Leader("catalog"))
		var done view.Rewind
		for deadline := time.Now().Add(2 * time.Minute); done.Stage != view.RewindOver; time.Sleep(time.Millisecond) { // eventually would miss steps
			if got, err := d.read.Call(t.Context(), n, "d/large", group.None{}); got != before && got != after {
				t.Fatalf("during the rewind, the object is %q, %v", got, err)
			}
			done, err = testbed.Undoer(n).Status(t.Context())
			if strings.Contains(done.Waits, group.ErrNoHistory.Error()) || time.Now().After(deadline) {
				t.Fatalf("the rewind is stuck: %+v, %v", done, err)
			}
		}
		if done.Failure != "" || done.Objects != 4 {
			t.Fatalf("%+v", done)
		}
		d.expect(t, n, "d/large", after)
		d.expect(t, n, "d/large", before, group.AsOf(done.Undo))
		d.expect(t, n, "d/ends", "1 writes, 0 rings, 1: e0")
		d.expect(t, n, "d/new", noDiary)
		time.Sleep(21 * time.Minute)
		d.expect(t, n, "d/timers", "2 writes, 1 rings, 0:") // only the timer that was pending then, and has not fired since

		rewind(t, n, view.RewindOptions{Type: "diary", Prefix: "d/", To: done.Undo})
		d.expect(t, n, "d/large", before)
		d.expect(t, n, "d/new", "1 writes, 0 rings, 1: n0")
		h, err := testbed.Undoer(n).History(t.Context(), "d/new", view.HistoryFilter{Table: "pages", Key: "0"},
			func(string) error { return nil })
		var got []string
		for _, c := range h.Changes {
			got = append(got, fmt.Sprintf("%s %s %s %t", c.Operation, c.Token, c.Kind, strings.Contains(string(c.Old)+string(c.New), `"n"`)))
		}
		if want := []string{"(rewind) ann insert true", "(rewind) ann delete true", "write  insert true"}; !slices.Equal(got, want) {
			t.Errorf("the history is %q, %v", got, err)
		}
	})
}

func TestThePlanNamesTheReceiverOfACommandThatOnlySends(t *testing.T) {
	relays := group.DefineObject("relay", func() *int { return new(int) }).OnDemand(group.OnDemand{}).KeepHistory(time.Hour)
	count := group.Command0(relays, "count", func(n *int) (int, error) { *n++; return *n, nil })
	tell := group.CommandWithMeta(relays, "tell", func(m group.Meta, _ *int, to string) (int, error) { return 0, count.Send(m, to) })
	inVirtualTime(t, func(t *testing.T) {
		n := fleettest.Start(t, 1, relays).Node(0)
		_, err := count.Call(t.Context(), n, "sender")
		time.Sleep(time.Second)
		before := time.Now()
		time.Sleep(time.Second)
		_, sending := tell.Call(t.Context(), n, "sender", "receiver")
		plan, planning := testbed.Undoer(n).Plan(t.Context(), view.RewindOptions{Name: "sender", To: before})
		if err = errors.Join(err, sending, planning); err != nil || !slices.Equal(plan.Outside, []string{"receiver"}) {
			t.Errorf("the groups outside are %v: %v", plan.Outside, err)
		}
	})
}

func TestHazard342_ARewindUndoesWhatAMistakeDidToTimers(t *testing.T) {
	type bill struct{ Paid int }
	bills := group.DefineObject("bill", func() *bill { return new(bill) }).OnDemand(group.OnDemand{}).KeepHistory(24 * time.Hour)
	charge := group.Command(bills, "charge", func(b *bill, cents int) (int, error) { b.Paid += cents; return 0, nil })
	paid := group.Query0(bills, "paid", func(b *bill) (int, error) { return b.Paid, nil })
	type step struct { // without cents, it cancels the timer
		Cents     int
		In, Every time.Duration
	}
	plan := group.CommandWithMeta(bills, "plan", func(m group.Meta, _ *bill, s step) (int, error) {
		switch {
		case s.Cents == 0:
			charge.Cancel(m, "k")
			return 0, nil
		case s.Every > 0:
			return 0, charge.ScheduleEvery(m, "k", m.Time.Add(s.In), s.Every, s.Cents)
		}
		return 0, charge.Schedule(m, "k", m.Time.Add(s.In), s.Cents)
	})
	inVirtualTime(t, func(t *testing.T) {
		n := fleettest.Start(t, 1, bills).Node(0)
		for _, c := range []struct {
			name  string
			steps []step // 3 s apart. The rewind goes back to after the first
			want  int
		}{
			{"recurring", []step{{1, 2 * time.Second, 20 * time.Second}, {1000, time.Second, time.Second}}, 1},
			{"replaced in time", []step{{1, 4 * time.Second, 20 * time.Second}, {1000, time.Second, time.Second}}, 2},
			{"set again", []step{{1, 2 * time.Second, 0}, {1000, 15 * time.Second, 0}}, 0},
			{"canceled", []step{{1, 20 * time.Second, 0}, {}, {1000, time.Second, 0}}, 1},
		} {
			var to time.Time
			for i, s := range c.steps {
				if _, err := plan.Call(t.Context(), n, c.name, s); err != nil {
					t.Fatal(err)
				}
				if time.Sleep(time.Second); i == 0 {
					to = time.Now()
				}
				time.Sleep(2 * time.Second)
			}
			rewind(t, n, view.RewindOptions{Name: c.name, To: to})
			time.Sleep(20 * time.Second)
			if got, err := paid.Call(t.Context(), n, c.name); got != c.want || err != nil {
				t.Errorf("%s: paid %d after the rewind, want %d: %v", c.name, got, c.want, err)
			}
		}
	})
}

func TestHazard340_AChangedIndexFunctionGivesNoWrongAnswer(t *testing.T) {
	build := func(key func(string) string) (d diaryType) {
		d.Definition = group.DefineObject("diary", func() *diary { return new(diary) }).OnDemand(group.OnDemand{}).KeepHistory(time.Hour)
		pages := group.Table(d.Definition, "pages", func(p diaryPage) int { return p.N })
		byTitle := group.Index(pages, "title", func(p diaryPage) string { return key(p.Title) })
		d.write = group.CommandWithMeta(d.Definition, "write", func(m group.Meta, _ *diary, e diaryEdit) (_ int, err error) {
			if _, err = pages.In(m).Delete(0); e.Titles[0] != "" {
				err = pages.In(m).Put(diaryPage{Title: e.Titles[0]})
			}
			return 0, err
		})
		d.read = group.QueryWithMeta(d.Definition, "read", func(m group.Meta, _ *diary, _ group.None) (string, error) {
			for p, err := range byTitle.In(m).Only(key("good")).All() {
				return p.Title, err
			}
			return "", nil
		})
		return d
	}
	inVirtualTime(t, func(t *testing.T) {
		d := build(strings.ToLower)
		f := fleettest.Start(t, 1, d)
		d.must(t, f.Node(0), "emptied", titles("good"))
		good := d.must(t, f.Node(0), "changed", titles("good"))
		d.must(t, f.Node(0), "emptied", titles(""))
		d.must(t, f.Node(0), "changed", titles("bad"))

		d = build(strings.ToUpper)
		f.Deploy(0, d)
		n := f.Node(0)
		d.expectUnknown(t, n, "changed", good, "other keys")
		d.expectUnknown(t, n, "emptied", good, "other keys")
		if _, err := testbed.Undoer(n).Begin(t.Context(), view.RewindOptions{Name: "changed", To: good}, ""); err != nil {
			t.Fatal(err)
		}
		if r := awaitRewind(t, n); !strings.Contains(r.Failure, "function has changed") {
			t.Errorf("the rewind was not refused: %+v", r)
		}
		rewind(t, n, view.RewindOptions{Name: "emptied", To: good})
		d.expect(t, n, "emptied", "good")
	})
}

func TestHazard342_ANewerUniqueIndexRefusesARewind(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		d := newDiaries(group.OnDemand{}, false)
		f := fleettest.Start(t, 1, d)
		d.must(t, f.Node(0), "d/fine", titles("a"))
		twice := d.must(t, f.Node(0), "d/twice", titles("a", "a"))
		d.must(t, f.Node(0), "d/fine", titles("b"))
		d.must(t, f.Node(0), "d/twice", titles("a", "b"))
		d = newDiaries(group.OnDemand{}, true)
		f.Deploy(0, d)
		n := f.Node(0)
		if r := rewind(t, n, view.RewindOptions{Prefix: "d/", To: twice}); !strings.Contains(r.Failure, `d/twice: table "pages"`) || !r.Undo.IsZero() {
			t.Errorf("%+v", r)
		}
		d.must(t, n, "d/fine", diaryEdit{})
		d.expect(t, n, "d/fine", "3 writes, 0 rings, 1: b0")
		d.expectUnknown(t, n, "d/twice", twice, "not ready at that time")
	})
}

func TestHazard343_HistoryStaysOutOfTheWay(t *testing.T) {
	integration.Only(t)
	inVirtualTime(t, func(t *testing.T) {
		d := newDiaries(group.OnDemand{RemoveAfter: 4 * time.Minute, MaxLingering: 1}, false, func(d *group.Definition[diary]) {
			d.KeepHistory(10 * time.Minute).MaxHistoryBytes(50_000).MaxTableBytes(25_000)
		})
		n, ctx := fleettest.Start(t, 1, d).Node(0), t.Context()
		wide := diaryEdit{Titles: []string{"a"}, Pad: 20_000}
		first := d.must(t, n, "full", wide)
		d.must(t, n, "full", wide, wide, wide, wide)
		d.expectUnknown(t, n, "full", first, "size limit")
		small := d.must(t, n, "small", titles("a"))
		d.must(t, n, "small", diaryEdit{Titles: slices.Repeat([]string{"a"}, 130)})
		if plan, err := testbed.Undoer(n).Plan(ctx, view.RewindOptions{Name: "small", To: small}); plan.Lasting != 1 {
			t.Errorf("the plan does not warn of the size limit: %+v, %v", plan, err)
		}
		if s, err := n.Status(ctx); !slices.ContainsFunc(s.Problems, func(p view.Problem) bool { return p.Kind == "history_short" }) {
			t.Errorf("the problems are %v, %v", s.Problems, err)
		}

		used := d.must(t, n, "idle", titles("a"))
		for range 6 { // scans of the past are no use
			time.Sleep(time.Minute)
			if _, err := scanWith(ctx, n, relation.Scan{Parts: []relation.Part{partOf(t, n, "diary")}, AsOf: time.Now()}, nil); err != nil {
				t.Fatal(err)
			}
		}
		d.expect(t, n, "idle", noDiary)
		d.expect(t, n, "idle", "1 writes, 0 rings, 1: a0", group.AsOf(used))
		d.must(t, n, "next", titles("a")) // although two objects linger
		time.Sleep(12 * time.Minute)
		if _, err := testbed.Undoer(n).History(ctx, "idle", view.HistoryFilter{},
			func(string) error { return nil }); !errors.Is(err, group.ErrNoGroup) {
			t.Errorf("after its window, the object still has a history: %v", err)
		}
		d.expectUnknown(t, n, "idle", used, "begins at")
	})
}

func TestOperatorsTurnHistoryOnAndDropIt(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		d := newDiaries(group.OnDemand{}, false, func(d *group.Definition[diary]) { d.KeepHistory(0) })
		n, ctx := fleettest.Start(t, 3, d).Node(0), t.Context()
		early := d.must(t, n, "a/1", titles("a"))
		d.must(t, n, "b/1", titles("a"))
		d.expectUnknown(t, n, "a/1", early, "keeps no history")
		late := d.must(t, n, "a/1", titles("b"))
		if err := testbed.Undoer(n).Keep(ctx, "diary", &history.Policy{Keep: 5 * time.Minute}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		d.must(t, n, "a/1", titles("c"))
		d.must(t, n, "b/1", titles("c"))
		d.expect(t, n, "a/1", "2 writes, 0 rings, 1: b0", group.AsOf(late))
		d.expectUnknown(t, n, "a/1", early, "kept none before")

		if err := n.DropHistory(ctx, "a/"); err != nil {
			t.Fatal(err)
		}
		d.expectUnknown(t, n, "a/1", late, "an operator has dropped")
		d.expect(t, n, "b/1", "1 writes, 0 rings, 1: a0", group.AsOf(late))
		if p, err := n.EraseProgress(ctx); len(p.History) != 1 {
			t.Errorf("an erase does not say that history remains: %+v, %v", p, err)
		}
		time.Sleep(4 * time.Minute)
		if loaded := testbed.MembersInMemory(n); loaded != 1 {
			t.Errorf("%d members are in memory", loaded)
		}
		time.Sleep(2 * time.Minute)
		d.expectUnknown(t, n, "b/1", late, "left the window")
	})
}
