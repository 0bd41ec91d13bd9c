package storage_test

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/client"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/edit"
	"github.com/raftfleet/raftfleet/internal/data/relation"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/node/deps"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
)

func TestModesOfRows(t *testing.T) {
	b := newBlogs[post]("blog")
	r, posts := startBlogs(t, []group.Type{b}), tableOf(b, "blog_posts")
	for _, c := range []struct {
		mode         relation.Mode
		change       relation.Change
		want, result string
	}{
		{relation.Insert, change("b", postRow{1, "a", "x"}, postRow{2, "b", absent}), changed, "[{1 a x} {2 b }] 2"},
		{relation.Insert, change("b", postRow{1, "a", "x"}, postRow{2, "b", nil}), "[{2 []}]", ""},
		{relation.Insert, change("b", postRow{3, "c", "x"}, postRow{1, "a", "y"}), "{1  it exists already", ""},
		{relation.Insert, change("b", postRow{3, "a", "x"}), "another row has this key false false}", ""},
		{relation.Insert, change("b", postRow{3, "c", "x"}, postRow{4, 4, "x"}), "{1 slug the value does not fit", ""},
		{relation.Replace, change("b", postRow{1, "a", "x"}), unchanged, ""},
		{relation.Replace, change("b", postRow{1, "b", "x"}), "another row has this key false false}", ""},
		{relation.Replace, change("b", postRow{1, "c", absent}), changed, "[{1 c } {2 b }] 3"},
		{relation.Update, change("b", postRow{2, absent, "y"}), changed, "[{1 c } {2 b y}] 4"},
		{relation.Update, change("b", postRow{2, "b", absent}), unchanged, ""},
		{relation.Insert, change("b", postRow{5, "e", "x"}, postRow{absent, "f", "x"}), "{1 id the key of the row needs", ""},
		{relation.Replace, change("b", postRow{absent, "f", "x"}), "{0 id the key of the row needs", ""},
		{relation.Update, change("b", postRow{absent, absent, "x"}), "{0 id the key of the row needs", ""},
		{relation.Delete, change("b", postRow{absent, "b", absent}), "{0 id the key of the row needs", ""},
		{relation.Update, change("b", postRow{3, absent, "y"}), "{0  there is no row with this key", ""},
		{relation.Replace, ifStill(change("b", postRow{2, "b", "z"}), postRow{2, "b", "x"}), "changed since", ""},
		{relation.Replace, ifStill(change("b", postRow{3, "d", "z"}), postRow{2, "b", "y"}), "changed since", ""},
		{relation.Replace, ifStill(change("b", postRow{2, "b", "z"}), postRow{2, "b", "y"}), changed, "[{1 c } {2 b z}] 5"},
		{relation.Delete, ifStill(change("b", postRow{2, "b", "y"}), postRow{2, "b", "y"}), "changed since", ""},
		{relation.Delete, ifStill(change("b", postRow{2, "b", "z"}), postRow{2, "b", "z"}), changed, "[{1 c }] 6"},
		{relation.Delete, change("b", postRow{1, absent, absent}, postRow{2, absent, absent}), unchanged, "[] 7"},
	} {
		before, _ := b.show.Call(t.Context(), r.Node(0), "b")
		if r.edit(0, editOf(posts, c.mode, "", c.change), c.want); c.result != "" {
			before = "{new 0} " + c.result
		}
		r.shows(b.show.Call, "b", before)
	}
}

func TestModesOfStates(t *testing.T) {
	b := newBlogs[post]("blog")
	r, states := startBlogs(t, []group.Type{b}), tableOf(b, "blog")
	r.edit(0, editOf(tableOf(b, "blog_posts"), relation.Insert, "", change("b", postRow{1, "a", "x"})), changed)
	_, err := b.remind.Call(t.Context(), r.Node(0), "b")
	r.must(err)
	for _, c := range []struct {
		mode         relation.Mode
		change       relation.Change
		want, result string
	}{
		{relation.Update, change("b", postRow{absent, 1}), changed, "{new 1}"},
		{relation.Insert, change("b", postRow{"t", 1}), "exists already", "{new 1}"},
		{relation.Insert, change("b", postRow{absent, 1}), unchanged, "{new 1}"},
		{relation.Replace, ifStill(change("b", postRow{nil, 2}), postRow{"new", 0}), "changed since", "{new 1}"},
		{relation.Replace, ifStill(change("b", postRow{nil, 2}), postRow{"new", 1}), changed, "{ 2}"},
		{relation.Replace, change("b", postRow{absent, 3}), changed, "{new 3}"},
		{relation.Delete, change("b", postRow{absent, absent}), changed, "{new 0}"},
		{relation.Delete, change("b", postRow{absent, absent}), unchanged, "{new 0}"},
		{relation.Insert, change("b", postRow{"t", 4}), changed, "{t 4}"},
	} {
		r.edit(0, editOf(states, c.mode, "", c.change), c.want)
		r.shows(b.show.Call, "b", c.result+" [{1 a x}] 1")
	}
	if timers, err := r.Node(0).Timers(t.Context(), view.TimerQuery{Group: "b"}); err != nil || len(timers.Timers) != 1 {
		t.Errorf("the timers are %+v, %v", timers, err)
	}
}

func TestObjectsAreCreatedOnlyForChangesThatSucceed(t *testing.T) {
	b, other := newBlogs[post]("blog"), newBlogs[post]("other")
	machine := group.Define("machine", func() *blog { return new(blog) })
	r, posts, ctx := startBlogs(t, []group.Type{b, other, machine}), tableOf(b, "blog_posts"), t.Context()
	r.edit(0, editOf(posts, relation.Update, "", change("a", postRow{1, "a", "x"})), "there is no object")
	r.edit(0, editOf(posts, relation.Replace, "", ifStill(change("a", postRow{1, "a", "x"}), postRow{})), "changed since")
	r.edit(0, editOf(posts, relation.Delete, "", change("a", postRow{1, "a", "x"})), unchanged)
	r.edit(0, editOf(posts, relation.Insert, "k", change("a", postRow{1, "a", "x"}, postRow{2, "a", "x"})), "another row")
	if got, err := b.show.Call(ctx, r.Node(0), "a"); !errors.Is(err, group.ErrNoGroup) {
		t.Errorf("failed changes have left %s, %v", got, err)
	}
	var many []relation.Change
	for i := range 100 {
		many = append(many, change(fmt.Sprint("b", i), postRow{i, "a", "x"}))
	}
	r.edit(0, editOf(posts, relation.Insert, "k", many...), strings.Repeat("{0 []} ", 99)+"{0 []}")
	r.shows(b.show.Call, "b99", "{new 0} [{99 a x}] 1")
	r.edit(0, editOf(posts, relation.Insert, "k", change("a", postRow{1, "a", "x"})), changed)
	_, err := b.end.Call(ctx, r.Node(0), "a") // it lingers for its key
	r.must(err)
	r.edit(0, editOf(posts, relation.Insert, "later", change("a", postRow{2, "a", "x"})), changed)
	r.edit(0, editOf(posts, relation.Insert, "k", change("a", postRow{1, "a", "x"})), changed)
	r.shows(b.show.Call, "a", "{new 0} [{2 a x}] 1")

	r.edit(0, editOf(tableOf(other, "other_posts"), relation.Insert, "", change("b1", postRow{1, "a", "x"})), `is of type "blog"`)
	r.edit(0, editOf(tableOf(machine, "machine"), relation.Insert, "", change("m", postRow{"t", 1})), "are state machines")
	r.must(r.Node(0).RemoveConsensusGroup(ctx, "b2", fleet.Keep()))
	r.edit(0, editOf(posts, relation.Insert, "", change("b2", postRow{1, "a", "x"})), "archive")
}

func TestAKeyHoldsThroughAllNodesAndKeepsNoFailure(t *testing.T) {
	b := newBlogs[post]("blog")
	build := []group.Type{b}
	r, posts := startBlogs(t, build, build, build), tableOf(b, "blog_posts")
	first := editOf(posts, relation.Replace, "1", change("b", postRow{1, "a", "x"}))
	second := editOf(posts, relation.Insert, "2", change("b", postRow{2, "a", "x"}))
	r.edit(0, first, changed)
	r.edit(1, second, "another row")
	r.edit(2, editOf(posts, relation.Delete, "3", change("b", postRow{1, absent, absent})), changed)
	for node := range 3 {
		r.edit(node, second, changed)
		r.edit(node, first, changed)
	}
	r.shows(b.show.Call, "b", "{new 0} [{2 a x}] 3")
	r.edit(0, editOf(posts, relation.Replace, "1", change("b", postRow{1, "b", "x"})), "the key was used for another call")
}

func TestAnImportTakesNoKeysOfTheApplication(t *testing.T) {
	b := newBlogs[post]("blog")
	b.KeepKeys(time.Hour, 1)
	r, posts := startBlogs(t, []group.Type{b}), tableOf(b, "blog_posts")
	for i, n := range []int{1, 2, 3, 3, 2, 4, 1} {
		e := editOf(posts, relation.Replace, "import", change("b", postRow{1, "a", fmt.Sprint(n)}))
		e.Batch = uint64(n)
		if r.edit(0, e, changed); i == 1 {
			_, err := b.remind.Call(t.Context(), r.Node(0), "b", group.WithKey("own"))
			r.must(err)
		}
	}
	r.shows(b.show.Call, "b", "{new 0} [{1 a 4}] 4")
}

func TestARateCountsEachObject(t *testing.T) {
	b := newBlogs[post]("blog")
	r, e := startBlogs(t, []group.Type{b}), editOf(tableOf(b, "blog_posts"), relation.Delete, "")
	for i := range relation.MaxChanges {
		e.Changes = append(e.Changes, change(fmt.Sprint("b", i), postRow{1, absent, absent}))
	}
	_, err := r.admin(0, "slow").Edit(t.Context(), e)
	r.must(err)
	if _, err := r.admin(0, "slow").Edit(t.Context(), e); httpapi.KindOf(err) != httpapi.KindOverloaded {
		t.Error(err)
	}
}

func TestBuildsThatDifferDropNothing(t *testing.T) {
	old, starred := newBlogs[post]("blog"), newBlogs[starredPost]("blog")
	r := startBlogs(t, []group.Type{starred}, []group.Type{old}, []group.Type{old})
	oldPosts, newPosts := tableOf(old, "blog_posts"), tableOf(starred, "blog_posts")
	lead := func(node int) {
		for r.Leader("b") != node {
			_ = r.Node(0).TransferLeader(t.Context(), "b", r.Node(node).Name()) // it waits for the transfer, and the loop tries again
		}
	}
	r.edit(1, editOf(oldPosts, relation.Insert, "1", change("b", postRow{1, "a", "x"})), changed)
	lead(1)
	r.edit(0, editOf(newPosts, relation.Update, "2", change("b", postRow{1, absent, absent, 5})), changed) // the leader hands over
	r.edit(1, editOf(oldPosts, relation.Replace, "3", ifStill(change("b", postRow{1, "a", "y"}), postRow{1, "a", "x"})), changed)
	lead(1)
	r.edit(1, editOf(oldPosts, relation.Replace, "4", change("b", postRow{1, "b", "y"})), changed)
	lead(0)
	r.shows(starred.show.Call, "b", "{new 0} [{1 b y 5}] 4")

	newPosts.Columns[3].Field = "Likes"
	r.edit(0, editOf(newPosts, relation.Update, "", change("b", postRow{1, absent, absent, 6})), `have no field "Likes"`)
	newPosts.Source = "changes"
	r.edit(0, editOf(newPosts, relation.Update, "", change("b", postRow{1, absent, absent, 6})), "no such table")
}

func TestAStateMachineThatCannotBecomeAnObjectIsRefused(t *testing.T) {
	machine := group.Define("blog", func() *blog { return new(blog) })
	name := group.Command(machine, "name", func(b *blog, title string) (group.None, error) { b.Title = title; return group.None{}, nil })
	object := group.DefineObject("blog", func() *blog { return new(blog) }).MaxStateBytes(100)
	group.Command(object, "name", func(b *blog, title string) (group.None, error) { b.Title = title; return group.None{}, nil })
	r := startBlogs(t, []group.Type{machine})
	for group, title := range map[string]string{"small": "t", "large": strings.Repeat("t", 200)} {
		r.must(r.Node(0).AddConsensusGroup(t.Context(), group, 1, machine))
		_, err := name.Call(t.Context(), r.Node(0), group, title)
		r.must(err)
	}
	r.Deploy(0, object)
	r.edit(0, editOf(tableOf(object, "blog"), relation.Update, "", change("small", postRow{"t", 0})), unchanged)
	r.edit(0, editOf(tableOf(object, "blog"), relation.Update, "", change("large", postRow{"t", 0})), "still a state machine")
}

func TestEditsWaitForTheUpgrade(t *testing.T) {
	t.Parallel()
	b, r := newBlogs[post]("blog"), &blogRig{T: t}
	config := fleet.Config{Name: "old", InMemory: true, Local: true, Types: []group.Type{b}, Admin: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler)}
	n, err := fleet.OpenWith(t.Context(), config, deps.Node{Host: func(c engine.HostConfig) (*engine.Host, error) {
		c.Rules = feature.Release5 - 1
		return engine.NewHost(c)
	}})
	r.must(err)
	defer n.Close()
	r.must(n.Activate(t.Context(), "z"))
	c, err := httpapi.NewClient(n.AdminAddr(), httpapi.ClientOptions{})
	r.must(err)
	defer c.Close()
	outcomes, err := c.Edit(t.Context(), editOf(tableOf(b, "blog"), relation.Insert, "", change("b", postRow{"t", 1})))
	r.must(err)
	if problems := outcomes[0].Problems; len(problems) != 1 || !problems[0].Retry || !strings.Contains(problems[0].Message, "finish the upgrade") {
		t.Errorf("%+v", outcomes)
	}
}

func TestLimitsAndBadInput(t *testing.T) {
	b := newBlogs[post]("blog")
	r, posts, states := startBlogs(t, []group.Type{b}), tableOf(b, "blog_posts"), tableOf(b, "blog")
	good, short := change("good", postRow{1, "a", "x"}), change("b", postRow{1, "a"})
	for want, e := range map[string]relation.Edit{
		"the mode is":       editOf(posts, "upsert", "", good),
		"same object":       editOf(posts, relation.Insert, "", good, good),
		"malformed cells":   editOf(posts, relation.Insert, "", good, short),
		"follow the last":   editOf(posts, relation.Insert, "", good, change("b", postRow{1, "a", "x", 2})),
		"have one row, or":  editOf(posts, relation.Insert, "", good, change("b")),
		"256 KiB":           editOf(posts, relation.Insert, "", good, change("b", postRow{1, "a", strings.Repeat("x", 256<<10)}, postRow{2, "b", "x"})),
		"for a state":       editOf(states, relation.Insert, "", change("b", postRow{"t", 1}, postRow{"t", 1})),
		"1000 changes":      editOf(posts, relation.Insert, "", slices.Repeat([]relation.Change{good}, 1001)...),
		"JSON values":       editOf(posts, relation.Insert, "", make([]relation.Change, 30_000)...),
		"2000 columns":      editOf(relation.Table{Type: "blog", Columns: make([]relation.Column, 2001)}, relation.Insert, "", good),
		"KiB of names":      editOf(relation.Table{Type: "blog", Columns: []relation.Column{{Name: strings.Repeat("n", 1<<20)}}}, relation.Insert, "", good),
		"object is missing": editOf(posts, relation.Insert, "", good, change("", postRow{1, "a", "x"})),
		"idempotency key":   editOf(posts, relation.Insert, "\x00k", good),
		"only states":       editOf(tableOf(b, "blog_changes"), relation.Insert, "", good),
		"knows no type":     editOf(relation.Table{Type: "bog"}, relation.Insert, "", good),
	} {
		r.edit(0, e, want)
	}
	dry := editOf(posts, relation.Insert, "", good, change("b", postRow{"one", "a", 1}, postRow{2, 2, "x"}))
	dry.DryRun = true
	outcomes, err := r.admin(0, "ed").Edit(t.Context(), dry)
	r.must(err)
	var places []string
	for _, p := range slices.Concat(outcomes[0].Problems, outcomes[1].Problems) {
		places = append(places, fmt.Sprint(p.Row, p.Column))
	}
	names, err := r.Node(0).GroupNames(t.Context(), "blog", group.Filter{}, 10)
	if err != nil || len(names) > 0 || fmt.Sprint(places) != "[0id 0text 1slug]" {
		t.Errorf("there are the groups %v, %v, and the dry run has found %v", names, err, places)
	}

	wide := strings.Repeat("x", 1<<20-40)
	dry.Changes = []relation.Change{change("b", postRow{1, "a", wide}), change("c", postRow{2, "b", wide + wide[:40]})}
	outcomes, err = r.admin(0, "ed").Edit(t.Context(), dry)
	r.must(err)
	if len(outcomes[0].Problems) > 0 || !strings.Contains(fmt.Sprint(outcomes[1].Problems), "the limit is 1048576") {
		t.Errorf("the dry run of a row within the limit and one beyond it gives %v", outcomes)
	}
	r.edit(0, editOf(posts, relation.Insert, "", change("b", postRow{1, "a", wide})), changed)
	r.edit(0, editOf(posts, relation.Insert, "", change("b", postRow{2, "b", wide + wide[:40]})), "the limit is 1048576")
	r.edit(0, editOf(posts, relation.Insert, "", change("b", postRow{2, "b", wide})), "raise MaxTableBytes: beyond a limit of tables: see docs/tables.md false false}")
	r.edit(0, editOf(states, relation.Replace, "k", change("b", postRow{strings.Repeat(wide, 8), 1})), changed)
	r.edit(0, editOf(states, relation.Replace, "", change("b", postRow{strings.Repeat(wide, 17), 1})), "allows 16 MiB")
}

func TestOnlyTheRolesEditAndAllMayEdit(t *testing.T) {
	b := newBlogs[post]("blog")
	r, posts, ctx := startBlogs(t, []group.Type{b}), tableOf(b, "blog_posts"), t.Context()
	for _, c := range []struct {
		who, object string
		may         bool
	}{{"eve", "b", true}, {"ed", "b", true}, {"acme", "acme/b", true}, {"acme", "b", false}, {"other", "b", false}, {"app", "b", false}, {"sam", "b", false}, {"screen", "b", false}} {
		for _, dry := range []bool{false, true} {
			e := editOf(posts, relation.Insert, "", change(c.object, postRow{1, "a", "x"}))
			e.DryRun = dry
			if _, err := r.admin(0, c.who).Edit(ctx, e); c.may != (err == nil) || !c.may && httpapi.KindOf(err) != httpapi.KindForbidden {
				t.Errorf("%s edits %s: %v", c.who, c.object, err)
			}
		}
	}
	ed := r.admin(0, "ed")
	_, err := ed.GroupRows(ctx, "b", view.RowFilter{Table: "posts"})
	r.must(err)
	_, called := ed.Call(ctx, httpapi.Operation{Group: "b", Name: "remind"}, "")
	if added := ed.AddGroup(ctx, "c", "blog", 1, false); httpapi.KindOf(called) != httpapi.KindForbidden || httpapi.KindOf(added) != httpapi.KindForbidden {
		t.Errorf("the role edit calls and adds: %v, %v", called, added)
	}

	app, err := client.New(client.Config{Addresses: []string{r.Node(0).AdminAddr()}, Token: tokenOf("app")})
	r.must(err)
	defer app.Close()
	raw, err := (&edit.Command{Source: "posts", Columns: posts.Columns, Mode: relation.Replace, Rows: 1, Cells: change("", postRow{1, "a", "y"}).Cells}).Encode()
	r.must(err)
	for way, opt := range map[string]group.CallOption{
		"plain": nil, "with a key": group.WithKey("k"), "marked": func(o calloption.Options) calloption.Options { o.Edit = true; return o },
	} {
		if _, err := app.Command(ctx, "b", raw, opt); !errors.Is(err, group.ErrUnknownOperation) {
			t.Errorf("the bytes of an edit, %s: %v", way, err)
		}
	}
	steps := typedef.StepsFormat.Append(nil, typedef.Steps{{Group: "b", Type: "blog", Body: raw}})
	_, _ = app.Command(ctx, "b", steps, func(o calloption.Options) calloption.Options { o.Transaction = true; return o }) // a failure is in its result
	if _, err := r.admin(0, "app").Call(ctx, httpapi.Operation{Group: "b", Name: typedef.Operation(raw)}, ""); httpapi.KindOf(err) != httpapi.KindNotFound {
		t.Errorf("a call by its name: %v", err)
	}
	r.shows(b.show.Call, "b", "{new 0} [{1 a x}] 1")
}

func TestTheLogHasEachEdit(t *testing.T) {
	b := newBlogs[post]("blog")
	r, posts := startBlogs(t, []group.Type{b}), tableOf(b, "blog_posts")
	r.edit(0, editOf(posts, relation.Replace, "", change("b", postRow{0, "a", "secret"})), changed)
	for i := 1; i <= 20; i++ {
		r.edit(0, editOf(posts, relation.Insert, "", change("b", postRow{0, "a", "secret"}, postRow{i, fmt.Sprint(i), "secret"})), unchanged)
	}
	events, err := r.Node(0).Events(t.Context(), 0, false)
	if err != nil || !slices.ContainsFunc(events, func(e view.Event) bool {
		return e.Kind == "operator_edit" && e.Detail == "replace in posts of type blog, by ed"
	}) {
		t.Errorf("the events are %v, %v", events, err)
	}
	lines, written := r.logged(), 0
	for _, line := range lines {
		var n int
		_, count, _ := strings.Cut(line, "written=")
		if _, err := fmt.Sscan(count, &n); err != nil || !strings.Contains(line, "by=ed type=blog table=posts mode=") || strings.Contains(line, "secret") {
			t.Error(line)
		}
		written += n
	}
	if written != 21 || len(lines) != 21 || !strings.Contains(lines[20], "objects=1 first=b last=b") {
		t.Errorf("the log has %d rows: %v", written, lines)
	}
}
