package grouptest_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/grouptest"
)

type seats struct {
	*group.Definition[int]
	take, refuse, leave, count *group.Operation0[int, int]
}

func newSeats(name string, o group.OnDemand) seats {
	d := group.DefineObject(name, func() *int { return new(int) }).OnDemand(o)
	return seats{
		d, group.Command0(d, "take", func(n *int) (int, error) { *n++; return *n, nil }),
		group.Command0(d, "refuse", func(*int) (int, error) { return 0, errors.New("no") }),
		group.Command0WithMeta(d, "leave", func(m group.Meta, n *int) (int, error) { group.End(m); return *n, nil }),
		group.Query0(d, "count", func(n *int) (int, error) { return *n, nil }),
	}
}

func mustList(t *testing.T, f *grouptest.Fleet, want ...string) {
	t.Helper()
	if got, err := f.GroupNames(t.Context(), "", group.Filter{}, 10); err != nil || !slices.Equal(got, want) {
		t.Errorf("the groups are %v (%v), want %v", got, err, want)
	}
}

func TestNamesAreThoseOfAFleet(t *testing.T) {
	s := newSeats("seat", group.OnDemand{})
	f := grouptest.NewFleet(t, s)
	for _, name := range []string{"", "a ", strings.Repeat("a", 201), "a\tb", "catalog"} {
		if _, err := s.take.Call(t.Context(), f, name); group.OutcomeOf(err) != group.Final || err == nil {
			t.Errorf("%q: %v", name, err)
		}
	}
	mustList(t, f)
}

func TestOnlyGroupsThatExistAreListedAndCounted(t *testing.T) {
	s, ctx := newSeats("seat", group.OnDemand{MaxGroups: 1}), t.Context()
	f := grouptest.NewFleet(t, s)
	if _, err := s.refuse.Call(ctx, f, "failed", group.WithKey("k")); err == nil {
		t.Fatal("the command does not fail")
	}
	if err := group.Transact(ctx, f, s.count.On("read")); err != nil {
		t.Fatal(err)
	}
	if _, err := s.leave.Call(ctx, f, "lingers", group.WithKey("k")); err != nil {
		t.Fatal(err)
	}
	if _, err := s.take.Call(ctx, f, "only"); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"failed", "read", "lingers", "new"} {
		if _, err := s.take.Call(ctx, f, name); !errors.Is(err, group.ErrTooManyGroups) {
			t.Errorf("%s as a second group: %v", name, err)
		}
	}
	if _, err := s.leave.Call(ctx, f, "lingers", group.WithKey("k")); err != nil {
		t.Errorf("a key needs no room: %v", err)
	}
	mustList(t, f, "only")
}

func TestAnUnusedGroupEnds(t *testing.T) {
	s, ctx := newSeats("seat", group.OnDemand{RemoveAfter: time.Hour}), t.Context()
	f := grouptest.NewFleet(t, s)
	for _, name := range []string{"read", "unused"} {
		if _, err := s.take.Call(ctx, f, name); err != nil {
			t.Fatal(err)
		}
	}
	f.Advance(time.Hour - 1)
	if n, err := s.count.Call(ctx, f, "read"); n != 1 {
		t.Fatal(n, err)
	}
	f.Advance(1)
	mustList(t, f, "read")
}

func TestTheNameOfAnEndedGroupIsFreeForAnotherType(t *testing.T) {
	s, other, ctx, mails := newSeats("seat", group.OnDemand{}), newSeats("other", group.OnDemand{}), t.Context(), 0
	mail := group.Effect(s.Definition, "mail", func(context.Context, group.Caller, string, int) error { mails++; return nil })
	leave := group.Command0WithMeta(s.Definition, "last", func(m group.Meta, _ *int) (int, error) { group.End(m); return 0, mail.Do(m, "k", 0) })
	f := grouptest.NewFleet(t, s, other)
	_, plain := leave.Call(ctx, f, "plain")
	_, keyed := leave.Call(ctx, f, "lingers", group.WithKey("k"))
	_, next := other.take.Call(ctx, f, "plain")
	if _, err := other.take.Call(ctx, f, "lingers"); !errors.Is(err, group.ErrOverloaded) {
		t.Errorf("before the effect of the group that lingers: %v", err)
	}
	if err := errors.Join(plain, keyed, next, f.RunEffects(ctx)); err != nil || mails != 2 {
		t.Fatalf("%d mails: %v", mails, err)
	}
	if n, err := other.take.Call(ctx, f, "lingers"); n != 1 {
		t.Error(n, err)
	}
}
