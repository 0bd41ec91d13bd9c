package calls_test

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/client"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/grouptest"
	"github.com/raftfleet/raftfleet/internal/cluster/indexes/shard"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// The prefix of the tenant is also one of the shards' names.
const indexTokens = `tenant call:club token-of-the-tenant prefix=r
app call:club token-of-the-application
other call:counter token-of-another-program
board read token-of-the-dashboard
admin all token-of-the-administrator`

func TestTokensLimitWhatAnIndexReveals(t *testing.T) {
	t.Parallel()
	c := newClubs().Indexed()
	config := fleet.Config{Types: []group.Type{c}, Admin: "127.0.0.1:0", AdminToken: indexTokens, CallTimeout: 5 * time.Minute}
	f := fleettest.StartOn(t, fleettest.Memory, config, config)
	node := operateClubs(t, c, f.Node(0))
	as := func(token string) clubRig {
		remote, err := client.New(client.Config{Addresses: []string{node.n.AdminAddr()}, Token: "token-of-" + token, CallTimeout: config.CallTimeout})
		node.Must(err)
		t.Cleanup(func() { remote.Close() })
		return clubRig{T: t, Clubs: c, Ctx: t.Context(), Via: remote}
	}
	fails := func(what string, err error, want error) {
		t.Helper()
		if !errors.Is(err, want) || strings.Contains(fmt.Sprintf("%v %#v", err, err), "hidden") {
			t.Fatalf("%s: %v, want %v without the other tenant's name", what, err, want)
		}
	}
	tenant, app := as("the-tenant"), as("the-application")
	node.awaits("email", "age", "slug")
	for i := range 4 {
		app.Joins("hidden", clubMember{ID: i, Email: fmt.Sprint("theirs", i), Age: i}, nil)
		tenant.Joins("r1", clubMember{ID: i, Email: fmt.Sprint("ours", i), Age: i}, nil)
	}

	tenant.Must(c.ByAge.CatchUp(tenant.Ctx, tenant.Via))
	tenant.Lists(c.ByAge.Including("r1"), "r10:0 r11:1 r12:2 r13:3")
	app.Lists(c.ByAge.Including("hidden").Only(1), "hidden1:1 r11:1")
	for cursor := ""; ; {
		page, err := c.ByEmail.Reverse().Page(tenant.Ctx, tenant.Via, cursor, 1)
		tenant.Must(err)
		place, _ := base64.RawURLEncoding.DecodeString(page.Next)
		if text := fmt.Sprint(page.Rows, string(place)); strings.Contains(text, "hidden") || strings.Contains(text, "theirs") {
			t.Fatalf("a page has %q", text)
		}
		if cursor = page.Next; cursor == "" {
			break
		}
	}
	tenant.Owns("ours1", "r1")
	tenant.Owns("theirs1", "")
	_, err := c.ByAge.Including("hidden").Page(tenant.Ctx, tenant.Via, "", 1)
	fails("Including", err, client.ErrForbidden)
	taken := clubMember{ID: 9, Email: "theirs1", Age: 0}
	_, err = c.Put.Call(tenant.Ctx, tenant.Via, "r1", taken)
	fails("a command", err, group.ErrDuplicate)
	fails("a transaction", group.Transact(tenant.Ctx, tenant.Via, c.Put.On("r1", taken), c.Leave.On("r2", 1)), group.ErrDuplicate)
	_, err = group.Atomically(tenant.Ctx, tenant.Via, func(tx group.Caller) (group.None, error) {
		inside := clubRig{T: t, Clubs: c, Ctx: tenant.Ctx, Via: tx}
		inside.Owns("ours1", "r1")
		inside.Owns("theirs1", "")
		return c.Put.Call(tenant.Ctx, tx, "r1", taken)
	})
	fails("a function", err, group.ErrDuplicate)
	runs := 0
	_, err = group.Atomically(tenant.Ctx, tenant.Via, func(tx group.Caller) (group.None, error) {
		_, _, err := c.ByEmail.Get(tenant.Ctx, tx, "late")
		if runs++; err != nil || runs > 1 {
			return group.None{}, err
		}
		tenant.Joins("r2", clubMember{ID: 1, Email: "late", Age: 50}, nil)
		return c.Put.Call(tenant.Ctx, tx, "r1", clubMember{ID: 0, Email: "ours0", Age: 0})
	})
	if tenant.Must(err); runs != 2 {
		t.Fatalf("a function whose missing key was taken ran %d times", runs)
	}

	for _, token := range []string{"another-program", "the-dashboard"} {
		r := as(token)
		_, _, err := c.ByEmail.Get(r.Ctx, r.Via, "theirs1")
		fails("a lookup of "+token, err, client.ErrForbidden)
		_, err = c.ByAge.Page(r.Ctx, r.Via, "", 1)
		fails("a page of "+token, err, client.ErrForbidden)
		fails("CatchUp of "+token, c.ByAge.CatchUp(r.Ctx, r.Via), client.ErrForbidden)
	}
	name := shardsOf(node.clubRig, node.n)[0]
	for token, want := range map[string]error{"the-tenant": client.ErrForbidden, "the-application": client.ErrForbidden, "the-administrator": group.ErrInvalidArgument} {
		r := as(token)
		_, err := shard.Scan.Call(r.Ctx, r.Via, name, shard.Range{Below: math.MaxInt64, Span: &globalindex.Span{Limit: 9}})
		fails("a shard for "+token, err, want)
		_, err = r.Via.Query(r.Ctx, "r1", globalindex.Inquiry{Fetch: true}.Query())
		fails("an inquiry of "+token, err, group.ErrInvalidArgument)
	}
	for _, typeName := range []string{"", globalindex.ShardType} {
		if names, err := tenant.Via.(group.Lister).GroupNames(tenant.Ctx, typeName, group.Filter{}, 100); err != nil || strings.Contains(fmt.Sprint(names), "raftfleet") {
			t.Fatalf("the tenant lists %v, %v", names, err)
		}
	}
}

// A client gets the errors of its node, and the node is told the prefix of its token.
func TestAnUnavailableOwnerStaysUnnamed(t *testing.T) {
	fleettest.Synctest(t, func(t *testing.T) {
		c := newClubs().Indexed()
		f := fleettest.Start(t, 3, c)
		o := operateClubs(t, c, f.Node(0))
		o.awaits("email", "age", "slug")
		o.Must(o.n.AddConsensusGroup(o.Ctx, "hidden", 1, c))
		o.Joins("hidden", clubMember{ID: 1, Email: "theirs", Age: 1}, nil)
		o.Joins("r1", clubMember{ID: 1, Email: "ours", Age: 2}, nil)
		o.awaits("age")
		host := f.Leader("hidden")
		f.Stop(host)
		o = operateClubs(t, c, f.Node((host+1)%3))
		eventually(o.T, "the shards have leaders", func() bool {
			_, err := c.Put.Call(o.Ctx, o.n, "r1", clubMember{ID: 2, Email: "new", Age: 2})
			return err == nil
		})
		write := func() error {
			ctx, cancel := context.WithTimeout(o.Ctx, 10*time.Second)
			defer cancel()
			_, err := c.Put.Call(ctx, o.n, "r1", clubMember{ID: 3, Email: "theirs", Age: 1})
			return err
		}
		err := write()
		if group.OutcomeOf(err) == group.Unknown && !strings.Contains(err.Error(), "hidden") {
			err = write() // rarely, the deadline passes while one of the many attempts is in flight
		}
		if !group.IsTemporary(err) || strings.Contains(err.Error(), "hidden") {
			t.Fatalf("a write of its key: %v", err)
		}
		for _, d := range globalindex.Of(typedef.Of(c))[:2] {
			read := globalindex.Read{Verb: globalindex.Page, Type: "club", Shape: d.Shape, Span: &globalindex.Span{Limit: 9}, Prefix: "r"}
			if d.Unique {
				read.Verb = globalindex.Lookup
				read.Key, _ = d.KeyFromJSON([]byte(`"theirs"`))
			}
			if answer, err := o.n.Query(o.Ctx, globalindex.Reserved, read.Query()); err != nil || bytes.Contains(answer, []byte("hidden")) {
				t.Fatalf("a read of %s: %q, %v", d.Name, answer, err)
			}
		}
	})
}

func TestNobodyAddsAGroupThatLooksLikeAShard(t *testing.T) {
	fleettest.Synctest(t, func(t *testing.T) {
		c := newClubs().Indexed()
		o := operateClubs(t, c, fleettest.Start(t, 1, c).Node(0))
		o.awaits("email", "age", "slug")
		o.Joins(globalindex.ShardType+"/mine", clubMember{}, group.ErrInvalidArgument)
		if err := o.n.AddConsensusGroup(o.Ctx, globalindex.ShardType+"/mine", 1, c); !errors.Is(err, group.ErrInvalidArgument) {
			t.Errorf("with the name: %v", err)
		}
		if err := o.n.AddConsensusGroup(o.Ctx, "mine", 1, shard.Type); !errors.Is(err, group.ErrUnknownType) {
			t.Errorf("with the type: %v", err)
		}
		if names, err := o.n.GroupNames(o.Ctx, "", group.Filter{}, 100); len(names) > 0 || err != nil {
			t.Errorf("the program's groups are %v, %v", names, err)
		}
	})
}

// No inquiry may crash an object, or reveal a table that has no index.
func FuzzInquiry(f *testing.F) {
	c := newClubs().Indexed()
	notes := group.Table(c.Definition, "notes", func(note string) bool { return true })
	note := group.CommandWithMeta(c.Definition, "note", func(m group.Meta, _ *club, text string) (group.None, error) {
		return group.None{}, notes.In(m).Put(text)
	})
	objects := grouptest.NewFleet(f, c)
	_, failure := note.Call(f.Context(), objects, "a", "a secret")
	if _, err := c.Put.Call(f.Context(), objects, "a", clubMember{ID: 1, Email: "ann", Age: 30}); errors.Join(failure,
		err) != nil {
		f.Fatal(failure, err)
	}
	places := []globalindex.Place{{Key: []byte("a"), Row: []byte{1}}, {}}
	for _, d := range globalindex.Of(typedef.Of(c)) {
		foreign := d.Shape
		foreign.Table = "notes"
		for _, x := range []globalindex.Shape{d.Shape, foreign} {
			for _, q := range []globalindex.Inquiry{
				{Probe: &globalindex.Probe{Shape: x, Places: places, Rows: true}},
				{Audit: &globalindex.Audit{Shape: x}}, {Audit: &globalindex.Audit{Shape: x, Own: true}}, {Audit: &globalindex.Audit{Shape: x, Places: places}},
			} {
				f.Add(globalindex.InquiryFormat.Append(nil, q))
			}
		}
	}
	fetch := globalindex.Inquiry{Fetch: true}.Query()
	body := typedef.ReadQuery(fetch).Inquiry()
	f.Add(body)
	f.Fuzz(func(t *testing.T, inquiry []byte) {
		answer, err := objects.Query(t.Context(), "a", append(bytes.Clone(fetch[:len(fetch)-len(body)]), inquiry...))
		if errors.Is(err, group.ErrPanicked) || bytes.Contains(answer, []byte("secret")) {
			t.Fatalf("%q, %v", answer, err)
		}
	})
}
