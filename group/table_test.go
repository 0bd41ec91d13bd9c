package group_test

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/grouptest"
)

type post struct {
	Seq          int
	Author, Text string
}

// A scripted type runs functions of the test as its commands and queries.
type scripted struct {
	*group.Definition[group.None]
	t              *testing.T
	g              *grouptest.Group
	next           func(group.Meta) error
	command, query *group.Operation[group.None, group.None, group.None]
}

func script(t *testing.T) *scripted {
	s := &scripted{Definition: group.DefineObject("scripted", func() *group.None { return new(group.None) }).OnDemand(group.OnDemand{}), t: t}
	run := func(m group.Meta, _ *group.None, none group.None) (group.None, error) { return none, s.next(m) }
	s.command, s.query = group.CommandWithMeta(s.Definition, "do", run), group.QueryWithMeta(s.Definition, "ask", run)
	return s
}

func (s *scripted) posts() *group.TableOf[int, post] {
	return group.Table(s.Definition, "posts", func(p post) int { return p.Seq })
}

func byAuthorOf(posts *group.TableOf[int, post]) *group.IndexOf[string, post] {
	return group.Index(posts, "author", func(p post) string { return p.Author })
}

func (s *scripted) group() *grouptest.Group {
	if s.g == nil {
		s.g = grouptest.New(s.t, s.Definition)
	}
	return s.g
}

// replace deploys s in place of another build.
func (s *scripted) replace(former *scripted) {
	s.g = former.g
	s.g.Deploy(s.Definition)
}

func (s *scripted) call(o *group.Operation[group.None, group.None, group.None], want error, f func(group.Meta) error, opts ...group.CallOption) {
	s.t.Helper()
	s.next = f
	if _, err := o.Call(s.t.Context(), s.group(), "g", group.None{}, opts...); !errors.Is(err, want) {
		s.t.Fatalf("the error is %v, want %v", err, want)
	}
}

func (s *scripted) do(want error, f func(group.Meta) error, opts ...group.CallOption) {
	s.t.Helper()
	s.call(s.command, want, f, opts...)
}

func (s *scripted) ask(want error, f func(group.Meta) error) {
	s.t.Helper()
	s.call(s.query, want, f)
}

func putting[R any](table *group.TableOf[int, R], rows ...R) func(group.Meta) error {
	return func(m group.Meta) error {
		for _, row := range rows {
			if err := table.In(m).Put(row); err != nil {
				return err
			}
		}
		return nil
	}
}

func deleting[R any](table *group.TableOf[int, R], key int) func(group.Meta) error {
	return func(m group.Meta) error {
		_, err := table.In(m).Delete(key)
		return err
	}
}

func having[R comparable](table *group.TableOf[int, R], key int, want R) func(group.Meta) error {
	return func(m group.Meta) error {
		got, _, err := table.In(m).Get(key)
		if err == nil && got != want {
			err = fmt.Errorf("row %d is %+v, want %+v", key, got, want)
		}
		return err
	}
}

// yields returns an error unless the posts have these numbers.
func yields(posts iter.Seq2[post, error], want ...int) error {
	var got []int
	for p, err := range posts {
		if err != nil {
			return err
		}
		got = append(got, p.Seq)
	}
	if !slices.Equal(got, want) {
		return fmt.Errorf("posts %v, want %v", got, want)
	}
	return nil
}

func manyPosts(from, to int, text string) (all []post) {
	for seq := from; seq < to; seq++ {
		all = append(all, post{seq, fmt.Sprint("user ", seq), text})
	}
	return all
}

func TestRangesOfTablesAndIndexes(t *testing.T) {
	type both struct{ Author, Text string }
	s := script(t)
	posts := s.posts()
	byAuthor, byBoth := byAuthorOf(posts), group.Index(posts, "both", func(p post) both { return both{p.Author, p.Text} })
	s.ask(nil, func(m group.Meta) error { return errors.Join(yields(posts.In(m).All()), yields(byAuthor.In(m).All())) })
	s.do(nil, putting(posts, post{3, "eve", "ab"}, post{-1, "eve", "b"}, post{0, "evelyn", ""}, post{256, "al", "a"}))
	s.ask(nil, func(m group.Meta) error {
		all, authors, pairs := posts.In(m), byAuthor.In(m), byBoth.In(m)
		whole, _ := all.Count()
		if some, err := authors.Only("eve").Count(); whole != 4 || some != 2 {
			t.Errorf("%d and %d rows: %v", whole, some, err)
		}
		return errors.Join(
			yields(all.All(), -1, 0, 3, 256), yields(all.From(0).Before(256).Reverse().All(), 3, 0), yields(all.After(0).Through(256).All(), 3, 256),
			yields(all.From(3).Before(0).All()), yields(authors.Equal("eve"), -1, 3), yields(authors.After("eve").All(), 0),
			yields(authors.Prefix("eve").Reverse().All(), 0, 3, -1), yields(pairs.Match(both{Author: "eve"}, 1).All(), 3, -1), yields(pairs.Prefix(both{"eve", "a"}).All(), 3),
		)
	})
	s.ask(group.ErrInvalidArgument, func(m group.Meta) error { return yields(posts.In(m).Prefix(1).All()) })
	s.ask(group.ErrInvalidArgument, func(m group.Meta) error { return yields(byBoth.In(m).Match(both{}, 3).All()) })
}

func TestFailuresLeaveNoRows(t *testing.T) {
	s := script(t)
	posts := s.posts()
	byText := group.Index(posts, "text", func(p post) string { return p.Text })
	byAuthorOf(posts).Unique().Where(func(p post) bool { return p.Author != "" })
	s.do(nil, putting(posts, post{1, "eve", "a"}, post{2, "", "b"}, post{3, "", "c"}))
	s.do(group.ErrDuplicate, putting(posts, post{4, "al", ""}, post{5, "eve", ""}))
	s.do(group.ErrDuplicate, func(m group.Meta) error { return posts.In(m).Insert(post{Seq: 2}) })
	s.do(group.ErrPanicked, func(m group.Meta) error { panic(deleting(posts, 1)(m)) })
	s.do(nil, func(m group.Meta) error { _ = posts.In(m).Put(post{2, "eve", "z"}); return nil })
	s.ask(group.ErrInvalidArgument, putting(posts, post{Seq: 9}))
	var kept group.Meta
	s.do(nil, func(m group.Meta) error { kept = m; return yields(byText.In(m).All(), 1, 2, 3) })
	for _, m := range []group.Meta{kept, {}} {
		if err := posts.In(m).Put(post{}); !errors.Is(err, group.ErrInvalidArgument) {
			t.Errorf("outside of a command: %v", err)
		}
	}
}

func TestALoopDoesNotMeetItsOwnChanges(t *testing.T) {
	s := script(t)
	posts := s.posts()
	byAuthor := byAuthorOf(posts)
	s.do(nil, putting(posts, manyPosts(0, 300, "")...))
	s.do(nil, func(m group.Meta) error {
		for p, err := range byAuthor.In(m).All() {
			p.Author = "z" + p.Author
			if err = errors.Join(err, posts.In(m).Put(p), having(posts, p.Seq, p)(m)); err != nil {
				return err
			}
		}
		if n, err := byAuthor.In(m).Prefix("zuser").Count(); n != 300 {
			return fmt.Errorf("%d rows were changed once: %v", n, err)
		}
		return nil
	})
}

func TestPagesGoOnAfterTheirLastRowIsDeleted(t *testing.T) {
	s := script(t)
	posts := s.posts()
	byText := group.Index(posts, "text", func(p post) string { return p.Text })
	s.do(nil, putting(posts, manyPosts(0, 4, "same")...))
	var page group.Page[post]
	next := func(m group.Meta) (err error) { page, err = byText.In(m).Reverse().Page(page.Next, 2); return err }
	s.ask(nil, next)
	s.ask(group.ErrInvalidArgument, func(m group.Meta) error { _, err := byText.In(m).Page(page.Next, 2); return err })
	s.do(nil, deleting(posts, 2))
	if s.ask(nil, next); len(page.Rows) != 2 || page.Rows[0].Seq != 1 || page.Next != "" {
		t.Errorf("the last page is %+v", page)
	}
}

func TestLimitsOfTables(t *testing.T) {
	s, large := script(t), strings.Repeat("x", 1000_000)
	s.MaxTableBytes(16 << 20)
	posts := s.posts()
	byAuthorOf(posts)
	group.Changes(s.Definition, "changes", posts)
	s.do(group.ErrTableLimit, putting(posts, post{Text: large + large}))
	s.do(group.ErrTableLimit, putting(posts, post{Author: large[:1023]}))
	s.do(group.ErrTableLimit, putting(posts, manyPosts(0, 4, large)...))
	for seq := range 8 {
		s.do(nil, putting(posts, post{Seq: seq, Text: large}))
	}
	s.do(group.ErrTableLimit, func(m group.Meta) error { return fmt.Errorf("%v", posts.In(m).Put(post{Seq: 9, Text: large})) }, group.WithKey("k"))
	s.do(nil, func(group.Meta) error { return nil }, group.WithKey("k")) // no key keeps a refusal
	for _, key := range []int{0, -1} {
		s.ask(group.ErrTableLimit, func(m group.Meta) (err error) {
			for err == nil {
				_, _, err = posts.In(m).Get(key)
			}
			return err
		})
	}
	for _, want := range []string{"6 true <nil>", "2 false <nil>"} {
		s.do(nil, func(m group.Meta) error {
			if got := fmt.Sprint(posts.In(m).DeleteAll()); got != want {
				return fmt.Errorf("DeleteAll returned %s, want %s", got, want)
			}
			return nil
		})
	}
}
