package group_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
)

func appending(s *group.StreamOf[int], from, to int) func(group.Meta) error {
	return func(m group.Meta) (err error) {
		for n := from; n <= to && err == nil; n++ {
			_, err = s.In(m).Append(n)
		}
		return err
	}
}

func ending(m group.Meta) error { group.End(m); return nil }

// expectOldest checks the number of the oldest item that is kept, 0 for none.
func (s *scripted) expectOldest(events *group.StreamOf[int], want uint64) {
	s.t.Helper()
	page, err := events.Read(s.t.Context(), s.g, "g", group.Position{}, 1)
	if got := append(page.Items, group.Item[int]{})[0].Position.Number; err != nil || got != want {
		s.t.Fatalf("the oldest item is %d, want %d: %v", got, want, err)
	}
}

func TestAFollowerGetsEachItemOrIsTold(t *testing.T) {
	for name, opts := range map[string][]group.CallOption{"ends": nil, "lingers": {group.WithKey("k")}} {
		t.Run(name, func(t *testing.T) {
			s := script(t)
			events := group.Stream[int](s.Definition, "events")
			s.do(nil, appending(events, 1, 2100))
			next, stop := iter.Pull2(events.Follow(t.Context(), s.g, "g", group.Position{Number: 2}))
			defer stop()
			for want := 3; want <= 2101; want++ {
				if want == 2101 {
					s.do(nil, appending(events, want, want))
				}
				if item, err, _ := next(); err != nil || item.Value != want || item.Position.Number != uint64(want) {
					t.Fatalf("%+v, %v; want %d", item, err, want)
				}
			}
			s.do(nil, ending, opts...)
			s.do(nil, appending(events, 1, 2200))
			if item, err, _ := next(); !errors.Is(err, group.ErrStreamBroken) {
				t.Fatalf("after the end: %+v, %v", item, err)
			}
		})
	}
}

// lateReader is a caller that does something before its first query.
type lateReader struct {
	group.Caller
	before func()
}

func (c lateReader) Query(ctx context.Context, name string, query []byte, opts ...group.CallOption) ([]byte, error) {
	c.before()
	return c.Caller.Query(ctx, name, query, opts...)
}

func TestAFollowerIsToldOfAnEndBeforeItGetsLaterItems(t *testing.T) {
	s := script(t)
	events := group.Stream[int](s.Definition, "events")
	s.do(nil, appending(events, 1, 2))
	c := lateReader{s.g, sync.OnceFunc(func() {
		s.do(nil, ending)
		s.do(nil, appending(events, 3, 3))
	})}
	for item, err := range events.Follow(t.Context(), c, "g", group.Position{}) {
		if !errors.Is(err, group.ErrStreamBroken) {
			t.Fatalf("%+v, %v", item, err)
		}
	}
}

func TestStreamsAreTrimmedByCountAndAge(t *testing.T) {
	s := script(t)
	events := group.Stream[int](s.Definition, "events").KeepLast(5).KeepFor(time.Hour)
	empty, err := events.Read(t.Context(), s.group(), "g", group.Position{}, 0)
	if err != nil {
		t.Fatal(err)
	}
	s.do(nil, appending(events, 1, 7))
	s.g.Advance(time.Minute)
	s.do(nil, appending(events, 8, 8))
	s.expectOldest(events, 4)
	for after, want := range map[group.Position]error{empty.Next: group.ErrTrimmed, {Number: 2}: group.ErrTrimmed, {Number: 3}: nil, {Number: 8}: nil, {Number: 9}: group.ErrStreamBroken} {
		if _, err := events.Read(t.Context(), s.g, "g", after, 0); !errors.Is(err, want) {
			t.Errorf("after %s: %v, want %v", after, err, want)
		}
	}
	s.g.Advance(59 * time.Minute)
	s.expectOldest(events, 8)
	s.g.Advance(time.Minute)
	s.expectOldest(events, 0)
	s.do(nil, appending(events, 9, 9))
	s.expectOldest(events, 9)
}

func TestAConsumerGetsAllItemsInOrder(t *testing.T) {
	s, without, dropping := script(t), script(t), script(t)
	events := group.Stream[int](s.Definition, "events").KeepLast(1)
	var got []int
	down := errors.New("down")
	group.Consume(events, "export", func(_ context.Context, _ group.Caller, name string, items []group.Item[int]) error {
		if name != "g" || len(items) > 1024 {
			t.Errorf("%d items of %q", len(items), name)
		}
		for _, item := range items {
			if down == nil {
				got = append(got, item.Value)
			}
		}
		return down
	})
	s.do(nil, appending(events, 1, 10_100))
	if err := s.g.RunEffects(t.Context()); !errors.Is(err, down) {
		t.Fatal(err)
	}
	s.do(group.ErrTooManyPending, ending)
	group.Stream[int](without.Definition, "events").KeepLast(1)
	without.replace(s)
	s.expectOldest(events, 1)
	s.replace(without)
	down = nil
	_ = s.g.RunEffects(t.Context())
	s.expectOldest(events, 1025)
	s.do(nil, func(m group.Meta) error { return errors.Join(ending(m), appending(events, 10_101, 10_101)(m)) })
	if err := s.g.RunEffects(t.Context()); err != nil || len(got) != 10_101 || !slices.IsSorted(got) || len(slices.Compact(got)) != 10_101 {
		t.Fatalf("%d items: %v", len(got), err)
	}

	s.do(nil, appending(events, 1, 3))
	group.Stream[int](dropping.Definition, "events").KeepLast(1).DroppedConsumers("export")
	dropping.replace(s)
	if s.expectOldest(events, 3); len(s.g.Effects()) != 0 {
		t.Errorf("a dropped consumer has %v", s.g.Effects())
	}
}

func TestAConsumerGivesUpOnlyTheItemsThatItHasSeen(t *testing.T) {
	s, seen := script(t), 0
	events := group.Stream[int](s.Definition, "events")
	group.Consume(events, "export", func(_ context.Context, _ group.Caller, _ string, items []group.Item[int]) error {
		seen += len(items)
		return s.command.GiveUp(group.None{})
	})
	s.do(nil, appending(events, 1, 4000))
	s.next = ending
	if err := errors.Join(s.g.RunEffects(t.Context()), s.g.RunEffects(t.Context())); err != nil || seen != 4000 || len(s.g.Effects()) > 0 {
		t.Errorf("%d items were seen: %v", seen, err)
	}
}

func TestAConsumerKeepsItsOrderWhenTheObjectEnds(t *testing.T) {
	s, without := script(t), script(t)
	events := group.Stream[int](s.Definition, "events")
	var tried []int
	group.Consume(events, "export", func(_ context.Context, _ group.Caller, _ string, items []group.Item[int]) error {
		if tried = append(tried, items[0].Value); len(tried) == 1 {
			return errors.New("down")
		}
		return nil
	})
	s.do(nil, appending(events, 1, 1))
	s.do(nil, ending)
	s.do(nil, appending(events, 2, 2))
	_, _ = s.g.RunEffects(t.Context()), s.g.RunEffects(t.Context())

	unconsumed := group.Stream[int](without.OnDemand(group.OnDemand{RemoveAfter: time.Hour}), "events")
	without.replace(s)
	without.do(nil, appending(unconsumed, 3, 3))
	s.g.Advance(2 * time.Hour)
	s.replace(without)
	if err := s.g.RunEffects(t.Context()); err != nil || !slices.Equal(tried, []int{1, 1, 2, 3}) {
		t.Errorf("the consumer got %v: %v", tried, err)
	}
}

func TestAnUnusedObjectWaitsForTheConsumersOfAnotherBuild(t *testing.T) {
	s, old := script(t), script(t)
	got, posts := 0, s.posts()
	group.Consume(group.Changes(s.Definition, "changes", posts), "export", func(_ context.Context, _ group.Caller, _ string, items []group.Item[group.Change[post]]) error {
		got += len(items)
		return nil
	})
	oldPosts := old.posts()
	old.OnDemand(group.OnDemand{RemoveAfter: time.Hour})
	s.do(nil, putting(posts, post{Text: "a"}))
	if err := s.g.RunEffects(t.Context()); err != nil {
		t.Fatal(err)
	}
	old.replace(s)
	old.do(nil, putting(oldPosts, post{Text: "b"}))
	s.g.Advance(2 * time.Hour)
	s.replace(old)
	s.g.Advance(time.Minute)
	if err := s.g.RunEffects(t.Context()); err != nil || got != 2 {
		t.Errorf("the consumer got %d of 2 changes: %v", got, err)
	}
}

func TestAPositionFromBeforeTheChangesBeganIsBroken(t *testing.T) {
	s, old := script(t), script(t)
	changes := group.Changes(s.Definition, "changes", s.posts())
	early, _ := changes.Read(t.Context(), s.group(), "g", group.Position{}, 0)
	old.do(nil, putting(old.posts(), post{}))
	s.replace(old)
	if _, err := changes.Read(t.Context(), s.g, "g", early.Next, 0); !errors.Is(err, group.ErrStreamBroken) {
		t.Errorf("after %s: %v", early.Next, err)
	}
}

func TestChangesHaveNoGapAfterARollback(t *testing.T) {
	s, old := script(t), script(t)
	posts, oldPosts := s.posts(), old.posts()
	group.Changes(s.Definition, "changes", posts)
	s.do(nil, putting(posts, post{Text: "a"}, post{Text: "a"}))
	old.replace(s)
	old.do(nil, putting(oldPosts, post{Text: "b"}))
	s.replace(old)
	s.do(nil, deleting(posts, 0))
	const a, b = `{"Seq":0,"Author":"","Text":"a"}`, `{"Seq":0,"Author":"","Text":"b"}`
	rows := []string{"null", a, b, "null"}
	for item, err := range group.FollowJSON(t.Context(), s.g, s.Definition, "g", "changes", group.Position{}) {
		if want := fmt.Sprintf(`{"old":%s,"new":%s}`, rows[0], rows[1]); err != nil || string(item.Value) != want {
			t.Fatalf("%s, %v; want %s", item.Value, err, want)
		}
		if rows = rows[1:]; len(rows) == 1 {
			break
		}
	}
}

func FuzzParsePosition(f *testing.F) {
	f.Add("42-9f3c")
	f.Add("-1")
	f.Fuzz(func(t *testing.T, text string) {
		p, _ := group.ParsePosition(text)
		if again, err := group.ParsePosition(p.String()); again != p || err != nil {
			t.Fatalf("%q is %v, and then %v: %v", text, p, again, err)
		}
	})
}
