package group_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
)

func finding(x *group.IndexOf[string, post], key string, want ...int) func(group.Meta) error {
	return func(m group.Meta) error { return yields(x.In(m).Equal(key), want...) }
}

func TestAnIndexIsRebuiltAfterARollback(t *testing.T) {
	old, next := script(t), script(t)
	posts, byAuthor := old.posts(), byAuthorOf(next.posts())
	old.do(nil, putting(posts, manyPosts(0, 2500, "")...))
	next.replace(old)
	next.ask(nil, finding(byAuthor, "user 2499", 2499))
	old.replace(next)
	old.do(nil, putting(posts, post{7, "user 2499", ""}))
	next.replace(old)
	next.ask(nil, finding(byAuthor, "user 2499", 7, 2499))
	next.ask(nil, finding(byAuthor, "user 7"))
}

func TestAUniqueIndexThroughDeploys(t *testing.T) {
	old, next, last := script(t), script(t), script(t)
	oldPosts, posts, lastPosts := old.posts(), next.posts(), last.posts().DroppedIndexes("author")
	byAuthor := byAuthorOf(posts).Unique()
	old.do(nil, putting(oldPosts, append(manyPosts(0, 1500, ""), post{2000, "user 1", ""})...))
	next.replace(old)
	next.ask(group.ErrIndexNotReady, finding(byAuthor, "user 2", 2))
	next.do(group.ErrDuplicate, putting(posts, post{2001, "user 1", ""}))
	next.do(nil, putting(posts, post{1, "user 1", "edited"}, post{1, "eve", ""}))
	next.ask(nil, finding(byAuthor, "user 1", 2000))
	old.replace(next)
	old.do(group.ErrStateMismatch, putting(oldPosts, post{3000, "eve", ""}))
	old.do(nil, deleting(oldPosts, 1))
	old.do(group.ErrStateMismatch, putting(oldPosts, post{3000, "eve", ""}))
	next.replace(old)
	next.do(nil, putting(posts, post{3000, "eve", ""}))
	last.replace(next)
	last.do(nil, putting(lastPosts, post{3001, "eve", ""}))
}

func TestAnIndexThatChangesNeedsAVersion(t *testing.T) {
	old, forgetful, next := script(t), script(t), script(t)
	posts, upper := old.posts(), func(p post) string { return strings.ToUpper(p.Author) }
	byAuthorOf(posts)
	wrong, right := group.Index(forgetful.posts(), "author", upper), group.Index(next.posts(), "author", upper).Version(2)
	old.do(nil, putting(posts, post{1, "eve", ""}))
	forgetful.replace(old)
	forgetful.ask(group.ErrIndexNotReady, finding(wrong, "EVE"))
	next.replace(old)
	next.ask(nil, finding(right, "EVE", 1))
}

func TestRowsOfOtherBuilds(t *testing.T) {
	type (
		wider struct {
			Seq          int
			Author, Text string
			Likes        int
		}
		renamed struct {
			Seq        int
			User, Text string
		}
		converted struct{ ID, Length int }
	)
	old, wide, careless, careful, migrating, rekeyed, without, dropping := script(t), script(t), script(t), script(t), script(t), script(t), script(t), script(t)
	posts, widePosts := old.posts(), group.Table(wide.Definition, "posts", func(p wider) int { return p.Seq })
	wide.do(nil, putting(widePosts, wider{1, "eve", "a", 5}))
	old.replace(wide)
	old.do(nil, putting(posts, post{1, "eve", "b"}, post{2, "al", "abc"}, post{3, "al", ""}))
	wide.replace(old)
	wide.ask(nil, having(widePosts, 1, wider{1, "eve", "b", 5}))

	undeclared := group.Table(careless.Definition, "posts", func(p renamed) int { return p.Seq })
	careless.replace(old)
	careless.ask(group.ErrStateMismatch, having(undeclared, 1, renamed{}))
	careless.do(group.ErrStateMismatch, putting(undeclared, renamed{Seq: 1}))
	declared := group.Table(careful.Definition, "posts", func(p renamed) int { return p.Seq }).Renamed("Author", "User").Dropped("Likes")
	careful.replace(old)
	careful.ask(nil, having(declared, 1, renamed{1, "eve", "b"}))

	migrated := group.MigrateRows(group.Table(migrating.Definition, "posts", func(p converted) int { return p.ID }), 1, func(p post) (converted, error) {
		return converted{p.Seq, len(p.Text)}, nil
	})
	migrating.replace(old)
	migrating.ask(nil, having(migrated, 2, converted{2, 3}))
	migrating.do(group.ErrStateMismatch, putting(migrated, converted{ID: 1})) // it would lose Likes
	migrating.do(nil, putting(migrated, converted{2, 4}))

	byText := group.Table(rekeyed.Definition, "posts", func(p post) string { return p.Text })
	rekeyed.replace(old)
	rekeyed.do(group.ErrStateMismatch, func(m group.Meta) error { return byText.In(m).Put(post{}) })
	without.replace(old)
	without.do(nil, func(group.Meta) error { return nil })
	old.replace(without)
	old.ask(group.ErrStateMismatch, having(posts, 2, post{}))
	old.do(nil, deleting(posts, 2))
	old.ask(nil, func(m group.Meta) error { return yields(posts.In(m).All(), 1, 3) })
	dropping.DroppedTables("posts")
	dropping.replace(old)
	old.replace(dropping)
	old.ask(nil, func(m group.Meta) error { return yields(posts.In(m).All()) })
}

func TestATimerThatMeetsAnUnreadableRowHoldsUpNoOther(t *testing.T) {
	s, runs := script(t), 0
	s.posts()
	s.do(nil, func(m group.Meta) error {
		return errors.Join(s.command.Schedule(m, "a", m.Time.Add(1), group.None{}), s.command.Schedule(m, "b", m.Time.Add(2), group.None{}))
	})
	s.next = func(group.Meta) error { runs++; return group.ErrStateMismatch }
	if s.g.Advance(2 * time.Second); runs != 4 {
		t.Errorf("%d runs, want two of each timer", runs)
	}
}

func TestWrongDeclarationsOfTablesPanic(t *testing.T) {
	for want, declare := range map[string]func(*scripted){
		"only objects":       func(*scripted) { group.Stream[int](group.Define("m", func() *int { return new(int) }), "s") },
		"cannot be a key":    func(s *scripted) { group.Table(s.Definition, "t", func(post) float64 { return 0 }) },
		`"posts" is in use`:  func(s *scripted) { s.posts(); group.Stream[int](s.Definition, "posts") },
		"declared as droppe": func(s *scripted) { byAuthorOf(s.posts().DroppedIndexes("author")) },
		"in use already":     func(s *scripted) { posts := s.posts(); s.group(); byAuthorOf(posts) },
		"of another type":    func(s *scripted) { group.Changes(s.Definition, "c", script(t).posts()) },
		"on the table":       func(s *scripted) { group.Changes(s.Definition, "c", s.posts()).Dropped("X") },
	} {
		func() {
			defer func() {
				if got := fmt.Sprint(recover()); !strings.Contains(got, want) {
					t.Errorf("the panic is %s, want %s", got, want)
				}
			}()
			declare(script(t))
		}()
	}
}
