package storage_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/kv"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/admin/scan"
	"github.com/raftfleet/raftfleet/internal/data/relation"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/testbed"
)

type (
	binder struct{ Writes int }
	sheet  struct {
		Owner string
		N     uint32
		Text  string
		Pad   []byte
	}
	sheetKey struct {
		Owner string
		N     uint32
	}
	// sheets are the rows of an owner with the numbers from From to before To.
	sheets struct {
		Owner, Text   string
		From, To, Pad int
		End           bool
	}
	binderType struct {
		*group.Definition[binder]
		write *group.Operation[binder, sheets, int]
	}
)

// newBinders returns a type whose key function is not as declared for the owner Root.
func newBinders(o group.OnDemand, streams bool) binderType {
	d := group.DefineObject("binder", func() *binder { return new(binder) }).OnDemand(o)
	table := group.Table(d, "sheets", func(s sheet) sheetKey {
		return sheetKey{strings.Replace(s.Owner, "Root", "root", 1), s.N}
	}).KeyFields("Owner", "N")
	var notes *group.StreamOf[string]
	if streams {
		notes = group.Stream[string](d, "notes").KeepLast(1)
		group.Changes(d, "changes", table)
	}
	return binderType{d, group.CommandWithMeta(d, "write", func(m group.Meta, b *binder, s sheets) (_ int, err error) {
		for n := s.From; n < s.To && err == nil; n++ {
			err = table.In(m).Put(sheet{s.Owner, uint32(n), s.Text, make([]byte, s.Pad)})
		}
		if streams && err == nil {
			_, err = notes.In(m).Append(s.Text)
		}
		if b.Writes++; s.End {
			group.End(m)
		}
		return b.Writes, err
	})}
}

func (b binderType) must(t *testing.T, n *fleet.Node, name string, all ...sheets) {
	t.Helper()
	for _, s := range all {
		if _, err := b.write.Call(t.Context(), n, name, s); err != nil {
			t.Fatal(err)
		}
	}
}

// partOf returns the part with some columns of a table.
func partOf(t *testing.T, n *fleet.Node, table string, columns ...string) relation.Part {
	t.Helper()
	schema, err := testbed.Scanner(n).Schema(t.Context())
	if err != nil || schema.Fleet == "" || relation.Find(schema.Tables, table) == nil {
		t.Fatal(schema, err)
	}
	p := relation.Part{Table: *relation.Find(schema.Tables, table)}
	p.Table.Columns = slices.DeleteFunc(slices.Clone(p.Table.Columns), func(c relation.Column) bool { return !slices.Contains(columns, c.Name) })
	return p
}

// linesOf returns the rows of a batch as text.
func linesOf(q relation.Scan, b relation.Batch) (lines []string) {
	if b.Skipped != "" {
		return []string{b.Object + " skipped"}
	}
	table := &q.Parts[b.Part].Table
	row, cells := make([]relation.Value, len(table.Columns)), b.Cells
	for range b.Rows {
		cells, _ = relation.ReadRow(row, cells)
		line := table.Name + " " + b.Object
		for _, v := range row {
			if v.Class == relation.IntegerClass {
				line += fmt.Sprint(" ", v.Int)
			} else {
				line += " " + strings.TrimRight(string(v.Bytes), "\x00")
			}
		}
		lines = append(lines, strings.TrimSpace(line))
	}
	return lines
}

// scanWith returns sorted rows. It calls first, unless that is nil, while the scan waits with its first batch.
func scanWith(ctx context.Context, n *fleet.Node, q relation.Scan, first func()) (lines []string, err error) {
	err = testbed.Scanner(n).Scan(ctx, q, func(b relation.Batch) error {
		if lines == nil && first != nil {
			first()
		}
		lines = append(lines, linesOf(q, b)...)
		return nil
	})
	slices.Sort(lines)
	return lines, err
}

func expectScan(t *testing.T, n *fleet.Node, want string, parts ...relation.Part) {
	t.Helper()
	lines, err := scanWith(t.Context(), n, relation.Scan{Parts: parts}, nil)
	if got := strings.Join(lines, ", "); err != nil || got != want {
		t.Errorf("got  %s, %v\nwant %s", got, err, want)
	}
}

func inVirtualTime(t *testing.T, test func(*testing.T)) {
	t.Parallel()
	fleettest.Synctest(t, test)
}

func TestScansShowAllKindsOfTables(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		type tally struct{ Sum int }
		binders, tallies := newBinders(group.OnDemand{}, true), group.Define("tally", func() *tally { return &tally{7} })
		raise := group.Command(tallies, "raise", func(s *tally, by int) (int, error) { s.Sum += by; return s.Sum, nil })
		n, ctx := fleettest.Start(t, 3, binders, tallies, kv.Type).Node(1), t.Context()
		binders.must(t, n, "a", sheets{Owner: "ann", Text: "x", To: 2}, sheets{Owner: "ann", Text: "y", To: 1})
		binders.must(t, n, "b", sheets{Text: "z"})
		binders.must(t, n, "ended", sheets{To: 1, End: true})
		_, lingers := binders.write.Call(ctx, n, "lingers", sheets{To: 1, End: true}, group.WithKey("k"))
		_, put := kv.Put.Call(ctx, n, "store", kv.PutArgument{Key: "k", Value: "v"})
		_, added := n.AddConsensusGroups(ctx, slices.Values([]string{"t1", "t2"}), 3, tallies)
		_, raised := raise.Call(ctx, n, "t1", 1)
		if err := errors.Join(lingers, put, added, raised); err != nil {
			t.Fatal(err)
		}
		states := partOf(t, n, "binder", "writes")
		expectScan(t, n, "binder a 2, binder b 1, binder_changes a 1 insert, binder_changes a 2 insert, binder_changes a 3 update, binder_notes a 2 y, "+
			"binder_notes b 1 z, binder_sheets a 0 y, binder_sheets a 1 x, kv store k v 1, tally t1 8, tally t2 7",
			states, partOf(t, n, "binder_sheets", "n", "text"), partOf(t, n, "binder_notes", "item_number", "value"),
			partOf(t, n, "binder_changes", "item_number", "change"), partOf(t, n, "kv", "key", "value", "version"), partOf(t, n, "tally", "sum"))
		expectScan(t, n, "tally t1, tally t2", partOf(t, n, "tally"))
		for want, objects := range map[string]relation.Objects{
			"binder b 1": {Names: []string{"t1", "missing", "b", "b"}}, "binder a 2": {Through: "a"}, "": {Prefix: "c"}, "binder a 2, binder b 1": {From: "a", Through: "b"},
		} {
			states.Objects = objects
			expectScan(t, n, want, states)
		}
		used, err := n.GroupNames(ctx, "", group.Filter{Used: true, After: "lingers"}, 9)
		if !slices.Equal(used, []string{"store", "t1"}) {
			t.Errorf("a scan has created or begun a group: %v, %v", used, err)
		}
		if _, err := scanWith(ctx, n, relation.Scan{Parts: []relation.Part{states, states}}, nil); !errors.Is(err, group.ErrInvalidArgument) {
			t.Errorf("a table twice: %v", err)
		}
		many := make([]string, 1000)
		for _, prefix := range []string{"m", "n"} {
			for i := range many {
				many[i] = fmt.Sprint(prefix, i)
			}
			if _, err := n.AddConsensusGroups(ctx, slices.Values(many), 3, tallies); err != nil {
				t.Fatal(err)
			}
		}
		lines, err := scanWith(ctx, n, relation.Scan{Parts: []relation.Part{partOf(t, n, "tally")}}, nil)
		if count := len(lines); count != 2002 || len(slices.Compact(lines)) != count {
			t.Errorf("%d groups in three listings, %v", count, err)
		}
	})
}

func TestScansShowRowsAsTheLeadersBuildSeesThem(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		type renamed struct{ Edits int }
		type migrated struct {
			Owner  string
			N      uint32
			Length int
		}
		old, d := newBinders(group.OnDemand{}, false), group.DefineObject("binder", func() *renamed { return new(renamed) }).Renamed("Writes", "Edits")
		table := group.Table(d, "sheets", func(m migrated) sheetKey { return sheetKey{m.Owner, m.N} })
		group.MigrateRows(table, 1, func(s sheet) (migrated, error) { return migrated{Owner: s.Owner, N: s.N, Length: len(s.Text)}, nil })
		f := fleettest.Start(t, 1, old)
		if err := f.Node(0).AddConsensusGroup(t.Context(), "a", 1, old); err != nil {
			t.Fatal(err)
		}
		old.must(t, f.Node(0), "a", sheets{Text: "four", To: 1})
		former := partOf(t, f.Node(0), "binder_sheets", "text")
		f.Deploy(0, d)
		n := f.Node(0)
		expectScan(t, n, "binder a 1, binder_sheets a 4", partOf(t, n, "binder", "edits"), partOf(t, n, "binder_sheets", "length"))
		if _, err := scanWith(t.Context(), n, relation.Scan{Parts: []relation.Part{former}}, nil); !errors.Is(err, scan.ErrUnreadable) {
			t.Errorf("a column that the build lacks: %v", err)
		}
	})
}

func TestHazard330_OneMomentAcrossFlushes(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	binders, dir := newBinders(group.OnDemand{Replicas: 1}, true), t.TempDir()
	n := fleettest.StartWith(t, fleet.Config{DataDir: dir, Types: []group.Type{binders}}).Node(0)
	fill := func(text string, to int) (err error) {
		for from := 0; from < to && err == nil; from += 100 {
			_, err = binders.write.Call(t.Context(), n, "a", sheets{Text: text, From: from, To: from + 100, Pad: 20_000})
		}
		return err
	}
	if err := fill("old", 400); err != nil {
		t.Fatal(err)
	}
	writes := 4
	for _, err := os.Stat(dir + "/rows"); err != nil; _, err = os.Stat(dir + "/rows") { // the object stays busy until its rows move to disk
		binders.must(t, n, "a", sheets{Text: "old", To: 1, Pad: 20_000})
		writes++
	}
	var rewritten error
	q := relation.Scan{Parts: []relation.Part{partOf(t, n, "binder_sheets", "text", "pad"), partOf(t, n, "binder", "writes")}}
	q.Parts = append(q.Parts, partOf(t, n, "binder_notes", "value")) // its read begins after the rows have changed
	lines, err := scanWith(t.Context(), n, q, func() { rewritten = fill("new", 500) })
	want := []string{fmt.Sprint("binder a ", writes), "binder_notes a old", "binder_sheets a old"}
	if count := len(lines); errors.Join(err, rewritten) != nil || count != 402 || !slices.Equal(slices.Compact(lines), want) {
		t.Errorf("%d rows: %.200q, %v, %v", count, slices.Compact(lines), err, rewritten)
	}
}

func TestHazard330_ALostMomentIsNotContinued(t *testing.T) {
	integration.Only(t)
	inVirtualTime(t, func(t *testing.T) {
		binders := newBinders(group.OnDemand{}, false)
		f, ctx := fleettest.Start(t, 3, binders), t.Context()
		binders.must(t, f.Node(0), "a", sheets{To: 100, Pad: 20_000})
		q := relation.Scan{Parts: []relation.Part{partOf(t, f.Node(0), "binder_sheets", "n", "pad")}}
		if lines, err := scanWith(ctx, f.Node((f.Leader("a")+1)%3), q, func() { time.Sleep(70 * time.Second) }); len(lines) != 100 || err != nil {
			t.Errorf("a slow reader has %d rows, %v", len(lines), err)
		}
		for _, q.Partial = range []bool{false, true} {
			leader := f.Leader("a")
			n := f.Node((leader + 1) % 3)
			lines, err := scanWith(ctx, n, q, func() { _ = f.Node(leader).Close() })
			if len(lines) >= 100 || errors.Is(err, scan.ErrUnreadable) == q.Partial || slices.Contains(lines, "a skipped") != q.Partial {
				t.Errorf("partial %v: %d rows, %v", q.Partial, len(lines), err)
			}
			if lines, err := scanWith(ctx, n, q, nil); len(lines) != 100 || err != nil {
				t.Errorf("the next leader has %d rows, %v", len(lines), err)
			}
			f.Stop(leader)
			f.Start(leader)
		}
	})
}

func TestAScanEndsEverywhereAndSkipsWhatIsDown(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		binders := newBinders(group.OnDemand{Replicas: 1}, false)
		f, lost := fleettest.Start(t, 3, binders), 0
		for i := range 6 {
			binders.must(t, f.Node(0), fmt.Sprint(i), sheets{To: 60, Pad: 20_000})
		}
		down := f.Leader("0")
		n, open := f.Node((down+1)%3), func(n *fleet.Node) bool { return testbed.Scanner(n).Cursors() > 0 }
		ctx, cancel := context.WithCancel(t.Context())
		if _, err := scanWith(ctx, n, relation.Scan{Parts: []relation.Part{partOf(t, n, "binder_sheets", "pad")}}, cancel); !errors.Is(err, context.Canceled) {
			t.Errorf("a canceled scan: %v", err)
		}
		if time.Sleep(time.Second); slices.ContainsFunc(f.Nodes(), open) {
			t.Error("a cursor stays open")
		}
		for i := range 6 {
			if f.Leader(fmt.Sprint(i)) == down {
				lost++
			}
		}
		f.Stop(down)
		lines, err := scanWith(t.Context(), n, relation.Scan{Parts: []relation.Part{partOf(t, n, "binder")}, Partial: true}, nil)
		if len(lines) != 6 || strings.Count(fmt.Sprint(lines), "skipped") != lost || err != nil {
			t.Errorf("%d groups are down: %q, %v", lost, lines, err)
		}
	})
}

func TestHazard330_AScanIsNoUse(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		binders := newBinders(group.OnDemand{RemoveAfter: 20 * time.Second}, false)
		f := fleettest.Start(t, 3, binders)
		binders.must(t, f.Node(0), "a", sheets{To: 1})
		q := relation.Scan{Parts: []relation.Part{partOf(t, f.Node(0), "binder_sheets")}}
		for i := 0; ; i++ {
			lines, err := scanWith(t.Context(), f.Node(i%3), q, nil)
			if err != nil || i == 20 || i == 0 && len(lines) == 0 {
				t.Fatalf("scan %d: %q, %v", i, lines, err)
			}
			if time.Sleep(2 * time.Second); len(lines) == 0 {
				return
			}
		}
	})
}

func TestAScanLeavesNothingInMemory(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		binders := newBinders(group.OnDemand{}, false)
		c := fleet.Config{Types: []group.Type{binders, kv.Type}, Defaults: group.Config{SleepAfter: 10 * time.Second, UnloadAfter: 10 * time.Second}}
		f := fleettest.StartWith(t, c, c, c)
		for i := range 20 {
			binders.must(t, f.Node(0), fmt.Sprint(i), sheets{To: 1})
		}
		loaded := func(n *fleet.Node) bool { return testbed.MembersInMemory(n) > 1 }
		eventually(t, "all members are unloaded", func() bool { return !slices.ContainsFunc(f.Nodes(), loaded) })
		lines, err := scanWith(t.Context(), f.Node(0), relation.Scan{Parts: []relation.Part{partOf(t, f.Node(0), "binder_sheets")}}, nil)
		if time.Sleep(2 * time.Second); len(lines) != 20 || err != nil || slices.ContainsFunc(f.Nodes(), loaded) {
			t.Errorf("%d rows, %v; in memory: %d, %d, %d", len(lines), err, testbed.MembersInMemory(f.Node(0)),
				testbed.MembersInMemory(f.Node(1)), testbed.MembersInMemory(f.Node(2)))
		}
	})
}

// A leader sends all rows that it reads, so their number shows how many that are.
func TestHazard330_KeysNarrowOnlyWhereThatIsRight(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		binders := newBinders(group.OnDemand{Replicas: 1}, false)
		f := fleettest.Start(t, 1, binders)
		binders.must(t, f.Node(0), "a", sheets{Owner: "an", To: 2}, sheets{Owner: "ann", To: 1500})
		p, ann, number := partOf(t, f.Node(0), "binder_sheets", "owner", "n"), relation.TextOf("ann"), relation.IntegerOf
		count := func(b relation.Bounds) int {
			p.Key = b
			lines, err := scanWith(t.Context(), f.Node(0), relation.Scan{Parts: []relation.Part{p}}, nil)
			if err != nil {
				t.Fatal(err)
			}
			return len(lines)
		}
		one := relation.Bounds{Equal: []relation.Value{ann, number(7)}}
		for i, test := range []struct {
			bounds relation.Bounds
			rows   int
		}{
			{one, 1},
			{relation.Bounds{Equal: []relation.Value{ann}, Low: number(3), High: number(5)}, 3},
			{relation.Bounds{Equal: []relation.Value{ann}, Low: number(-1), High: number(0)}, 1},
			{relation.Bounds{Equal: []relation.Value{ann, relation.TextOf("7")}}, 1500},
			{relation.Bounds{Equal: []relation.Value{number(1)}, High: number(0)}, 1502},
			{relation.Bounds{High: relation.TextOf("an")}, 2},
		} {
			if got := count(test.bounds); got != test.rows {
				t.Errorf("bounds %d: %d rows, want %d", i, got, test.rows)
			}
		}
		expectScan(t, f.Node(0), "binder_sheets a an 0, binder_sheets a an 1", p)
		f.Deploy(0, binders)
		if got := count(one); got != 1502 {
			t.Errorf("%d rows before the keys are compared", got)
		}
		eventually(t, "one is left", func() bool { return count(one) == 1 })
		binders.must(t, f.Node(0), "a", sheets{Owner: "Root", To: 1})
		root := relation.Bounds{Equal: []relation.Value{relation.TextOf("Root")}}
		if got := count(root); got != 1503 {
			t.Errorf("%d rows after a write with another key", got)
		}
		f.Deploy(0, newBinders(group.OnDemand{Replicas: 1}, false))
		for range 10 {
			if time.Sleep(100 * time.Millisecond); count(root) != 1503 {
				t.Fatal("a row that is older than the process is not found")
			}
		}
	})
}

func TestKeysNarrowAScanOfThePast(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		build := func() (binderType, *group.Operation[binder, sheetKey, bool]) {
			d := group.DefineObject("binder", func() *binder { return new(binder) }).OnDemand(group.OnDemand{Replicas: 1}).KeepHistory(time.Hour)
			table := group.Table(d, "sheets", func(s sheet) sheetKey { return sheetKey{strings.Replace(s.Owner, "Root", "root", 1), s.N} }).KeyFields("Owner", "N")
			write := group.CommandWithMeta(d, "write", func(m group.Meta, _ *binder, s sheets) (_ int, err error) {
				for n := s.From; n < s.To && err == nil; n++ {
					err = table.In(m).Put(sheet{Owner: s.Owner, N: uint32(n), Text: s.Text})
				}
				return 0, err
			})
			return binderType{d, write}, group.CommandWithMeta(d, "delete", func(m group.Meta, _ *binder, k sheetKey) (bool, error) { return table.In(m).Delete(k) })
		}
		binders, remove := build()
		f := fleettest.Start(t, 1, binders)
		binders.must(t, f.Node(0), "a", sheets{Owner: "ann", To: 600, Text: "old"}, sheets{Owner: "Root", To: 1, Text: "old"})
		time.Sleep(time.Second)
		then := time.Now()
		time.Sleep(time.Second)
		binders.must(t, f.Node(0), "a", sheets{Owner: "ann", From: 7, To: 8, Text: "new"}, sheets{Owner: "bob", To: 1})
		if _, err := remove.Call(t.Context(), f.Node(0), "a", sheetKey{"root", 0}); err != nil {
			t.Fatal(err)
		}
		fresh, _ := build() // it never sees the row whose key is not as declared
		f.Deploy(0, fresh)
		p := partOf(t, f.Node(0), "binder_sheets", "owner", "n", "text")
		read := func(key ...relation.Value) []string {
			p.Key.Equal = key
			lines, err := scanWith(t.Context(), f.Node(0), relation.Scan{Parts: []relation.Part{p}, AsOf: then}, nil)
			if err != nil {
				t.Fatal(err)
			}
			return lines
		}
		ann := relation.TextOf("ann")
		for tries := 0; len(read(ann, relation.IntegerOf(9))) == 601 && tries < 100; tries++ {
			time.Sleep(100 * time.Millisecond)
		}
		changed := []string{"binder_sheets a Root 0 old", "binder_sheets a ann 7 old"}
		if got := read(ann, relation.IntegerOf(9)); !slices.Equal(got, append(changed, "binder_sheets a ann 9 old")) {
			t.Errorf("%d rows, beginning with %q", len(got), got[:min(len(got), 4)])
		}
		for _, got := range [][]string{read(ann, relation.IntegerOf(7)), read(relation.TextOf("Root"))} {
			if !slices.Equal(got, changed) {
				t.Errorf("%d rows, beginning with %q", len(got), got[:min(len(got), 4)])
			}
		}
	})
}

func TestHazard330_TokensNarrowAndEndScans(t *testing.T) {
	t.Parallel()
	const root, eve = "root all the-token-of-the-operator\n", "the-token-of-the-tenant"
	binders := newBinders(group.OnDemand{Replicas: 1}, false)
	config := fleet.Config{Types: []group.Type{binders, kv.Type}, Admin: "127.0.0.1:0", AdminToken: root + "eve state:binder " + eve + " prefix=eve/"}
	n, ctx := fleettest.StartWith(t, config).Node(0), t.Context()
	binders.must(t, n, "ann/1", sheets{To: 1})
	binders.must(t, n, "eve/1", sheets{To: 1})
	c, err := httpapi.NewClient(n.AdminAddr(), httpapi.ClientOptions{Token: eve})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if schema, err := c.Schema(ctx); err != nil || len(schema.Tables) != 2 || relation.Find(schema.Tables, "kv") != nil {
		t.Errorf("%+v, %v", schema, err)
	}
	var removes atomic.Bool
	read := func(p relation.Part) (lines []string, _ error) {
		q := relation.Scan{Parts: []relation.Part{p}}
		for b, err := range c.Scan(ctx, q) {
			if err != nil {
				return lines, err
			}
			if lines = append(lines, linesOf(q, b)...); removes.Swap(false) {
				config.AdminToken = root
				_ = n.Reload(config) // the scan shows whether it has worked
			}
		}
		return lines, nil
	}
	p := partOf(t, n, "binder", "writes")
	for _, test := range []struct {
		objects relation.Objects
		want    string
	}{{relation.Objects{}, "binder eve/1 1"}, {relation.Objects{Prefix: "ann/"}, ""}, {relation.Objects{Names: []string{"ann/1"}}, ""}} {
		p.Objects = test.objects
		if lines, err := read(p); err != nil || strings.Join(lines, ", ") != test.want {
			t.Errorf("%+v: %q, %v", test.objects, lines, err)
		}
	}
	if _, err := read(partOf(t, n, "kv")); httpapi.KindOf(err) != httpapi.KindForbidden {
		t.Errorf("another type: %v", err)
	}
	for i := range 8 { // more than the sockets hold
		binders.must(t, n, fmt.Sprint("eve/", i), sheets{To: 40, Pad: 100_000})
	}
	removes.Store(true)
	if lines, err := read(partOf(t, n, "binder_sheets", "pad")); err == nil {
		t.Errorf("%d rows with a token that was removed", len(lines))
	}
}
