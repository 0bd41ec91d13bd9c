package group_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/group"
)

func postsBy(s *scripted, key func(post) int) *group.TableOf[int, post] {
	return group.Table(s.Definition, "posts", key)
}

func TestAChangedKeyIsRefusedAndWritesNothing(t *testing.T) {
	type converted struct{ ID int }
	old, shifted, migrating := script(t), script(t), script(t)
	posts, wrong := old.posts(), postsBy(shifted, func(p post) int { return p.Seq + len(p.Text) })
	migrated := group.MigrateRows(group.Table(migrating.Definition, "posts", func(p converted) int { return p.ID }), 1, func(p post) (converted, error) {
		return converted{p.Seq + len(p.Text)}, nil
	})
	all := manyPosts(0, 900, "")
	all[437].Text = "x"
	old.do(nil, putting(posts, all...))
	shifted.replace(old)
	shifted.ask(group.ErrStateMismatch, having(wrong, 5000, post{}))
	shifted.do(group.ErrStateMismatch, putting(wrong, post{Seq: 5000}))
	shifted.do(group.ErrStateMismatch, deleting(wrong, 1))
	shifted.do(group.ErrStateMismatch, func(m group.Meta) error { _, _, err := wrong.In(m).From(800).DeleteAll(); return err })
	migrating.replace(old)
	migrating.do(group.ErrStateMismatch, putting(migrated, converted{5000}))
	old.replace(shifted)
	old.ask(nil, func(m group.Meta) error { return counts(posts.In(m).Range, 900) })
}

func counts[K, R any](r group.Range[K, R], want int) error {
	n, err := r.Count()
	if err == nil && n != want {
		err = fmt.Errorf("%d rows, want %d", n, want)
	}
	return err
}

func TestAChangedKeyOfALargeTableIsFoundBySampleOrLater(t *testing.T) {
	for name, c := range map[string]struct {
		from, to int
		first    error
	}{"a tenth in the middle": {2000, 2500, group.ErrStateMismatch}, "one row": {2222, 2223, nil}} {
		t.Run(name, func(t *testing.T) {
			old, next := script(t), script(t)
			posts := old.posts()
			wrong := postsBy(next, func(p post) int {
				if c.from <= p.Seq && p.Seq < c.to {
					return -p.Seq
				}
				return p.Seq
			})
			old.do(nil, putting(posts, manyPosts(0, 5000, "")...))
			next.replace(old)
			next.do(c.first, deleting(wrong, 1))
			next.do(group.ErrStateMismatch, deleting(wrong, 2))
		})
	}
}

func TestAChangedIndexFunctionIsRefusedAndWritesNothing(t *testing.T) {
	author, always := func(p post) string { return p.Author }, func(post) bool { return true }
	for name, c := range map[string]struct {
		key        func(post) string
		was, where func(post) bool
	}{
		"another key": {func(p post) string { return strings.ToLower(p.Author) }, always, always},
		"more rows":   {author, func(p post) bool { return p.Seq != 2 }, always},
		"fewer rows":  {author, always, func(p post) bool { return p.Seq != 2 }},
	} {
		t.Run(name, func(t *testing.T) {
			old, next := script(t), script(t)
			posts, nextPosts := old.posts(), next.posts()
			byAuthor, wrong := byAuthorOf(posts).Unique().Where(c.was), group.Index(nextPosts, "author", c.key).Unique().Where(c.where)
			old.do(nil, putting(posts, post{1, "+", ""}, post{2, "Eve", ""}, post{3, "zoe", ""}))
			next.replace(old)
			next.ask(group.ErrStateMismatch, finding(wrong, "zoe", 3))
			next.do(group.ErrStateMismatch, putting(nextPosts, post{4, "eve", ""}))
			next.do(group.ErrStateMismatch, deleting(nextPosts, 3))
			next.ask(nil, having(nextPosts, 3, post{3, "zoe", ""}))
			old.replace(next)
			old.ask(nil, finding(byAuthor, "zoe", 3))
		})
	}
}

func TestRekeyWorksWhileAUniqueIndexIsRebuiltAndTheTablesAreFull(t *testing.T) {
	old, next := script(t), script(t)
	posts, negated := old.posts(), postsBy(next, func(p post) int { return -p.Seq })
	byAuthorOf(posts).Unique()
	byAuthor := byAuthorOf(negated).Unique().Version(2)
	next.MaxTableBytes(1)
	old.do(nil, putting(posts, manyPosts(1, 4, "")...))
	next.replace(old)
	next.do(nil, func(m group.Meta) error { _, err := negated.In(m).Rekey("", nil); return err })
	next.ask(nil, having(negated, -2, post{2, "user 2", ""}))
	next.ask(nil, finding(byAuthor, "user 3", 3))
}

func TestAMergeCannotTakeAUniqueKeyWhileItsIndexIsRebuilt(t *testing.T) {
	old, next := script(t), script(t)
	posts, merging := old.posts(), postsBy(next, func(p post) int { return max(p.Seq, 1) })
	byAuthorOf(posts).Unique()
	byAuthorOf(merging).Unique().Version(2)
	old.do(nil, putting(posts, manyPosts(0, 5000, "")...))
	next.replace(old)
	next.do(group.ErrIndexNotReady, func(m group.Meta) error {
		_, err := merging.In(m).Rekey("", func(kept, _ post) (post, error) {
			kept.Author = "user 4999"
			return kept, nil
		})
		return err
	})
}

func TestRekeyMovesAndMergesRows(t *testing.T) {
	old, next := script(t), script(t)
	posts, moved := old.posts(), postsBy(next, func(p post) int { return min(p.Seq+1, 1500) })
	byAuthorOf(posts)
	byAuthor := byAuthorOf(moved)
	old.do(nil, putting(posts, manyPosts(0, 1502, "")...))
	next.replace(old)
	cursor := ""
	rekey := func(merge func(kept, moved post) (post, error)) func(group.Meta) error {
		return func(m group.Meta) error {
			after, err := moved.In(m).Rekey(cursor, merge)
			if err == nil {
				cursor = after
			}
			return err
		}
	}
	newest := func(kept, moved post) (post, error) {
		return slices.MaxFunc([]post{kept, moved}, func(a, b post) int { return a.Seq - b.Seq }), nil
	}
	next.ask(group.ErrInvalidArgument, rekey(newest))
	next.do(group.ErrDuplicate, rekey(nil))

	// A repair that is taken back must not count.
	next.do(group.ErrTrimmed, func(m group.Meta) error {
		for first := true; first || cursor != ""; first = false {
			if err := rekey(newest)(m); err != nil {
				return err
			}
		}
		return errors.Join(counts(moved.In(m).Range, 1500), group.ErrTrimmed)
	})
	next.do(group.ErrStateMismatch, deleting(moved, 7))

	for next.do(nil, rekey(newest)); cursor != ""; {
		next.do(nil, rekey(newest))
	}
	next.ask(nil, having(moved, 8, post{7, "user 7", ""}))
	next.ask(nil, having(moved, 1500, post{1501, "user 1501", ""}))
	next.ask(nil, finding(byAuthor, "user 7", 7))
	next.ask(nil, func(m group.Meta) error { return counts(byAuthor.In(m), 1500) })
}
