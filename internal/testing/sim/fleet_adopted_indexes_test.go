package sim

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	fleetview "github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// In these scripts, a user's first email is its name. The first subscriber returns long after a recovery, with users
// that the new catalog does not know.

// loseCatalogBehind lets change do what the surviving copy will lack. Then the holders and some other nodes fail, and
// the catalog is recovered.
func (r *subscriberRun) loseCatalogBehind(change func(), away ...*machine) {
	r.t.Helper()
	standby := r.subscribers[len(r.subscribers)-1]
	r.mustOn(standby, func(ctx context.Context, _ *fleet.Node) error {
		_, err := standby.undoer.Router.Role.HoldTable(ctx)
		return err
	})
	r.stop(standby)
	change()
	r.stop(away...)
	r.stop(r.holders...)
	r.reboot(standby)
	r.recoverFromCopy()
	r.reboot(r.holders...)
	r.awaitHolders()
}

func (r *subscriberRun) recoverFromCopy() {
	r.t.Helper()
	r.Wait(2 * noticeTime)
	r.mustOn(r.operator(), func(ctx context.Context, api *fleet.Node) error {
		return api.RecoverCatalog(ctx, "catalog", true)
	})
}

// awaitEmails waits until the index has a state, and its note contains a text.
func (r *subscriberRun) awaitEmails(state, waitsFor string) {
	r.t.Helper()
	r.await(func() string {
		var all []fleetview.GlobalIndex
		err := r.on(r.operator(), func(ctx context.Context, api *fleet.Node) (err error) {
			all, err = api.Indexes(ctx)
			return err
		})
		if err == nil && all[0].State == state && strings.Contains(all[0].Waits, waitsFor) {
			return ""
		}
		return fmt.Sprintf("the index is %+v, %v, want the state %s", all, err, state)
	})
}

// awaitAdoption returns just after the catalog has adopted a group with a name.
func (r *subscriberRun) awaitAdoption(m *machine, name string) {
	r.t.Helper()
	m.node.away = false
	m.node.start()
	for end := r.now + int64(time.Minute); r.now < end; r.Wait(time.Millisecond) {
		if _, known := r.catalog.machine.Group(name); known {
			return
		}
	}
	r.t.Fatalf("%s is not adopted", name)
}

func (r *subscriberRun) expectOwners(email string, want int) {
	r.t.Helper()
	r.mustOn(r.operator(), func(ctx context.Context, api *fleet.Node) error {
		found, err := api.IndexRows(ctx, "user", "email", email, 10)
		if err == nil && len(found.Rows) != want {
			return fmt.Errorf("the index has %+v for %s, want %d rows", found.Rows, email, want)
		}
		return err
	})
}

func (r *subscriberRun) expectTaken(user, email string) {
	r.t.Helper()
	if err := r.write(r.operator(), user, email); !errors.Is(err, group.ErrDuplicate) {
		r.t.Fatalf("%s asks for the email %s: %v, want a duplicate", user, email, err)
	}
}

func (r *subscriberRun) expectVerified() {
	r.t.Helper()
	r.mustOn(r.operator(), func(ctx context.Context, api *fleet.Node) error {
		check, err := api.VerifyIndex(ctx, "user", "email")
		if err == nil && !check.OK() {
			return fmt.Errorf("the index differs from the rows: %+v", check)
		}
		return err
	})
}

// withLateUsers runs a script when the index is ready again, and lacks the users ann and bob on the late node.
func withLateUsers(t *testing.T, script func(r *subscriberRun, late *machine)) {
	integration.Only(t)
	withSubscribers(t, 4, func(r *subscriberRun) {
		late := r.subscribers[0]
		r.deployIndex()
		r.loseCatalogBehind(func() {
			r.addUser("ann", 1, onMachine(late))
			r.addUser("bob", 1, onMachine(late))
		}, late)
		r.awaitEmails(fleetview.IndexReady, "")
		r.addUser("eve", 1, onMachine(r.operator()))
		script(r, late)
	})
}

func TestHazard360_AnIndexGetsTheRowsOfLateObjects(t *testing.T) {
	withLateUsers(t, func(r *subscriberRun, late *machine) {
		r.must(r.write(r.operator(), "eve", "bob")) // the fleet cannot know better
		r.reboot(late)
		r.awaitEmails(fleetview.IndexDuplicates, "")
		r.expectOwners("bob", 2)
		r.expectTaken("eve", "ann")
		r.expectTaken("ann", "bob") // its leader had the layout of the lost catalog
		r.must(r.write(r.operator(), "eve", "eve"))
		r.awaitEmails(fleetview.IndexReady, "")
		r.expectVerified()
	})
}

func TestHazard360_NoKeyIsFreeUntilAnAdoptedObjectIsIndexed(t *testing.T) {
	withLateUsers(t, func(r *subscriberRun, late *machine) {
		r.awaitAdoption(late, "ann")
		r.stop(late)
		if x := globalindex.ReadRecords(r.catalog.id, r.catalog.machine.Settings()).All[0]; x.At(globalindex.Ready) != nil {
			r.t.Fatal("the catalog has both an adopted object and a ready layout without its rows")
		}
		for _, m := range r.machines { // no keeper remembers the adoption
			if m != late {
				r.reboot(m)
			}
		}
		r.awaitEmails(fleetview.IndexBuilding, `"ann"`)
		if err := r.write(r.operator(), "eve", "ann"); err == nil || errors.Is(err, group.ErrDuplicate) {
			r.t.Fatalf("eve asks for a key while ann is away: %v", err)
		}
		r.reboot(late)
		r.awaitEmails(fleetview.IndexReady, "")
		r.expectTaken("eve", "ann")
		r.expectTaken("eve", "bob")
	})
}

func TestHazard360_AnObjectIsAdoptedAfterASecondRecovery(t *testing.T) {
	withLateUsers(t, func(r *subscriberRun, late *machine) {
		var lost []*machine
		for _, m := range r.serving() {
			if _, hosted := m.node.host.Directory.Info(r.catalog.id); hosted && m != r.operator() && len(lost) < 2 {
				lost = append(lost, m)
			}
		}
		r.stop(lost...)
		r.recoverFromCopy()
		r.reboot(lost...)
		r.awaitHolders()
		r.awaitEmails(fleetview.IndexReady, "")
		r.awaitAdoption(late, "ann")
		r.Wait(noticeTime)
		r.awaitEmails(fleetview.IndexReady, "")
		r.expectTaken("eve", "ann")
		r.expectVerified()
	})
}

func TestHazard360_ARenamedObjectKeepsItsKeys(t *testing.T) {
	withLateUsers(t, func(r *subscriberRun, late *machine) {
		renamed := "ann." + r.lostID("ann")
		r.writes[renamed], r.writes["ann"] = r.writes["ann"], 0
		r.addUser("ann", 1, onMachine(r.operator()))
		r.must(r.write(r.operator(), "ann", "new"))
		r.awaitAdoption(late, renamed)
		r.Wait(noticeTime)
		r.awaitEmails(fleetview.IndexReady, "")
		r.expectTaken("eve", "ann")
		r.expectTaken(renamed, "new")
		r.must(r.write(r.operator(), renamed, "old"))
		r.expectTaken("ann", "old")
		r.must(r.write(r.operator(), "eve", "ann"))
		r.expectVerified()
	})
}

// lostID returns the ID that the first catalog had for a name.
func (r *subscriberRun) lostID(name string) string {
	g, _ := r.catalogOf(ident.Catalog).machine.Group(name)
	return g.ID.String()
}

// The late node also has all shards of a layout that the copy lacks, so its objects could go on claiming keys there.
func TestHazard360_LateShardsServeNobody(t *testing.T) {
	integration.Only(t)
	withSubscribers(t, 6, func(r *subscriberRun) {
		late := []*machine{r.subscribers[0], r.subscribers[2], r.subscribers[3]}
		for _, m := range late {
			m.fixedLabels["set"] = "late"
		}
		onLate := map[string]string{"set": "late"}
		r.deployIndex()
		var shards []string
		r.loseCatalogBehind(func() {
			r.mustOn(r.operator(), func(ctx context.Context, api *fleet.Node) error {
				return errors.Join(api.RebuildIndex(ctx, "user", "email", 1), api.AwaitIndex(ctx, "user", "email"))
			})
			r.Wait(noticeTime)
			for _, g := range r.catalog.machine.Groups("", 0) {
				shards = append(shards, g.Name)
				r.place(g.Name, onLate)
			}
			r.addUser("ann", 3, onLate)
			r.Wait(2 * noticeTime)
		}, late...)
		r.awaitEmails(fleetview.IndexReady, "")
		r.addUser("eve", 1, onMachine(r.operator()))
		r.reboot(late...)
		r.awaitAdoption(late[0], shards[0])
		r.Wait(noticeTime)
		r.awaitEmails(fleetview.IndexReady, "")
		r.expectTaken("ann", "eve")
		r.expectTaken("eve", "ann")
		r.Wait(3 * time.Minute)
		r.await(func() string {
			if _, exists := r.catalog.machine.Group(shards[0]); exists {
				return "the adopted shard is not removed"
			}
			return ""
		})
		r.expectVerified()
	})
}

// Until the late node has reported, nothing may be concluded from the groups that the catalog has so far.
func TestHazard360_NothingIsConcludedWithoutAllGroups(t *testing.T) {
	integration.Only(t)
	withSubscribers(t, 4, func(r *subscriberRun) {
		late := r.subscribers[0]
		r.deployIndex()
		r.addUser("ann", 1, onMachine(late))
		r.addUser("eve", 1, onMachine(r.operator()))
		var backup bytes.Buffer
		r.mustOn(r.operator(), func(ctx context.Context, api *fleet.Node) error {
			_, err := api.Backup(ctx, &backup, fleetview.BackupOptions{})
			return err
		})
		r.awaitHolders()
		r.stop(late)
		r.recoverWithoutCopy()
		r.Wait(noticeTime)
		if err := r.write(r.operator(), "eve", "ann"); err == nil {
			r.t.Fatal("eve gets the key of ann")
		}
		for _, c := range []struct {
			name string
			do   func(context.Context, *fleet.Node) error
		}{
			{"a removal", func(ctx context.Context, api *fleet.Node) error { return api.RemoveConsensusGroup(ctx, "ann") }},
			{"a new placement", func(ctx context.Context, api *fleet.Node) error {
				return api.SetPlacement(ctx, "ann", group.Placement{})
			}},
			{"dropping an archive", func(ctx context.Context, api *fleet.Node) error { return api.DropArchive(ctx, "a") }},
			{"dropping history", func(ctx context.Context, _ *fleet.Node) error {
				_, err := r.operator().undoer.Drop(ctx, "ann")
				return err
			}},
			{"the dry run of a restore", func(ctx context.Context, api *fleet.Node) error {
				o := fleetview.RestoreOptions{Selection: fleetview.Selection{Names: []string{"ann"}}, DryRun: true}
				_, err := api.Restore(ctx, bytes.NewReader(backup.Bytes()), o)
				return err
			}},
		} {
			if err := r.on(r.operator(), c.do); !strings.Contains(fmt.Sprint(err), "which groups are on "+late.name) {
				r.t.Errorf("%s returns %v, want it to wait for %s", c.name, err, late.name)
			}
		}
		r.reboot(late)
		r.awaitEmails(fleetview.IndexReady, "")
		r.expectTaken("eve", "ann")
		r.expectVerified()
	})
}
