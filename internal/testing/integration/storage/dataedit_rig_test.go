package storage_test

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/data/relation"
	"github.com/raftfleet/raftfleet/internal/state/projection"
)

type post struct {
	ID         int
	Slug, Text string
}

type starredPost struct {
	ID         int
	Slug, Text string
	Stars      int
}

func (p post) keys() (int, string)        { return p.ID, p.Slug }
func (p starredPost) keys() (int, string) { return p.ID, p.Slug }

type anyPost interface{ keys() (int, string) }

type blog struct {
	Title string
	Last  int
}

// blogs is one build of a type.
type blogs[P anyPost] struct {
	*group.Definition[blog]
	show   *group.Operation0[blog, string] // the state, the rows, and the number of their changes
	remind *group.Operation0[blog, group.None]
	end    *group.Operation0[blog, group.None]
}

func newBlogs[P anyPost](name string) *blogs[P] {
	b := &blogs[P]{Definition: group.DefineObject(name, func() *blog { return &blog{Title: "new"} }).MaxStateBytes(8 << 20).MaxTableBytes(3 << 20)}
	posts := group.Table(b.Definition, "posts", func(p P) int { id, _ := p.keys(); return id })
	group.Index(posts, "slug", func(p P) string { _, slug := p.keys(); return slug }).Unique()
	changes := group.Changes(b.Definition, "changes", posts)
	b.show = group.Query0WithMeta(b.Definition, "show", func(m group.Meta, s *blog) (string, error) {
		page, err := posts.In(m).Page("", 100)
		last, _ := changes.In(m).Last()
		return fmt.Sprint(*s, page.Rows, last.Number), err
	})
	b.remind = group.Command0WithMeta(b.Definition, "remind", func(m group.Meta, _ *blog) (group.None, error) {
		return group.None{}, b.remind.Schedule(m, "", m.Time.Add(time.Hour))
	})
	b.end = group.Command0WithMeta(b.Definition, "end", func(m group.Meta, _ *blog) (group.None, error) { group.End(m); return group.None{}, nil })
	return b
}

func tableOf(t group.Type, name string) relation.Table {
	return *relation.Find(projection.Describe(map[string]group.Type{t.TypeName(): t}), name)
}

// absent stands for a cell that is not given.
var absent struct{}

type postRow []any

func change(object string, rows ...postRow) relation.Change {
	c := relation.Change{Object: object, Rows: len(rows)}
	for _, r := range rows {
		for _, cell := range r {
			v := relation.Absent
			switch cell := cell.(type) {
			case nil:
				v = relation.Value{}
			case int:
				v = relation.IntegerOf(int64(cell))
			case string:
				v = relation.TextOf(cell)
			}
			c.Cells = v.Append(c.Cells)
		}
	}
	return c
}

func ifStill(c relation.Change, was postRow) relation.Change {
	c.Version = relation.Version(change("", was).Cells)
	return c
}

func editOf(t relation.Table, mode relation.Mode, key string, changes ...relation.Change) relation.Edit {
	return relation.Edit{Table: t, Mode: mode, Key: key, Changes: changes}
}

const blogTokens = `eve all token-of-eve-1234567
ed edit token-of-ed-1234567
acme edit:blog token-of-acme-1234567 prefix=acme/
other edit:other token-of-other-1234567
app call:blog token-of-app-1234567
slow edit token-of-slow-1234567 rate=2
sam state token-of-sam-1234567
screen read token-of-screen-1234567`

func tokenOf(name string) string { return "token-of-" + name + "-1234567" }

type blogRig struct {
	*testing.T
	*fleettest.Fleet

	log syncBuffer
}

func (r *blogRig) logged() (lines []string) {
	for line := range strings.Lines(r.log.String()) {
		if strings.Contains(line, "edited data") {
			lines = append(lines, line)
		}
	}
	return lines
}

// startBlogs starts a node for each list of types.
func startBlogs(t *testing.T, builds ...[]group.Type) *blogRig {
	t.Parallel()
	r := &blogRig{T: t}
	var configs []fleet.Config
	for _, types := range builds {
		configs = append(configs, fleet.Config{Types: types, Admin: "127.0.0.1:0", AdminToken: blogTokens, Logger: slog.New(slog.NewTextHandler(&r.log, nil))})
	}
	r.Fleet = fleettest.StartWith(t, configs...)
	return r
}

func (r *blogRig) admin(node int, who string) *httpapi.Client {
	c, err := httpapi.NewClient(r.Node(node).AdminAddr(), httpapi.ClientOptions{Token: tokenOf(who)})
	r.must(err)
	r.Cleanup(c.Close)
	return c
}

func (r *blogRig) must(err error) {
	if r.Helper(); err != nil {
		r.Fatal(err)
	}
}

// edit expects a text in the outcomes. Like an import, it repeats an edit for as long as that may help.
func (r *blogRig) edit(node int, e relation.Edit, want string) {
	r.Helper()
	c := r.admin(node, "ed")
	for {
		outcomes, err := c.Edit(r.Context(), e)
		for i := range outcomes {
			outcomes[i].Continuity = nil
		}
		got := strings.ReplaceAll(fmt.Sprint(outcomes, err), " <nil> <nil>}", "}") // they have no comparison
		if strings.Contains(got, want) {
			return
		}
		if !strings.Contains(got, " true}") {
			r.Fatalf("%s: got %.500s, want %s", e.Mode, got, want)
		}
		r.Logf("again after %s", got)
	}
}

// The outcomes of a change that is applied, with how many rows it has left unchanged.
const changed, unchanged = "[{0 []}]", "[{1 []}]"

func (r *blogRig) shows(show func(context.Context, group.Caller, string, ...group.CallOption) (string, error), name, want string) {
	r.Helper()
	if got, err := show(r.Context(), r.Node(0), name); err != nil || got != want {
		r.Fatalf("%s has %.200s, %v; want %s", name, got, err, want)
	}
}
