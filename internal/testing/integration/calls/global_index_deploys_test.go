package calls_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/client"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/tuning"
)

// These are the rows and states of successive builds. They differ only in the stored names of their fields.
type (
	contact      struct{ Mail, Bio string }
	contactEmail struct {
		Mail string `msgpack:"Email"`
		Bio  string `msgpack:"About"`
	}
	contactAddress struct {
		Mail string `msgpack:"Address"`
		Bio  string `msgpack:"About"`
	}
	anyContact interface {
		contact | contactEmail | contactAddress
	}
)

// A contactSchema selects a build. since is the argument of SameKeysSince, or 0.
type contactSchema struct{ renames, migrations, since int }

// contacts is a build whose objects each have one contact, both as a row and as their state.
type contacts struct {
	contactSchema
	typ     group.Type
	put     func(context.Context, group.Caller, string, contact, ...group.CallOption) (group.None, error)
	indexes []contactIndex // the first three are unique
}

type contactIndex struct {
	name string
	get  func(ctx context.Context, c group.Caller, mail string) (contact, error)
	list func(ctx context.Context, c group.Caller) (map[string]contact, error)
}

var contactObjects = []string{"a", "b", "c", "d"}

func (s contactSchema) build() *contacts {
	switch s.renames {
	case 0:
		return buildContacts[contact](s, nil)
	case 1:
		return buildContacts[contactEmail](s, map[string]string{"Mail": "Email", "Bio": "About"})
	}
	return buildContacts[contactAddress](s, map[string]string{"Mail": "Address", "Email": "Address", "Bio": "About"})
}

func buildContacts[R anyContact](s contactSchema, renamed map[string]string) *contacts {
	d := group.DefineObject("contact", func() *R { return new(R) }).OnDemand(group.OnDemand{})
	table := group.Table(d, "rows", func(R) int { return 1 })
	for from, to := range renamed {
		d.Renamed(from, to)
		table.Renamed(from, to)
	}
	for v := range s.migrations {
		group.Migrate(d, v+1, func(old *R) (*R, error) { return old, nil })
		group.MigrateRows(table, v+1, func(old R) (R, error) { return old, nil })
	}
	b := &contacts{contactSchema: s, typ: d}
	b.put = group.CommandWithMeta(d, "put", func(m group.Meta, state *R, c contact) (group.None, error) {
		*state = R(c)
		return group.None{}, table.In(m).Put(R(c))
	}).Call
	mail := func(row R) string { return contact(row).Mail }
	mails := func(row R) []string { return []string{mail(row), "+" + mail(row)} }
	addContactIndex(b, "unique", group.GlobalIndex(table, "unique", mail).Unique())
	addContactIndex(b, "multi", group.GlobalMultiIndex(table, "multi", mails).Unique())
	addContactIndex(b, "state", group.GlobalStateIndex(d, "state", mail).Unique())
	addContactIndex(b, "lagging", group.GlobalIndex(table, "lagging", mail))
	addContactIndex(b, "states", group.GlobalStateMultiIndex(d, "states", mails))
	return b
}

func addContactIndex[R anyContact](b *contacts, name string, x *group.GlobalIndexOf[string, R]) {
	x.Shards(1)
	if b.since > 0 {
		x.SameKeysSince(b.since)
	}
	all := x.Including(contactObjects...)
	get := func(ctx context.Context, c group.Caller, mail string) (contact, error) {
		hit, _, err := all.Get(ctx, c, mail)
		return contact(hit.Row), err
	}
	b.indexes = append(b.indexes,
		contactIndex{name, get, func(ctx context.Context, c group.Caller) (map[string]contact, error) {
			page, err := all.Page(ctx, c, "", 100)
			found := make(map[string]contact)
			for _, hit := range page.Rows {
				found[hit.Object] = contact(hit.Row)
			}
			return found, err
		}})
}

// A contactRun makes random calls between the steps of deploys. It has no faults, so no call may fail.
type contactRun struct {
	*testing.T
	*rand.Rand
	fleet   *fleettest.Fleet
	readers []*contacts // the builds of nodes and clients that can use the indexes in their present form
	want    map[string]contact
}

func startQuietly(t *testing.T, nodes int, typ group.Type) *fleettest.Fleet {
	return fleettest.StartWith(t,
		slices.Repeat([]fleet.Config{{Types: []group.Type{typ}, Logger: slog.New(slog.DiscardHandler)}}, nodes)...)
}

func (r *contactRun) node() *fleet.Node { return r.fleet.Node(r.IntN(len(r.fleet.Nodes()))) }
func (r *contactRun) reader() *contacts { return r.readers[r.IntN(len(r.readers))] }

func (r *contactRun) write(object string) {
	ctx, b, old := r.Context(), r.reader(), r.want[object]
	next := contact{Mail: old.Mail, Bio: fmt.Sprint(r.Uint32())}
	if old.Mail == "" || r.IntN(2) == 0 {
		next.Mail = object + next.Bio
	}
	var err error
	if x := b.indexes[r.IntN(3)]; r.IntN(2) == 0 {
		_, err = group.Atomically(ctx, r.node(), func(tx group.Caller) (group.None, error) {
			if got, err := x.get(ctx, tx, old.Mail); err != nil || got != old {
				return group.None{}, errors.Join(err, fmt.Errorf("a function finds %v in index %s, want %v", got, x.name, old))
			}
			return b.put(ctx, tx, object, next)
		})
	} else {
		_, err = b.put(ctx, r.node(), object, next)
	}
	if err != nil {
		r.Fatalf("%+v changes %v to %v: %v", b.contactSchema, old, next, err)
	}
	r.want[object] = next
	if _, err := b.put(ctx, r.node(), "rival", next); !errors.Is(err, group.ErrDuplicate) {
		r.Fatalf("a duplicate of %v: %v", next, err)
	}
}

func (r *contactRun) read() {
	for i := range r.readers[0].indexes {
		b, want := r.reader(), r.want[contactObjects[r.IntN(len(contactObjects))]]
		x := b.indexes[i]
		if got, err := x.get(r.Context(), r.node(), want.Mail); err != nil || got != want {
			r.Fatalf("%+v gets %v from index %s, want %v: %v", b.contactSchema, got, x.name, want, err)
		}
		if got, err := x.list(r.Context(), r.node()); err != nil || !maps.Equal(got, r.want) {
			r.Fatalf("%+v lists %v in index %s, want %v: %v", b.contactSchema, got, x.name, r.want, err)
		}
	}
}

func (r *contactRun) call() {
	for _, object := range contactObjects {
		_ = r.node().TransferLeader(r.Context(), object, r.node().Name()) // the node may have no replica
		if r.want[object].Mail == "" || r.IntN(2) == 0 {
			r.write(object)
		}
	}
	r.read()
}

func (r *contactRun) install(b *contacts, node int) {
	r.Logf("node %d gets %+v", node, b.contactSchema)
	r.fleet.Deploy(node, b.typ)
	time.Sleep(2 * time.Second)
}

// deploy tries a canary, may roll it back, and then upgrades all nodes.
func (r *contactRun) deploy(old, next *contacts, rebuilds bool) {
	if !rebuilds {
		r.readers = append(r.readers, next)
	}
	order := r.Perm(len(r.fleet.Nodes()))
	if r.IntN(2) == 0 {
		r.install(next, order[1])
		r.call()
		r.install(old, order[1])
	}
	for i, node := range order {
		interrupted := rebuilds && i > 0
		expectIndexTools(r.T, r.fleet.Node(node), interrupted, interrupted)
		r.call()
		r.install(next, node)
	}
	if rebuilds {
		r.readers = []*contacts{next}
		time.Sleep(5 * time.Second)
	}
	r.call()
}

// expectIndexTools checks whether the list of indexes and doctor report an interruption, and whether node check warns
// of one.
func expectIndexTools(t *testing.T, n *fleet.Node, interrupted, warns bool) {
	t.Helper()
	all, listErr := n.Indexes(t.Context())
	status, statusErr := n.Status(t.Context())
	check, checkErr := n.Check(t.Context(), n.Name())
	if err := errors.Join(listErr, statusErr, checkErr); err != nil || len(all) == 0 {
		t.Fatal(all, err)
	}
	for _, x := range all {
		names := func(p view.Problem) bool {
			return strings.HasPrefix(p.Kind, "global_index") && p.Thing == x.Type+"/"+x.Name
		}
		if (x.State != view.IndexReady) != interrupted || slices.ContainsFunc(status.Problems, names) != interrupted {
			t.Fatalf("interrupted is %t, but the index is %+v, and doctor reports %+v", interrupted, x, status.Problems)
		}
		if slices.ContainsFunc(check.Problems, names) != warns || warns && !check.Critical {
			t.Fatalf("node check has %+v, want a warning: %t", check, warns)
		}
	}
}

func TestHazard360_DeploysDoNotInterruptIndexes(t *testing.T) {
	integration.Only(t)
	first := uint64(1)
	if integration.More() {
		first = rand.Uint64N(1e9)
	}
	if given, err := strconv.ParseUint(os.Getenv("RAFTFLEET_SEED"), 10, 64); err == nil {
		first = given
	}
	for i := range tuning.Runs[uint64](1, 12) {
		t.Run(fmt.Sprint("RAFTFLEET_SEED=", first+i), func(t *testing.T) {
			fleettest.Synctest(t, func(t *testing.T) { deployContacts(t, first+i) })
		})
	}
}

func deployContacts(t *testing.T, seed uint64) {
	const nodes = 5
	b := contactSchema{}.build()
	r := &contactRun{
		t, rand.New(rand.NewPCG(seed, 0)), startQuietly(t, nodes, b.typ), []*contacts{b}, make(map[string]contact),
	}
	time.Sleep(2 * time.Second)
	r.call()
	for _, change := range r.Perm(4) {
		s := b.contactSchema
		switch change {
		case 0:
			s.migrations, s.since = s.migrations+1, 0
		case 1:
			s.migrations, s.since = s.migrations+1, s.migrations+1
		default:
			s.renames++
		}
		next := s.build()
		r.deploy(b, next, change == 0)
		b = next
	}
	for node := range nodes { // old code cannot change converted rows, but still finds them
		r.install(r.readers[0], node)
		r.read()
	}
}

func TestAnOldClientFindsRenamedAndMigratedRows(t *testing.T) {
	t.Parallel()
	old, next := contactSchema{}.build(), contactSchema{renames: 1, migrations: 1, since: 1}.build()
	n := fleettest.StartOn(t, fleettest.Memory, fleet.Config{
		Types: []group.Type{next.typ}, Admin: "127.0.0.1:0", AdminToken: "token-of-the-test", CallTimeout: 5 * time.Minute,
	}).Node(0)
	c, err := client.New(client.Config{
		Addresses: []string{n.AdminAddr()}, Token: "token-of-the-test", CallTimeout: 5 * time.Minute,
	})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	ctx, want := t.Context(), contact{"ann", "sings"}
	for _, x := range old.indexes {
		// The node has yet to publish its build.
		for errors.Is(n.AwaitIndex(ctx, "contact", x.name), group.ErrInvalidArgument) {
			time.Sleep(10 * time.Millisecond)
		}
	}
	if _, err := old.put(ctx, c, "a", want); err != nil {
		t.Fatal(err)
	}
	for _, x := range old.indexes {
		if got, err := x.get(ctx, c, "ann"); got != want || err != nil {
			t.Errorf("index %s: %v, %v", x.name, got, err)
		}
	}
	got, err := group.Atomically(ctx, c, func(tx group.Caller) (contact, error) {
		return old.indexes[0].get(ctx, tx, "ann")
	})
	if got != want || err != nil {
		t.Errorf("in a function: %v, %v", got, err)
	}
}

// A retypedContact cannot be decoded as a contact.
type retypedContact struct {
	Mail string
	Bio  int
}

// A mailbook is a build with one table, to which a test adds an index.
type mailbook[R any] struct {
	*group.Definition[struct{}]
	table *group.TableOf[int, R]
	put   *group.Operation[struct{}, R, group.None]
}

func newMailbook[R any]() mailbook[R] {
	d := group.DefineObject("book", func() *struct{} { return new(struct{}) }).OnDemand(group.OnDemand{})
	table := group.Table(d, "rows", func(R) int { return 1 })
	return mailbook[R]{d, table,
		group.CommandWithMeta(d, "put", func(m group.Meta, _ *struct{}, row R) (group.None, error) {
			return group.None{}, table.In(m).Put(row)
		})}
}

func (b mailbook[R]) stores(t *testing.T, c group.Caller, object string, row R) {
	t.Helper()
	if _, err := b.put.Call(t.Context(), c, object, row); err != nil {
		t.Fatal(err)
	}
}

func indexedMailbook() (mailbook[contact], *group.GlobalIndexOf[string, contact]) {
	b := newMailbook[contact]()
	return b, group.GlobalIndex(b.table, "mail", func(c contact) string { return c.Mail }).Shards(1)
}

func retypedMailbook() (mailbook[retypedContact], *group.GlobalIndexOf[string, retypedContact]) {
	b := newMailbook[retypedContact]()
	group.MigrateRows(b.table, 1, func(c contact) (retypedContact, error) {
		return retypedContact{c.Mail, len(c.Bio)}, nil
	})
	return b, group.GlobalIndex(b.table,
		"mail", func(c retypedContact) string { return c.Mail }).Shards(1).SameKeysSince(1)
}

func TestAnIndexThatCannotServeIsNotReady(t *testing.T) {
	fleettest.Synctest(t, func(t *testing.T) {
		first, x := indexedMailbook()
		versioned, y := indexedMailbook()
		retyped, z := retypedMailbook()
		notUnique, _ := indexedMailbook()
		lacking := newMailbook[contact]()
		x.Unique()
		y.Unique().Version(2)
		z.Unique()
		f := startQuietly(t, 3, first)
		first.stores(t, f.Node(0), "a", contact{"ann", ""})
		for _, step := range []struct {
			what               string
			build              group.Type
			nodes              int
			interrupted, warns bool
		}{
			{"a canary with a new Version", versioned, 1, true, true},
			{"a canary that retypes a field", retyped, 1, false, true},
			{"a canary without the index", lacking, 1, false, true},
			{"no node has the index", lacking, 3, true, false},
			{"no node has Unique", notUnique, 3, true, false},
			{"the first build again", first, 3, false, false},
			{"a majority retypes a field", retyped, 2, true, false},
			{"its rollback", first, 2, true, false},
		} {
			t.Log(step.what)
			for n := range step.nodes {
				f.Deploy(n, step.build)
			}
			time.Sleep(3 * time.Second)
			expectIndexTools(t, f.Node(2), step.interrupted, step.warns)
		}
		if err := f.Node(0).RebuildIndex(t.Context(), "book", "mail", 0); err != nil {
			t.Fatal(err)
		}
		time.Sleep(3 * time.Second)
		expectIndexTools(t, f.Node(2), false, false) // no row was retyped
	})
}

func TestAnIndexIsNotReadyWithRestoredRowsThatNoBuildReads(t *testing.T) {
	fleettest.Synctest(t, func(t *testing.T) {
		old, _ := indexedMailbook()
		next, x := retypedMailbook()
		source, f := startQuietly(t, 1, next).Node(0), startQuietly(t, 1, old)
		next.stores(t, source, "a", retypedContact{"ann", 1})
		time.Sleep(2 * time.Second)
		var backup bytes.Buffer
		if _, err := source.Backup(t.Context(), &backup, view.BackupOptions{}); err != nil {
			t.Fatal(err)
		}
		if _, err := f.Node(0).Restore(t.Context(), &backup, view.RestoreOptions{}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(35 * time.Second) // until doctor reports a build that makes no progress
		expectIndexTools(t, f.Node(0), true, false)
		f.Deploy(0, next)
		time.Sleep(5 * time.Second)
		expectIndexTools(t, f.Node(0), false, false)
		if _, found, err := x.Get(t.Context(), f.Node(0), "ann"); !found {
			t.Fatal("the restored row is missing:", err)
		}
	})
}

// Made-up rows do not reveal that this migration changes a key.
func TestAMigratedRowReleasesTheKeyThatItHadBefore(t *testing.T) {
	fleettest.Synctest(t, func(t *testing.T) {
		old, x := indexedMailbook()
		next, y := indexedMailbook()
		x.Unique()
		y.Unique()
		group.MigrateRows(next.table, 1, func(c contact) (contact, error) {
			c.Mail = strings.Replace(c.Mail, "@old", "@new", 1)
			return c, nil
		})
		f := startQuietly(t, 3, old)
		old.stores(t, f.Node(0), "a", contact{"ann@old", ""})
		f.Deploy(0, next)
		f.Deploy(1, next)
		time.Sleep(2 * time.Second)
		if err := f.Node(0).TransferLeader(t.Context(), "a", f.Node(0).Name()); err != nil {
			t.Fatal(err)
		}
		next.stores(t, f.Node(0), "a", contact{"ann@new", "moved"})
		for mail, want := range map[string]bool{"ann@old": false, "ann@new": true} {
			if _, found, err := x.Get(t.Context(), f.Node(2), mail); found != want || err != nil {
				t.Errorf("%s: %t, %v", mail, found, err)
			}
		}
	})
}

func TestARowFromBeforeItsIndexStaysWritableDuringAMigration(t *testing.T) {
	fleettest.Synctest(t, func(t *testing.T) {
		lower := func(c contact) (contact, error) { return contact{strings.ToLower(c.Mail), c.Bio}, nil }
		first := newMailbook[contact]()
		second, x := indexedMailbook()
		third, y := indexedMailbook()
		x.Unique()
		y.Unique()
		group.MigrateRows(second.table, 1, lower)
		group.MigrateRows(third.table, 1, lower)
		group.MigrateRows(third.table, 2, func(c contact) (contact, error) { return c, nil })
		f := startQuietly(t, 3, first)
		first.stores(t, f.Node(0), "a", contact{"Bob", ""})
		for i := range 3 {
			f.Deploy(i, second)
		}
		time.Sleep(2 * time.Second)
		noErrors(t, x.CatchUp(patiently(t), f.Node(0)))
		f.Deploy(0, third)
		f.Deploy(1, third)
		time.Sleep(2 * time.Second)
		noErrors(t, f.Node(0).TransferLeader(t.Context(), "a", f.Node(0).Name()))
		third.stores(t, f.Node(0), "a", contact{"bob", "sings"})
	})
}

func TestAReaderCatchesUpWithALeaderThatLacksTheIndex(t *testing.T) {
	fleettest.Synctest(t, func(t *testing.T) {
		b, x := indexedMailbook()
		f := startQuietly(t, 3, b)
		b.stores(t, f.Node(0), "a", contact{"ann", ""})
		time.Sleep(2 * time.Second)
		f.Deploy(0, newMailbook[contact]())
		time.Sleep(2 * time.Second)
		if err := f.Node(0).TransferLeader(t.Context(), "a", f.Node(0).Name()); err != nil {
			t.Fatal(err)
		}
		b.stores(t, f.Node(0), "a", contact{"bob", ""})
		if _, found, err := x.Including("a").Get(t.Context(), f.Node(1), "bob"); !found {
			t.Fatal("the row is missing:", err)
		}
	})
}
