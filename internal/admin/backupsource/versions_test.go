package backupsource

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/sqlview"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
	"github.com/raftfleet/raftfleet/internal/data/relation"
	"github.com/raftfleet/raftfleet/internal/state/projection"
)

type price struct{ ID, Amount int }

// newShops returns a build whose version 2 has amounts in cents.
func newShops(version int) (group.Type, *group.Operation[price, price, group.None]) {
	d := group.DefineObject("shop", func() *price { return new(price) }).OnDemand(group.OnDemand{Replicas: 1})
	prices, sales := group.Table(d, "prices", func(p price) int { return p.ID }), group.Stream[price](d, "sales")
	group.Changes(d, "changes", prices)
	if version == 2 {
		inCents := func(p price) (price, error) { return price{p.ID, 100 * p.Amount}, nil }
		group.MigrateRows(prices, 1, inCents)
		group.MigrateItems(sales, 1, inCents)
		group.Migrate(d, 1, func(p *price) (*price, error) { return &price{p.ID, 100 * p.Amount}, nil })
	}
	return d, group.CommandWithMeta(d, "put", func(m group.Meta, state *price, p price) (group.None, error) {
		*state = p
		_, err := sales.In(m).Append(p)
		return group.None{}, errors.Join(err, prices.In(m).Put(p))
	})
}

// asRelease5 removes what that release did not record.
func asRelease5(h *backup.Head) {
	for i, t := range h.Program.Tables {
		h.Program.Tables[i] = t.Plain()
	}
}

func TestDataOfAnotherVersionIsShownOnlyOnRequest(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		first, put := newShops(1)
		f := fleettest.Start(t, 1, first)
		_, err := put.Call(t.Context(), f.Node(0), "old", price{1, 3})
		must(t, err)
		second, put := newShops(2)
		f.Deploy(0, second)
		untouched := backupOf(t, f.Node(0))
		_, err = put.Call(t.Context(), f.Node(0), "new", price{1, 250})
		must(t, err)
		mixed := backupOf(t, f.Node(0))

		read := func(s *Source, table, prefix string) (contents, error) {
			part := relation.Part{Table: *relation.Find(s.tables, table), Objects: relation.Objects{Prefix: prefix}}
			return collect(t.Context(), s, relation.Scan{Parts: []relation.Part{part}, Partial: true})
		}
		for _, table := range []string{"shop", "shop_prices", "shop_sales", "shop_changes"} {
			for name, files := range map[string][]byte{
				"untouched": untouched, "mixed": mixed, "of release 5": withHead(t, mixed, asRelease5),
				"of release 4": withHead(t, mixed, func(h *backup.Head) { h.Program = nil }),
			} {
				s := open(t, files)
				if all, err := read(s, table, ""); !errors.Is(err, ErrOtherVersion) {
					t.Errorf("%s, %s: %v, %v", table, name, all, err)
				}
				if _, err := read(s, table, "new"); err != nil {
					t.Errorf("%s, %s: an object with current data: %v", table, name, err)
				}
			}
			all, err := read(open(t, withHead(t, untouched, asRelease5)), table, "")
			if table != "shop" && (err != nil || !all.notes("does not say which version")) { // release 5 has the version of states
				t.Errorf("%s: %v, %v", table, all, err)
			}
		}

		all := dump(t, open(t, mixed).AsStored(), false)
		for _, table := range []string{"shop", "shop_prices"} {
			expect(t, append(all.of(table, "old"), all.of(table, "new")...), "[map[amount:3 id:1 object:old stored_version:1] map[amount:250 id:1 object:new stored_version:2]]")
		}
		change := all.of("shop_changes", "old")[0]
		expect(t, []any{all.of("shop_sales", "old")[0]["stored_version"], change["old_version"], change["new_version"], all.noted}, "[1 NULL 1 []]")

		counted, err := collect(t.Context(), open(t, mixed), relation.Scan{Parts: []relation.Part{{Table: relation.Table{Name: "shop_prices", Type: "shop", Source: "prices", Kind: relation.Rows}}}})
		expect(t, []any{len(counted.rows["shop_prices"]), err}, "[2 <nil>]")
	})
}

func TestTimesInsideJSONNeedNoShape(t *testing.T) {
	t.Parallel()
	type entry struct {
		At   time.Time
		Text string
	}
	diaries := group.DefineObject("diary", func() *struct{ Last entry } {
		return &struct{ Last entry }{entry{time.Date(2026, 7, 1, 9, 0, 0, 0, time.UTC), "2026-07-01T09:00:00Z"}}
	}).OnDemand(group.OnDemand{Replicas: 1})
	touch := group.Command0(diaries, "touch", func(d *struct{ Last entry }) (int, error) { d.Last.At = d.Last.At.Add(time.Hour); return 0, nil })
	node := fleettest.Start(t, 1, diaries).Node(0)
	_, err := touch.Call(t.Context(), node, "a")
	must(t, err)
	s := open(t, withHead(t, backupOf(t, node), asRelease5))
	var got []string
	for _, o := range []sqlview.Options{{}, {Zoned: true}} {
		view := sqlview.New(s, s.tables, o)
		for b, err := range view.Scan(t.Context(), relation.Scan{Parts: []relation.Part{{Table: *relation.Find(view.Tables, "diary")}}}) {
			var row [1]relation.Value
			_, unread := relation.ReadRow(row[:], b.Cells)
			must(t, errors.Join(err, unread))
			got = append(got, string(row[0].Bytes))
		}
	}
	expect(t, got, `[{"At":"2026-07-01 10:00:00","Text":"2026-07-01T09:00:00Z"} {"At":"2026-07-01T10:00:00Z","Text":"2026-07-01T09:00:00Z"}]`)
}

func TestASumDoesNotLeaveOutARenamedField(t *testing.T) {
	t.Parallel()
	type renamed struct{ ID, Cents int }
	fleettest.Synctest(t, func(t *testing.T) {
		first, put := newShops(1)
		node := fleettest.Start(t, 1, first).Node(0)
		_, err := put.Call(t.Context(), node, "old", price{1, 3})
		must(t, err)
		second := group.DefineObject("shop", func() *price { return new(price) })
		group.Table(second, "prices", func(p renamed) int { return p.ID })
		s := open(t, withHead(t, backupOf(t, node), func(h *backup.Head) {
			h.Program.Tables = projection.Describe(map[string]group.Type{"shop": second})
		}))

		read := func(s *Source, columns ...string) (contents, error) {
			table := *relation.Find(s.tables, "shop_prices")
			table.Columns = slices.DeleteFunc(slices.Clone(table.Columns), func(c relation.Column) bool {
				return !slices.Contains(columns, c.Name)
			})
			return collect(t.Context(), s, relation.Scan{Parts: []relation.Part{{Table: table}}, Partial: true})
		}
		_, err = read(s, "cents")
		if !errors.Is(err, ErrRenamed) {
			t.Errorf("a scan of only the new column ends with %v", err)
		}
		for _, c := range []struct {
			source  *Source
			columns []string
			want    string
		}{
			{s, []string{"id"}, "[map[id:1 object:old]]"},
			{s, []string{"cents", "amount"}, "[map[amount:3 cents:NULL object:old]]"},
			{s.AsStored(), []string{"cents"}, "[map[cents:NULL object:old]]"},
		} {
			got, err := read(c.source, c.columns...)
			must(t, err)
			expect(t, got.rows["shop_prices"], c.want)
		}
	})
}
