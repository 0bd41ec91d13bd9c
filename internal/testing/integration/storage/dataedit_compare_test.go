package storage_test

import (
	"crypto/rand"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/relation"
)

func (r *blogRig) compare(node int, e relation.Edit) (all []relation.Comparison) {
	r.Helper()
	e.DryRun, e.Compare = true, true
	outcomes, err := r.admin(node, "ed").Edit(r.Context(), e)
	r.must(err)
	for _, o := range outcomes {
		all = append(all, *o.Comparison)
	}
	return all
}

func TestAComparisonSaysWhatAnEditWouldDo(t *testing.T) {
	b := newBlogs[post]("blog")
	r, posts := startBlogs(t, []group.Type{b}, []group.Type{b}, []group.Type{b}), tableOf(b, "blog_posts")
	stored := editOf(posts, relation.Insert, "import", change("a", postRow{1, "one", "text"}, postRow{2, "two", "text"}))
	stored.Batch = 5
	r.edit(0, stored, changed)
	e := stored
	e.Mode, e.Changes = relation.Update, []relation.Change{
		change("a", postRow{1, absent, "text"}, postRow{2, absent, "other"}, postRow{3, absent, "text"}), change("none", postRow{1, absent, "text"}),
	}
	for node := range 3 {
		got := r.compare(node, e)
		if !slices.Equal(got[0].Verdicts, []relation.Verdict{relation.Same, relation.Differs, relation.Missing}) || !got[0].LastEdit {
			t.Errorf("node %d: %+v", node, got[0])
		}
		if !slices.Equal(got[1].Verdicts, []relation.Verdict{relation.Missing}) || got[1].LastEdit {
			t.Errorf("node %d, without an object: %+v", node, got[1])
		}
	}
	r.shows(b.show.Call, "a", "{new 0} [{1 one text} {2 two text}] 2")
	if e.Batch++; r.compare(0, e)[0].LastEdit {
		t.Error("the object remembers a batch that it has not had")
	}
	e.DryRun, e.Compare = true, true
	if outcomes, err := r.admin(0, "acme").Edit(t.Context(), e); err == nil {
		t.Errorf("a token for other objects gets %v", outcomes)
	}
}

func TestAComparisonForeseesTheGrowthOfHistory(t *testing.T) {
	b := newBlogs[post]("blog")
	b.KeepHistory(time.Hour)
	r, posts := startBlogs(t, []group.Type{b}), tableOf(b, "blog_posts")
	for _, mode := range []relation.Mode{relation.Insert, relation.Replace, relation.Delete} {
		var rows []postRow
		for id := range 500 {
			rows = append(rows, postRow{id, rand.Text(), fmt.Sprint(rand.Text(), rand.Text(), rand.Text())})
		}
		e := editOf(posts, mode, "", change("a", rows...))
		before := r.compare(0, e)[0]
		r.edit(0, e, changed)
		if grown := r.compare(0, e)[0].HistoryBytes - before.HistoryBytes; grown > before.Growth || grown < before.Growth/2 {
			t.Errorf("%s: history has grown by %d bytes, and %d were foreseen", mode, grown, before.Growth)
		}
	}
}

func TestAnOutcomeNamesThePreviousBatch(t *testing.T) {
	b := newBlogs[post]("blog")
	r, e := startBlogs(t, []group.Type{b}), editOf(tableOf(b, "blog_posts"), relation.Replace, "import", change("a", postRow{1, "one", "text"}))
	for _, c := range []struct{ batch, previous uint64 }{{3, 0}, {8, 3}, {8, 3}, {9, 8}} {
		e.Batch = c.batch
		r.edit(0, e, "[]}]")
		outcomes, err := r.admin(0, "ed").Edit(t.Context(), e) // a repetition gets the same answer
		r.must(err)
		if got := outcomes[0].Continuity; got == nil || got.PreviousBatch != c.previous {
			t.Errorf("batch %d gives %+v, want %d", c.batch, got, c.previous)
		}
	}
}
