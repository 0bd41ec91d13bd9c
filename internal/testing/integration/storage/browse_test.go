package storage_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/testing/testbed"
)

func TestRowsAreFoundByKeyAndByIndex(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		c := newClubs()
		group.Index(c.Members, "email", func(m clubMember) string { return m.Email })
		node := fleettest.Start(t, 3, c).Node(0)
		r := clubRig{T: t, Clubs: c, Ctx: patiently(t), Via: node}
		for id, email := range []string{"bob", "ann", "anna", "ann", "bob", "ann"} {
			r.Joins("a", clubMember{ID: id, Email: email}, nil)
		}
		for f, want := range map[view.RowFilter]string{
			{Key: "3"}:                   "3",
			{Key: "7"}:                   "",
			{Index: "email"}:             `1"ann" 3"ann" 5"ann" 2"anna" 0"bob" 4"bob"`,
			{Index: "email", Key: "ann"}: `1"ann" 3"ann" 5"ann"`,
			{Index: "email", Key: "ann", Reverse: true}: `5"ann" 3"ann" 1"ann"`,
			{Index: "email", Key: "an"}:                 "",
		} {
			var got []string
			for f.Table, f.Limit = "members", 2; ; {
				page, err := node.GroupRows(r.Ctx, "a", f)
				r.Must(err)
				for _, row := range page.Rows {
					if got = append(got, row.Key+row.Indexed); !strings.Contains(string(row.Value), `"ID":`+row.Key) {
						t.Errorf("the row %s is %s", row.Key, row.Value)
					}
				}
				if f.After = page.Next; f.After == "" {
					break
				}
			}
			if strings.Join(got, " ") != want {
				t.Errorf("%+v finds %v, want %s", f, got, want)
			}
		}
		for _, f := range []view.RowFilter{{Table: "members", Key: "ann"}, {Table: "members", Index: "age"}, {Key: "3"}, {Table: "members", Index: "email", After: "3"}} {
			if _, err := node.GroupRows(r.Ctx, "a", f); !errors.Is(err, group.ErrInvalidArgument) {
				t.Errorf("%+v: %v", f, err)
			}
		}
	})
}

func TestHistoryTakesKeysAndNamesFieldsLikeRowsOnRequest(t *testing.T) {
	t.Parallel()
	type seat struct {
		Hall   string `json:"hall"`
		Number int    `json:"-"`
	}
	type ticket struct {
		Seat seat `json:"place"`
	}
	fleettest.Synctest(t, func(t *testing.T) {
		shows := group.DefineObject("show", func() *int { return new(int) }).OnDemand(group.OnDemand{}).KeepHistory(time.Hour)
		tickets := group.Table(shows, "tickets", func(t ticket) seat { return t.Seat })
		sell := group.CommandWithMeta(shows, "sell", func(m group.Meta, _ *int, s seat) (group.None, error) {
			return group.None{}, tickets.In(m).Put(ticket{s})
		})
		node := fleettest.Start(t, 3, shows).Node(0)
		for _, s := range []seat{{"a", 1}, {"a", 12}, {"ab", 1}} {
			if _, err := sell.Call(t.Context(), node, "gala", s); err != nil {
				t.Fatal(err)
			}
		}
		const first, second = `{"Seat":{"Hall":"a","Number":1}}`, `{"Seat":{"Hall":"a","Number":12}}`
		for f, want := range map[view.HistoryFilter]string{
			{Key: "a"}:                       "",
			{Key: `"a", 1`}:                  first,
			{Key: "a", KeyPrefix: true}:      second + first,
			{Key: "a,1", KeyPrefix: true}:    first,
			{Key: "a,x", KeyPrefix: true}:    "",
			{Key: `"a", 1`, JSONNames: true}: `{"place":{"hall":"a","Number":1}}`,
		} {
			h, err := testbed.Undoer(node).History(t.Context(), "gala", f, func(string) error { return nil })
			var got []byte
			for _, c := range h.Changes {
				got = append(got, c.New...)
			}
			if err != nil || string(got) != want || h.KeyPrefix != f.KeyPrefix {
				t.Errorf("%+v finds %s, %v; want %s", f, got, err, want)
			}
		}
	})
}

func TestGroupsAreListedWithTheirLoadAndSortedByIt(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		c := newClubs()
		node := fleettest.Start(t, 4, c).Node(0)
		r := clubRig{T: t, Clubs: c, Ctx: t.Context(), Via: node}
		for name, bytes := range map[string]int{"eu/a": 20_000, "eu/b": 90_000, "eu/c": 50_000, "us/a": 200_000} {
			r.Joins(name, clubMember{Email: strings.Repeat("x", bytes)}, nil)
		}
		time.Sleep(time.Second) // so that no snapshot replaces the log between two reads of a size
		expect := func(about api.About, want string) {
			t.Helper()
			all, err := api.Ask(r.Ctx, testbed.Questions(node), api.ListGroups, about)
			r.Must(err)
			var got []string
			for _, g := range all {
				status, err := node.GroupStatus(r.Ctx, g.Name)
				r.Must(err)
				if got = append(got, g.Name); g.Load == nil || g.Load.Bytes != status.Load.Bytes {
					t.Errorf("%s is listed with %+v, and has %+v", g.Name, g.Load, status.Load)
				}
			}
			if fmt.Sprint(got) != want {
				t.Errorf("%+v lists %v, want %s", about, got, want)
			}
		}
		for range 2 { // awake, and then on disk only
			expect(api.About{Load: true, After: "eu/a", Limit: 2}, "[eu/b eu/c]")
			expect(api.About{By: "size", Limit: 3}, "[us/a eu/b eu/c]")
			expect(api.About{By: "size", Prefix: "eu/", Limit: 2}, "[eu/b eu/c]")
			expect(api.About{By: "size", Type: "other", Limit: 2}, "[]")
			time.Sleep(3 * time.Minute)
		}
		r.Joins("eu/a", clubMember{ID: 1}, nil)
		time.Sleep(time.Second)
		expect(api.About{By: "load", Limit: 9}, "[eu/a]")
		if _, err := api.Ask(r.Ctx, testbed.Questions(node), api.ListGroups,
			api.About{By: "size", After: "eu/a"}); !errors.Is(err, group.ErrInvalidArgument) {
			t.Errorf("a second page: %v", err)
		}
	})
}
