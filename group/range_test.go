package group_test

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/seed"
)

func wordsOf(p post) []string { return strings.Fields(p.Text) }

func byWordOf(posts *group.TableOf[int, post]) *group.IndexOf[string, post] {
	return group.MultiIndex(posts, "word", wordsOf)
}

// paged returns the numbers of the posts on all pages, and how many pages there are.
func paged[K any](r group.Range[K, post], limit int) (all []int, pages int, err error) {
	for page := (group.Page[post]{}); pages == 0 || page.Next != ""; pages++ {
		if page, err = r.Page(page.Next, limit); err != nil {
			return nil, 0, err
		}
		for _, p := range page.Rows {
			all = append(all, p.Seq)
		}
	}
	return all, pages, nil
}

// has returns an error unless all ways to read a range agree with the numbers of its posts.
func has[K any](r group.Range[K, post], limit int, want ...int) error {
	got, _, err := paged(r, limit)
	if err == nil && !slices.Equal(got, want) {
		err = fmt.Errorf("pages of %d have %v, want %v", limit, got, want)
	}
	first, found, unread := r.First()
	if found != (len(want) > 0) || found && first.Seq != want[0] {
		unread = errors.Join(unread, fmt.Errorf("the first is %v, want %v", first, want))
	}
	return errors.Join(err, unread, yields(r.All(), want...), counts(r, len(want)))
}

// An appearance is a post under one key.
type appearance struct {
	key string
	post
}

// narrowed applies the same random steps to a range and to a slice.
func narrowed[K any](random *rand.Rand, r group.Range[K, post], all []appearance, someKey func() (K, string)) (_ group.Range[K, post], want []int) {
	slices.SortFunc(all, func(a, b appearance) int { return cmp.Or(cmp.Compare(a.key, b.key), a.Seq-b.Seq) })
	keep := func(f func(appearance) bool) { all = slices.DeleteFunc(all, func(a appearance) bool { return !f(a) }) }
	for range random.IntN(4) {
		key, text := someKey()
		switch n := 2 + random.IntN(3); random.IntN(7) {
		case 0:
			r = r.From(key)
			keep(func(a appearance) bool { return a.key >= text })
		case 1:
			r = r.Before(key)
			keep(func(a appearance) bool { return a.key < text })
		case 2:
			r = r.Only(key)
			keep(func(a appearance) bool { return a.key == text })
		case 3, 4:
			r = r.Reverse()
			slices.Reverse(all)
		default:
			r = r.Filter(func(p post) bool { return p.Seq%n != 0 })
			keep(func(a appearance) bool { return a.Seq%n != 0 })
		}
	}
	for range random.IntN(4) {
		if n := []int{0, 1, 2, 3, 5, 9, 20, math.MaxInt}[random.IntN(8)]; random.IntN(2) == 0 {
			r, all = r.Skip(n), all[min(n, len(all)):]
		} else {
			r, all = r.Take(n), all[:min(n, len(all))]
		}
	}
	for _, a := range all {
		want = append(want, a.Seq)
	}
	return r, want
}

// compared reads a range and sometimes deletes from it. It returns the posts that must be gone.
func compared[K any](random *rand.Rand, r group.Range[K, post], want []int) (gone []int, err error) {
	if err := has(r, 1+random.IntN(4), want...); err != nil || random.IntN(4) > 0 {
		return nil, err
	}
	for _, seq := range want {
		if !slices.Contains(gone, seq) {
			gone = append(gone, seq)
		}
	}
	limit := random.IntN(5)
	n, more, err := r.DeleteFirst(limit)
	if err == nil && (n != min(limit, len(gone)) || more != (len(gone) > limit)) {
		err = fmt.Errorf("DeleteFirst(%d) of %v returns %d, %t", limit, want, n, more)
	}
	return gone[:min(limit, len(gone))], err
}

func TestRangesAgreeWithASlice(t *testing.T) {
	s := script(t)
	posts := s.posts()
	byWord := byWordOf(posts).Where(func(p post) bool { return p.Seq != 7 })
	group.MultiIndex(posts, "authors", func(p post) []string { return strings.Fields(p.Author) }).Unique()
	first, stored := seed.Of(t), map[int]post{}
	for step := range uint64(1500) {
		var gone []int
		var put *post
		s.do(nil, func(m group.Meta) (err error) {
			random := rand.New(rand.NewPCG(first, step))
			words := func(most, kinds int) (text string) {
				for range random.IntN(most + 1) {
					text += fmt.Sprint(" ", random.IntN(kinds))
				}
				return text
			}
			p, taken := post{random.IntN(30), words(2, 40), words(4, 6)}, error(nil)
			var bySeq, byText []appearance
			for _, other := range stored {
				if other.Seq != p.Seq && slices.ContainsFunc(strings.Fields(p.Author), func(a string) bool { return slices.Contains(strings.Fields(other.Author), a) }) {
					taken = group.ErrDuplicate
				}
				bySeq = append(bySeq, appearance{fmt.Sprintf("%02d", other.Seq), other})
				for _, word := range slices.Compact(slices.Sorted(slices.Values(wordsOf(other)))) {
					if other.Seq != 7 {
						byText = append(byText, appearance{word, other})
					}
				}
			}
			switch random.IntN(5) {
			case 0:
				r, want := narrowed(random, posts.In(m).Range, bySeq, func() (int, string) { n := random.IntN(30); return n, fmt.Sprintf("%02d", n) })
				gone, err = compared(random, r, want)
			case 1, 2:
				r, want := narrowed(random, byWord.In(m), byText, func() (string, string) { word := fmt.Sprint(random.IntN(6)); return word, word })
				gone, err = compared(random, r, want)
			default:
				if got := posts.In(m).Put(p); !errors.Is(got, taken) {
					err = fmt.Errorf("the put of %v returns %v, want %v", p, got, taken)
				} else if got == nil {
					put = &p
				}
			}
			return err
		})
		for _, seq := range gone {
			delete(stored, seq)
		}
		if put != nil {
			stored[put.Seq] = *put
		}
	}
}

func TestARangeWithAnUnclearMeaningIsRefused(t *testing.T) {
	s := script(t)
	posts := s.posts()
	byWord := byWordOf(posts)
	s.do(nil, putting(posts, post{1, "", "a b c"}))
	s.ask(nil, func(m group.Meta) error {
		all := byWord.In(m)
		for i, r := range []group.Range[string, post]{
			all.Skip(-1), all.Take(-1), all.Filter(nil), all.Take(1).Reverse(), all.Skip(0).From("a"), all.Take(1).Prefix("a"),
			all.Skip(1).Filter(func(post) bool { return true }),
		} {
			if err := counts(r, 0); !errors.Is(err, group.ErrInvalidArgument) {
				return fmt.Errorf("range %d: %v", i, err)
			}
		}
		page, err := all.Skip(1).Page("", 1)
		for i, r := range []group.Range[string, post]{all, all.Skip(2), all.Skip(1).Take(9)} {
			if _, err := r.Page(page.Next, 1); !errors.Is(err, group.ErrInvalidArgument) {
				return fmt.Errorf("the cursor in range %d: %v", i, err)
			}
		}
		return err
	})
}

func TestRangesBeyondTheReadLimit(t *testing.T) {
	const size = 104_000
	s := script(t)
	posts := s.posts()
	s.do(nil, putting(posts, manyPosts(0, size/2, "")...))
	s.do(nil, putting(posts, manyPosts(size/2, size, "")...))
	rare := func(m group.Meta, seqs ...int) group.Range[int, post] {
		return posts.In(m).Filter(func(p post) bool { return slices.Contains(seqs, p.Seq) })
	}
	s.ask(nil, func(m group.Meta) error {
		return errors.Join(counts(posts.In(m).From(1), size-1), has(posts.In(m).Take(2), 5, 0, 1))
	})
	s.ask(group.ErrTableLimit, func(m group.Meta) (err error) {
		for i := 0; i < 49 && err == nil; i++ {
			err = counts(posts.In(m).From(1), size-1)
		}
		return err
	})
	s.ask(group.ErrTableLimit, func(m group.Meta) error { return counts(rare(m), 0) })
	s.ask(group.ErrTableLimit, func(m group.Meta) error { return yields(posts.In(m).Skip(size - 1).All()) })

	// Pages get through, and their cursors carry what is left of Skip and Take.
	var got []int
	for page, first := (group.Page[post]{}), true; first || page.Next != ""; first = false {
		cursor := page.Next
		s.ask(nil, func(m group.Meta) (err error) {
			page, err = rare(m, 5, 9_999, 10_000, 20_000, 103_000, 103_001).Skip(2).Take(3).Page(cursor, 2)
			return err
		})
		for _, p := range page.Rows {
			got = append(got, p.Seq)
		}
	}
	if !slices.Equal(got, []int{10_000, 20_000, 103_000}) {
		t.Errorf("the pages have %v", got)
	}

	// A deletion gets further or fails, so a loop that repeats it always ends.
	s.do(nil, func(m group.Meta) error {
		n, more, err := rare(m, 90_000, 103_000).DeleteAll()
		if n != 1 || !more {
			return fmt.Errorf("%d rows are deleted, and more is %t: %v", n, more, err)
		}
		return err
	})
	s.do(group.ErrTableLimit, func(m group.Meta) error { _, _, err := rare(m, 103_000).DeleteAll(); return err })
}

func manyWords(n, length int) (text string) {
	for i := range n {
		text += fmt.Sprintf("%0*d ", length, i)
	}
	return text
}

func TestTheKeysOfOneRowAreLimited(t *testing.T) {
	old, next := script(t), script(t)
	posts, nextPosts := old.posts(), next.posts()
	byWord := byWordOf(nextPosts)
	old.do(nil, putting(posts, post{1, "", manyWords(257, 3)}))
	next.replace(old)
	next.ask(group.ErrIndexNotReady, func(m group.Meta) error { return counts(byWord.In(m), 0) })
	next.do(nil, deleting(nextPosts, 1))
	next.do(nil, putting(nextPosts, post{2, "", manyWords(256, 3) + manyWords(256, 3)}))
	for _, text := range []string{manyWords(257, 3), manyWords(70, 1000), manyWords(1, 1030)} {
		next.do(group.ErrTableLimit, putting(nextPosts, post{2, "", text}))
	}
	next.ask(nil, func(m group.Meta) error { return counts(byWord.In(m), 256) })
}

func TestAnIndexIsRebuiltWhenItGetsOrLosesSeveralKeys(t *testing.T) {
	for rows, words := range map[int]int{3: 2, 1200: 2, 250: 250} { // the last is a small table whose index takes several steps
		single, multi := script(t), script(t)
		posts, multiPosts := single.posts(), multi.posts()
		byText, byWord := group.Index(posts, "word", func(p post) string { return p.Text }), byWordOf(multiPosts)
		single.do(nil, putting(posts, manyPosts(0, rows, manyWords(words, 3))...))
		multi.replace(single)
		multi.do(nil, putting(multiPosts, post{0, "", "001 new"}))
		multi.ask(nil, func(m group.Meta) error {
			return errors.Join(counts(byWord.In(m), (rows-1)*words+2), counts(byWord.In(m).Only("000"), rows-1), has(byWord.In(m).Only("new"), 1, 0))
		})
		single.replace(multi)
		single.ask(nil, func(m group.Meta) error { return counts(byText.In(m), rows) })
	}
}

func TestAUniqueMultiIndexWaitsUntilItsDuplicatesAreGone(t *testing.T) {
	old, next := script(t), script(t)
	posts, nextPosts := old.posts(), next.posts()
	byWord := byWordOf(nextPosts).Unique()
	old.do(nil, putting(posts, post{1, "", "a b c"}, post{2, "", "b c d d"}))
	next.replace(old)
	for _, text := range []string{"c d", "d e"} {
		next.ask(group.ErrIndexNotReady, finding(byWord, "a", 1))
		next.do(nil, putting(nextPosts, post{2, "", text}))
	}
	next.ask(nil, func(m group.Meta) error { return has(byWord.In(m), 2, 1, 1, 1, 2, 2) })
	next.do(group.ErrDuplicate, putting(nextPosts, post{3, "", "x e"}))
}

func TestAChangedMultiIndexFunctionIsRefused(t *testing.T) {
	for _, keys := range []func(post) []string{
		func(p post) []string { return wordsOf(p)[:1] },
		func(p post) []string { return append(wordsOf(p), "z") },
	} {
		old, next := script(t), script(t)
		posts, nextPosts := old.posts(), next.posts()
		byWordOf(posts)
		wrong := group.MultiIndex(nextPosts, "word", keys)
		old.do(nil, putting(posts, post{1, "", "a b"}))
		next.replace(old)
		next.ask(group.ErrStateMismatch, finding(wrong, "a", 1))
		next.do(group.ErrStateMismatch, deleting(nextPosts, 1))
	}
}

func TestRekeyMovesAllKeysOfARow(t *testing.T) {
	old, next := script(t), script(t)
	posts, negated := old.posts(), postsBy(next, func(p post) int { return -p.Seq })
	byWordOf(posts)
	byWord := byWordOf(negated)
	old.do(nil, putting(posts, post{1, "", "a b"}, post{2, "", "b c"}))
	next.replace(old)
	next.do(nil, func(m group.Meta) error { _, err := negated.In(m).Rekey("", nil); return err })
	next.ask(nil, func(m group.Meta) error { return has(byWord.In(m), 3, 1, 2, 1, 2) })
}

// A scan fetches its rows in batches. The counts are on both sides of the end of the first one.
func TestALoopDoesNotSeeItsOwnChanges(t *testing.T) {
	for _, count := range []int{3, 31, 32, 33, 200} {
		s := script(t)
		posts := s.posts()
		var want []post
		for n := range count {
			want = append(want, post{Seq: 2 * n, Text: "old"})
		}
		s.do(nil, putting(posts, want...))
		var got []post
		s.do(nil, func(m group.Meta) error {
			got = nil
			rows := posts.In(m)
			for p, err := range rows.All() {
				if got = append(got, p); err != nil || len(got) > count {
					return err
				}
				_, err = rows.Delete(2*count - 2)
				if err = errors.Join(err, rows.Put(post{Seq: p.Seq + 1}), rows.Put(post{Seq: p.Seq + 2, Text: "new"})); err != nil {
					return err
				}
			}
			return nil
		})
		if !slices.Equal(got, want) {
			t.Errorf("a loop over %d rows gets %v", count, got)
		}
	}
}
