package group_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// collecting adds a consumer that takes all items, unless reject returns an error for one.
func collecting[T any](s *group.StreamOf[T], name string, reject func(group.Item[T]) error) *[]group.Item[T] {
	got := new([]group.Item[T])
	group.Consume(s, name, func(_ context.Context, _ group.Caller, _ string, items []group.Item[T]) error {
		for i := 0; i < len(items) && reject != nil; i++ {
			if err := reject(items[i]); err != nil {
				return err
			}
		}
		*got = append(*got, items...)
		return nil
	})
	return got
}

func (s *scripted) runEffects() {
	s.t.Helper()
	for len(s.g.Effects()) > 0 {
		if err := s.g.RunEffects(s.t.Context()); err != nil {
			s.t.Fatal(err)
		}
	}
}

func expectValues[T comparable](t *testing.T, items []group.Item[T], want ...T) {
	t.Helper()
	if !slices.EqualFunc(items, want, func(item group.Item[T], v T) bool { return item.Value == v }) {
		t.Errorf("the consumer got %v, want %v", items, want)
	}
}

func TestAConsumerThatMovesKeepsItsStreamsApart(t *testing.T) {
	for _, ends := range []bool{false, true} {
		old, moved, dropping := script(t), script(t), script(t)
		first, second := group.Stream[int](old.Definition, "first"), group.Stream[int](moved.Definition, "second")
		gotFirst, gotSecond := collecting(first, "export", nil), collecting(second, "export", nil)
		gotLast := collecting(group.Stream[int](dropping.DroppedTables("first"), "second"), "export", nil)
		old.do(nil, appending(first, 1, 2))
		moved.replace(old)
		moved.do(nil, appending(second, 11, 12))
		if !ends {
			dropping.replace(moved)
			dropping.runEffects()
			expectValues(t, *gotLast, 11, 12)
			continue
		}
		moved.do(nil, func(m group.Meta) error { return errors.Join(appending(second, 13, 13)(m), ending(m)) })
		if err := moved.g.RunEffects(t.Context()); err == nil || !strings.Contains(err.Error(), `from stream "first"`) {
			t.Errorf("the batch of the former stream: %v", err)
		}
		old.replace(moved)
		old.runEffects()
		expectValues(t, *gotFirst, 1, 2)
		if expectValues(t, *gotSecond, 11, 12, 13); (*gotFirst)[0].Position == (*gotSecond)[0].Position {
			t.Error("a consumer would take the first item of the new stream for a repeat")
		}
	}
}

func TestAConsumerWaitsForABuildThatHasAllFields(t *testing.T) {
	type wider struct {
		Seq          int
		Author, Text string
		Likes        int
	}
	wide, old, dropping := script(t), script(t), script(t)
	widePosts := group.Table(wide.Definition, "posts", func(p wider) int { return p.Seq })
	collecting(group.Changes(wide.Definition, "changes", widePosts), "export", nil)
	got := collecting(group.Changes(old.Definition, "changes", old.posts()), "export", nil)
	gotLast := collecting(group.Changes(dropping.Definition, "changes", dropping.posts().Dropped("Likes")), "export", nil)
	wide.do(nil, putting(widePosts, wider{Seq: 1, Likes: 5}))
	old.replace(wide)
	if err := old.g.RunEffects(t.Context()); len(*got) > 0 || !strings.Contains(fmt.Sprint(err), "item 1-") || !strings.Contains(err.Error(), "Likes") {
		t.Errorf("the consumer got %v: %v", *got, err)
	}
	dropping.replace(old)
	if dropping.runEffects(); len(*gotLast) != 1 {
		t.Errorf("with Dropped, the consumer got %v", *gotLast)
	}
}

func TestAConsumerSkipsSingleItems(t *testing.T) {
	s, stray := script(t), true
	events := group.Stream[int](s.Definition, "events")
	got := collecting(events, "export", func(item group.Item[int]) error {
		if stray {
			return group.SkipItem(group.Position{Number: 99})
		} else if item.Value%2 == 0 {
			return fmt.Errorf("even: %w", group.SkipItem(item.Position))
		}
		return nil
	})
	s.do(nil, appending(events, 1, 6))
	if err := s.g.RunEffects(t.Context()); err == nil {
		t.Error("to skip an item that is not in the batch is no failure")
	}
	stray = false
	s.runEffects()
	expectValues(t, *got, 1, 3, 5)
}

func TestAnObjectCanDeleteAllRowsAndEnd(t *testing.T) {
	integration.Only(t)
	for _, c := range []struct{ consumers, rowBytes int }{{1, 0}, {1, 400}, {4, 400}} {
		s := script(t)
		posts := s.posts()
		changes := group.Changes(s.Definition, "changes", posts)
		var got *[]group.Item[group.Change[post]]
		for i := range c.consumers {
			got = collecting(changes, fmt.Sprint("export", i), nil)
		}
		for from := 0; from < 10_002; from += 5001 {
			s.do(nil, putting(posts, manyPosts(from, from+5001, strings.Repeat("x", c.rowBytes))...))
		}
		if s.runEffects(); c.consumers > 1 {
			s.do(group.ErrTableLimit, func(m group.Meta) (err error) {
				for seq := 0; seq < 10_002 && err == nil; seq++ {
					err = deleting(posts, seq)(m)
				}
				return errors.Join(err, ending(m))
			})
		}
		for more := true; more; s.runEffects() {
			s.do(nil, func(m group.Meta) (err error) {
				if _, more, err = posts.In(m).DeleteAll(); !more {
					group.End(m)
				}
				return err
			})
		}
		if len(*got) != 2*10_002 {
			t.Errorf("%+v: the consumer got %d changes", c, len(*got))
		}
	}
}

func TestAKeyKeepsTheErrorOfAFixedLimit(t *testing.T) {
	s := script(t)
	s.MaxTableBytes(5000)
	posts := s.posts()
	byAuthorOf(posts)
	nothing := func(group.Meta) error { return nil }
	s.do(group.ErrTableLimit, putting(posts, post{Author: strings.Repeat("x", 1050)}), group.WithKey("long"))
	s.do(group.ErrTableLimit, nothing, group.WithKey("long"))
	s.do(group.ErrTablesFull, putting(posts, post{Text: strings.Repeat("x", 6000)}), group.WithKey("full"))
	s.do(nil, nothing, group.WithKey("full"))
}
