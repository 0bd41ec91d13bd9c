package testbed

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/grouptest"
)

// A LifeRig has a fleet of clubs that keep their history.
type LifeRig struct {
	ClubRig
	Fleet *fleettest.Fleet
	Node  *fleet.Node
}

func StartClubs(t *testing.T, c *Clubs, configs ...fleet.Config) LifeRig {
	for i := range configs {
		configs[i].Types = []group.Type{c}
	}
	f := fleettest.StartWith(t, configs...)
	return LifeRig{ClubRig{t, c, t.Context(), f.Node(0)}, f, f.Node(0)}
}

func (r LifeRig) Has(object string, id int, email string) {
	r.Helper()
	r.Joins(object, ClubMember{id, email, id}, nil)
}

func (r LifeRig) Loses(object string, id int) {
	r.Helper()
	_, err := r.Leave.Call(r.Ctx, r.Via, object, id)
	r.Must(err)
}

func (r LifeRig) Ends(object string) {
	r.Helper()
	_, err := r.End.Call(r.Ctx, r.Via, object)
	r.Must(err)
}

func (r LifeRig) IsNamed(object, slug string) {
	r.Helper()
	_, err := r.Rename.Call(r.Ctx, r.Via, object, slug)
	r.Must(err)
}

func (r LifeRig) SlugIsOf(slug, want string) {
	r.Helper()
	if hit, _, err := r.BySlug.Get(r.Ctx, r.Via, slug); hit.Object != want || err != nil {
		r.Fatalf("the slug %s: %+v, %v; want it in %q", slug, hit, err, want)
	}
}

func (r LifeRig) CatchesUp(want string) {
	r.Helper()
	r.Must(r.ByAge.CatchUp(r.Ctx, r.Via))
	r.Lists(r.ByAge.GlobalRange, want)
}

func (r LifeRig) Moment() time.Time {
	time.Sleep(10 * time.Millisecond)
	defer time.Sleep(10 * time.Millisecond)
	return r.Fleet.Now()
}

// CannotRewind expects the dry run and the rewind to fail for a key, without naming the outside objects, which begin with "other".
func (r LifeRig) CannotRewind(o view.RewindOptions, key string) {
	r.Helper()
	plan, err := Undoer(r.Node).Plan(r.Ctx, o)
	r.Must(err)
	for _, text := range []string{strings.Join(plan.Problems, "\n"), Rewind(r.T, r.Node, o).Failure} {
		if !strings.Contains(text, fmt.Sprintf("the key %q", key)) || strings.Contains(text, "other/") {
			r.Fatalf("the problem is %q, want a duplicate of %s", text, key)
		}
	}
}

func (r LifeRig) Rewinds(o view.RewindOptions) {
	r.Helper()
	if done := Rewind(r.T, r.Node, o); done.Failure != "" {
		r.Fatal(done.Failure)
	}
}

func (r LifeRig) BacksUp() []byte {
	r.Helper()
	file, _ := BackUp(r.T, r.Node, view.BackupOptions{})
	return file
}

func (r LifeRig) Removes(objects ...string) {
	r.Helper()
	for _, name := range objects {
		r.Must(r.Node.RemoveConsensusGroup(r.Ctx, name))
	}
}

func (r LifeRig) CannotRestore(file []byte, s view.Selection) {
	r.Helper()
	before, err := r.Node.GroupNames(r.Ctx, "club", group.Filter{}, 100)
	r.Must(err)
	if _, err := r.Node.Restore(r.Ctx, bytes.NewReader(file), view.RestoreOptions{Selection: s}); !errors.Is(err, group.ErrDuplicate) {
		r.Fatalf("the restore of %+v: %v", s, err)
	}
	if after, err := r.Node.GroupNames(r.Ctx, "club", group.Filter{}, 100); len(after) != len(before) || err != nil {
		r.Fatalf("after the refusal the fleet has %v, %v; want %v", after, err, before)
	}
}

type Club struct{ Slug string }

type ClubMember struct {
	ID    int
	Email string
	Age   int
}

// Clubs is one build of a type with global indexes.
type Clubs struct {
	*group.Definition[Club]
	Members *group.TableOf[int, ClubMember]
	ByEmail *group.GlobalIndexOf[string, ClubMember]
	ByAge   *group.GlobalIndexOf[int, ClubMember]
	BySlug  *group.GlobalIndexOf[string, Club]

	Put, Later, Invite *group.Operation[Club, ClubMember, group.None]
	Leave              *group.Operation[Club, int, bool]
	Rename             *group.Operation[Club, string, group.None]
	Random             *group.Operation[Club, int, string]
	End                *group.Operation0[Club, group.None]
}

// NewClubs returns a build without indexes.
func NewClubs() *Clubs {
	c := &Clubs{Definition: group.DefineObject("club", func() *Club { return new(Club) }).OnDemand(group.OnDemand{})}
	c.Members = group.Table(c.Definition, "members", func(m ClubMember) int { return m.ID })
	c.Put = group.CommandWithMeta(c.Definition, "put", func(meta group.Meta, _ *Club, m ClubMember) (group.None, error) {
		return group.None{}, c.Members.In(meta).Put(m)
	})
	c.Later = group.CommandWithMeta(c.Definition, "later", func(meta group.Meta, _ *Club, m ClubMember) (group.None, error) {
		return group.None{}, c.Put.Schedule(meta, m.Email, meta.Time.Add(time.Second), m)
	})
	c.Invite = group.CommandWithMeta(c.Definition, "invite", func(meta group.Meta, _ *Club, m ClubMember) (group.None, error) {
		return group.None{}, c.Put.Send(meta, "guests", m)
	})
	c.Leave = group.CommandWithMeta(c.Definition, "leave", func(meta group.Meta, _ *Club, id int) (bool, error) { return c.Members.In(meta).Delete(id) })
	c.Rename = group.Command(c.Definition, "rename", func(s *Club, slug string) (group.None, error) { s.Slug = slug; return group.None{}, nil })
	c.Random = group.CommandWithMeta(c.Definition, "random", func(meta group.Meta, _ *Club, id int) (string, error) {
		email := rand.Text()
		return email, c.Members.In(meta).Put(ClubMember{ID: id, Email: email})
	})
	c.End = group.Command0WithMeta(c.Definition, "end", func(meta group.Meta, _ *Club) (group.None, error) { group.End(meta); return group.None{}, nil })
	return c
}

func (c *Clubs) Indexed() *Clubs {
	c.ByEmail = group.GlobalIndex(c.Members, "email", func(m ClubMember) string { return m.Email }).Unique()
	c.ByAge = group.GlobalIndex(c.Members, "age", func(m ClubMember) int { return m.Age })
	c.BySlug = group.GlobalStateIndex(c.Definition, "slug", func(s Club) string { return s.Slug }).Unique().Where(func(s Club) bool { return s.Slug != "" })
	return c
}

// A ClubRig calls one build through one caller.
type ClubRig struct {
	*testing.T
	*Clubs
	Ctx context.Context
	Via group.Caller
}

func (r ClubRig) Must(err error) {
	if r.Helper(); err != nil {
		r.Fatal(err)
	}
}

func (r ClubRig) Joins(object string, m ClubMember, want error) {
	r.Helper()
	if _, err := r.Put.Call(r.Ctx, r.Via, object, m); !errors.Is(err, want) {
		r.Fatalf("put %v into %s: %v, want %v", m, object, err, want)
	}
}

func (r ClubRig) Owns(email, want string) {
	r.Helper()
	if hit, found, err := r.ByEmail.Get(r.Ctx, r.Via, email); err != nil || hit.Object != want || found != (want != "") || found && hit.Row.Email != email {
		r.Fatalf("%s: %+v, %t, %v; want it in %q", email, hit, found, err, want)
	}
}

func (r ClubRig) Lists(all group.GlobalRange[int, ClubMember], want string) {
	r.Helper()
	var got []string
	for cursor := ""; ; {
		page, err := all.Page(r.Ctx, r.Via, cursor, 2)
		r.Must(err)
		for _, hit := range page.Rows {
			got = append(got, fmt.Sprint(hit.Object, hit.Row.ID, ":", hit.Row.Age))
		}
		if cursor = page.Next; cursor == "" {
			break
		}
	}
	if strings.Join(got, " ") != want {
		r.Fatalf("the index has %v, want %s", got, want)
	}
}

// OnBothFleets runs a test on real nodes, and in package grouptest.
func OnBothFleets(t *testing.T, test func(ClubRig)) {
	t.Run("nodes", func(t *testing.T) {
		fleettest.Synctest(t, func(t *testing.T) {
			c := NewClubs().Indexed()
			test(ClubRig{t, c, WithTime(t), fleettest.Start(t, 3, c).Node(1)})
		})
	})
	t.Run("grouptest", func(t *testing.T) {
		c := NewClubs().Indexed()
		test(ClubRig{t, c, t.Context(), grouptest.NewFleet(t, c)})
	})
}

// Atomically runs a function whose calls go through a rig.
func (r ClubRig) Atomically(fn func(tx ClubRig) error) error {
	_, err := group.Atomically(r.Ctx, r.Via, func(tx group.Caller) (group.None, error) {
		return group.None{}, fn(ClubRig{r.T, r.Clubs, r.Ctx, tx})
	})
	return err
}

func (r ClubRig) Adds(object string, id int, email string) error {
	_, err := r.Put.Call(r.Ctx, r.Via, object, ClubMember{ID: id, Email: email})
	return err
}

func (r ClubRig) Removes(object string, id int) error {
	_, err := r.Leave.Call(r.Ctx, r.Via, object, id)
	return err
}

// ListsAtOnce does not wait for the lagging index.
func (r LifeRig) ListsAtOnce(want string) {
	r.Helper()
	r.Lists(r.ByAge.GlobalRange, want)
}
