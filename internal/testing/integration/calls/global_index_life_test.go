package calls_test

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// These tests change rows in the ways that make no claims.

func withClubs(t *testing.T, nodes int, test func(lifeRig)) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		c := newClubs().Indexed()
		c.KeepHistory(time.Hour)
		test(startClubs(t, c, make([]fleet.Config, nodes)...))
	})
}

func TestARewindKeepsGlobalIndexes(t *testing.T) {
	withClubs(t, 3, func(r lifeRig) {
		r.Has("t/a", 1, "ann")
		r.Has("t/b", 2, "bob")
		r.Has("t/c", 3, "cy")
		r.IsNamed("t/c", "chess")
		tenant := view.RewindOptions{Prefix: "t/", To: r.Moment()}
		r.Loses("t/a", 1)
		r.Has("t/b", 2, "ann")
		r.Ends("t/c")
		r.Has("other/x", 4, "bob")
		r.CannotRewind(view.RewindOptions{Name: "t/a", To: tenant.To}, "ann")
		r.CannotRewind(tenant, "bob")
		r.Owns("ann", "t/b")
		r.Has("other/y", 5, "cy") // the refused rewind had reserved it
		r.Loses("other/x", 4)
		r.CannotRewind(tenant, "cy")
		r.IsNamed("other/y", "chess")
		r.Loses("other/y", 5)
		r.CannotRewind(tenant, "chess")
		r.IsNamed("other/y", "")

		r.Rewinds(tenant)
		for email, object := range map[string]string{"ann": "t/a", "bob": "t/b", "cy": "t/c"} {
			r.Owns(email, object)
			r.Joins("other/x", clubMember{ID: 1, Email: email, Age: 0}, group.ErrDuplicate)
		}
		r.SlugIsOf("chess", "t/c")
		r.CatchesUp("t/a1:1 t/b2:2 t/c3:3")
	})
}

func TestARewindBringsBackNoDuplicateFromBeforeTheIndex(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		old, next := newClubs(), newClubs().Indexed()
		old.KeepHistory(time.Hour)
		next.KeepHistory(time.Hour)
		r := startClubs(t, old, fleet.Config{})
		r.Has("one", 1, "ann")
		r.Has("one", 2, "ann")
		r.Has("t/a", 1, "bob")
		r.Has("t/b", 1, "bob")
		then, file := r.Moment(), r.BacksUp()
		r.Loses("one", 2)
		r.Loses("t/a", 1)
		r.Loses("t/b", 1)
		r.Fleet.Deploy(0, next)
		r.Clubs, r.Via, r.Node = next, r.Fleet.Node(0), r.Fleet.Node(0)
		r.Must(next.ByEmail.CatchUp(r.Ctx, r.Via))
		r.CannotRewind(view.RewindOptions{Name: "one", To: then}, "ann")
		r.CannotRewind(view.RewindOptions{Prefix: "t/", To: then}, "bob")

		r.Removes("one", "t/a", "t/b")
		r.CannotRestore(file, view.Selection{Names: []string{"one"}})
		r.CannotRestore(file, view.Selection{Prefix: "t/"})
	})
}

func TestAKeyGoesEitherToARewindOrToAWriter(t *testing.T) {
	withClubs(t, 3, func(r lifeRig) {
		for round := range 12 {
			email := fmt.Sprint("e", round)
			r.Has("a", 1, email)
			o := view.RewindOptions{Name: "a", To: r.Moment()}
			r.Loses("a", 1)
			var writer sync.WaitGroup
			var err error
			writer.Go(func() {
				time.Sleep(time.Duration(round*round) * 200 * time.Microsecond)
				_, err = r.Put.Call(r.Ctx, r.Via, "b", clubMember{ID: round, Email: email, Age: 0})
			})
			failure := rewind(r.T, r.Node, o).Failure
			writer.Wait()
			switch {
			case err == nil && failure != "":
				r.Owns(email, "b")
			case errors.Is(err, group.ErrDuplicate) && failure == "":
				r.Owns(email, "a")
			default:
				r.Fatalf("round %d: the writer gets %v, and the rewind %q", round, err, failure)
			}
		}
	})
}

func TestARestoreKeepsGlobalIndexes(t *testing.T) {
	withClubs(t, 3, func(r lifeRig) {
		r.Has("t/a", 1, "ann")
		r.Has("t/b", 2, "bob")
		r.IsNamed("t/b", "chess")
		file, made := backUp(r.T, r.Node, view.BackupOptions{})
		if made.Groups != 2 {
			r.Fatalf("the backup has shards: %+v", made)
		}
		tenant := view.Selection{Prefix: "t/"}
		r.Loses("t/a", 1)
		r.Loses("t/b", 2)
		r.Has("t/a", 3, "bob") // the entries of these two outlast their objects
		r.Has("t/b", 4, "ann")
		r.Removes("t/a", "t/b")
		r.IsNamed("other", "chess")
		r.CannotRestore(file, tenant)
		r.IsNamed("other", "")
		if done := restored(r.T, r.Node, view.RestoreOptions{Selection: tenant}, file); done.Groups != 2 {
			r.Fatalf("it has restored %+v", done)
		}
		if done := restored(r.T, r.Node, view.RestoreOptions{Selection: tenant}, file); done.Already != 2 {
			r.Fatalf("its repetition has restored %+v", done)
		}
		restored(r.T, r.Node, view.RestoreOptions{Selection: view.Selection{Names: []string{"t/b"}}, As: "copy"}, file)
		r.Has("copy", 5, "ann")
		r.Has("copy", 6, "cy")
		withCopy := r.BacksUp()

		empty := startClubs(r.T, r.Clubs, fleet.Config{})
		empty.Owns("ann", "") // so it has shards
		restored(r.T, empty.Node, view.RestoreOptions{}, withCopy)
		for _, r := range []lifeRig{empty, r} {
			r.Joins("other", clubMember{ID: 1, Email: "bob", Age: 0}, group.ErrDuplicate)
			r.Owns("ann", "t/a")
			r.Owns("cy", "")
			r.SlugIsOf("chess", "t/b")
			r.CatchesUp("t/a1:1 t/b2:2")
		}
	})
}

func TestAnArchiveAndAFirstStateKeepGlobalIndexes(t *testing.T) {
	withClubs(t, 3, func(r lifeRig) {
		r.Has("a", 1, "ann")
		r.Must(r.Node.RemoveConsensusGroup(r.Ctx, "a", fleet.Keep()))
		r.Has("other", 2, "ann")
		r.IsNamed("other", "chess")
		state, err := r.EncodeState(&club{Slug: "chess"})
		r.Must(err)
		r.IsNamed("b", "go")
		r.Ends("b") // it lingers
		add := func() (errs [2]error) {
			return [2]error{
				r.Node.AddConsensusGroup(r.Ctx, "a", 3, r.Clubs, fleet.Restore()),
				r.Node.AddConsensusGroup(r.Ctx, "b", 3, r.Clubs, fleet.WithInitialState(state)),
			}
		}
		for _, err := range add() {
			if !errors.Is(err, group.ErrDuplicate) || strings.Contains(err.Error(), `"other"`) {
				r.Fatalf("with a key that is taken: %v", err)
			}
		}
		r.IsNamed("b", "go") // the group that was not replaced cannot speak for the reservation
		r.IsNamed("other", "")
		r.IsNamed("third", "chess")
		r.IsNamed("third", "")
		r.Ends("b")
		r.Loses("other", 2)
		errs := add()
		r.Must(errors.Join(errs[:]...))
		r.SlugIsOf("chess", "b")
		r.Owns("ann", "a")
	})
}

func TestABackupHasNoKeyTwiceWhileKeysMove(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		c := newClubs().Indexed()
		files := group.Stream[[]byte](c.Definition, "files")
		upload := group.Command0WithMeta(c.Definition, "upload", func(meta group.Meta, _ *club) (group.None, error) {
			_, err := files.In(meta).Append(make([]byte, 200<<10))
			return group.None{}, err
		})
		r := startClubs(t, c, fleet.Config{Backups: fleet.Backups{Rate: 1 << 20}})
		r.Has("a", 1, "ann")
		for i := range 24 { // the backup needs several seconds for these
			_, err := upload.Call(r.Ctx, r.Via, fmt.Sprint("m", i))
			r.Must(err)
		}
		r.Has("z", 2, "bob")
		time.Sleep(time.Second) // a request that acknowledges its changes would make z save its state anyway
		var mover sync.WaitGroup
		mover.Go(func() {
			time.Sleep(time.Second)
			_, left := r.Leave.Call(r.Ctx, r.Via, "a", 1)
			if _, err := r.Put.Call(r.Ctx, r.Via, "z", clubMember{ID: 1, Email: "ann", Age: 1}); err != nil || left != nil {
				t.Error(left, err)
			}
		})
		file := r.BacksUp()
		r.Owns("ann", "z")
		mover.Wait()
		empty := startClubs(t, r.Clubs, fleet.Config{})
		empty.Owns("ann", "")
		restored(t, empty.Node, view.RestoreOptions{Selection: view.Selection{Names: []string{"a", "z"}}}, file)
		empty.Owns("ann", "a")
	})
}

func TestAnEraseReachesGlobalIndexes(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		c, dirs := newClubs().Indexed(), []string{t.TempDir(), t.TempDir(), t.TempDir()}
		group.GlobalIndex(c.Members, "domain", func(m clubMember) string { return m.Email })
		r := startClubs(t, c, fleet.Config{DataDir: dirs[0]}, fleet.Config{DataDir: dirs[1]}, fleet.Config{DataDir: dirs[2]})
		for _, label := range []string{"kept", "deleted", "overwritten", "ended", "removed"} {
			r.Has(label, 1, "MARK<"+label+">")
		}
		r.Joins("kept", clubMember{ID: 2, Email: "MARK<deleted>", Age: 0}, group.ErrDuplicate)
		time.Sleep(time.Second)
		r.Removes("removed")
		r.Ends("ended")
		r.Loses("deleted", 1)
		r.Has("overwritten", 1, "new")
		r.Must(r.Node.Erase(r.Ctx))
		(&erasing{T: t}).Expect(dirs, "kept")
	})
}

func TestAnEraseIsBlockedWhileAnIndexMayHaveDeletedKeys(t *testing.T) {
	integration.Only(t)
	withClubs(t, 3, func(r lifeRig) {
		r.Must(r.Node.AddConsensusGroup(r.Ctx, "alone", 1, r.Clubs))
		r.Has("alone", 1, "ann")
		host := r.Fleet.Leader("alone")
		r.Fleet.Stop(host)
		other := r.Fleet.Node((host + 1) % 3)
		if err := other.Erase(r.Ctx); !errors.Is(err, fleet.ErrEraseIncomplete) || !strings.Contains(err.Error(), "deleted keys may remain in global index") {
			r.Fatalf("while an object is unavailable: %v", err)
		}
		r.Fleet.Start(host)
		eventually(r.T, "another erase begins by itself, and is completed", func() bool {
			time.Sleep(time.Second)
			p, _ := other.EraseProgress(r.Ctx)
			return p.Completed == 2
		})
	})
}

func TestARecoveryBringsBackAKeyThatIsTaken(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		c, configs := newClubs().Indexed(), make([]fleet.Config, 6)
		pool := func(name string) map[string]string { return map[string]string{"pool": name} }
		c.OnDemand(group.OnDemand{Placement: group.Placement{Require: pool("0")}})
		for i := range configs {
			configs[i].Labels = pool(fmt.Sprint(i / 3))
		}
		r := startClubs(t, c, configs...)
		r.Must(r.Node.AddConsensusGroup(r.Ctx, "a", 3, c, fleet.WithPlacement(group.Placement{Require: pool("1")})))
		r.Has("a", 1, "ann")
		r.Has("a", 2, "bob")
		time.Sleep(time.Second)
		r.Fleet.Stop(5)
		r.Loses("a", 1)
		r.Loses("a", 2)
		r.Has("b", 3, "ann")
		time.Sleep(time.Second)
		r.Fleet.Stop(3, 4)
		r.Fleet.Start(5)
		eventually(t, "the object is recovered", func() bool { return r.Node.Recover(r.Ctx, "a", "a") == nil })
		r.Owns("bob", "a")
		if hit, _, err := c.ByEmail.Get(r.Ctx, r.Via, "ann"); !errors.Is(err, group.ErrIndexNotReady) || !strings.Contains(err.Error(), "several rows") {
			t.Fatalf("the lookup of a duplicate: %+v, %v", hit, err)
		}
		r.ListsAtOnce("a1:1 a2:2 b3:3")
		r.Loses("a", 1)
		r.Owns("ann", "b")
	})
}

func TestGlobalIndexesOutliveTheRecoveryOfEverything(t *testing.T) {
	withClubs(t, 3, func(r lifeRig) {
		r.Has("a", 1, "ann")
		r.Has("b", 2, "bob")
		shards := shardsOf(r.ClubRig, r.Node)
		time.Sleep(time.Second)
		r.Fleet.Stop(1, 2)
		eventually(r.T, "the catalog is recovered", func() bool { return r.Node.RecoverCatalog(r.Ctx, "catalog", false) == nil })
		for _, name := range []string{"a", shards[len(shards)/2], "b"} { // the other shards stay without a quorum
			eventually(r.T, name+" is recovered", func() bool {
				err := r.Node.Recover(r.Ctx, name, name)
				return err == nil || errors.Is(err, group.ErrNoGroup)
			})
		}
		eventually(r.T, "the indexes are built again", func() bool {
			return errors.Join(r.ByEmail.CatchUp(r.Ctx, r.Via), r.ByAge.CatchUp(r.Ctx, r.Via)) == nil
		})
		r.Owns("ann", "a")
		r.Joins("a", clubMember{ID: 3, Email: "bob", Age: 0}, group.ErrDuplicate)
		r.CatchesUp("a1:1 b2:2")
	})
}

func TestGlobalIndexesFollowMigrationsAndIdleObjects(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		old, next := newClubs().Indexed(), newClubs().Indexed()
		group.MigrateRows(next.Members, 1, func(m clubMember) (clubMember, error) {
			return clubMember{ID: m.ID, Email: strings.ToLower(m.Email), Age: m.Age + 1}, nil
		})
		next.OnDemand(group.OnDemand{RemoveAfter: time.Hour})
		r := startClubs(t, old, fleet.Config{})
		r.Has("a", 1, "Ann")
		r.Fleet.Deploy(0, next)
		r.Clubs, r.Via, r.Node = next, r.Fleet.Node(0), r.Fleet.Node(0)
		r.CatchesUp("a1:2")
		r.Must(next.ByEmail.CatchUp(r.Ctx, r.Via))
		r.Owns("ann", "a")
		r.Owns("Ann", "")
		r.Has("b", 2, "bob")
		time.Sleep(time.Second) // until it has sent its changes
		r.Fleet.Advance(2 * time.Hour)
		eventually(t, "the idle object is removed", func() bool {
			names, err := r.Node.GroupNames(r.Ctx, "club", group.Filter{Prefix: "b"}, 1)
			return len(names) == 0 && err == nil
		})
		r.Owns("bob", "")
		r.Has("c", 3, "bob")
	})
}

// The fleet's own questions must not keep an object alive, but a caller that reads its rows does.
func TestOnlyReadsOfRowsAreAUseOfAnIndexedObject(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		c := newClubs().Indexed()
		c.OnDemand(group.OnDemand{RemoveAfter: 20 * time.Second})
		r := startClubs(t, c, make([]fleet.Config, 3)...)
		r.Has("idle", 1, "ann")
		r.Has("read", 2, "bob")
		for range 10 {
			time.Sleep(3 * time.Second)
			r.Must(c.ByAge.CatchUp(r.Ctx, r.Via))
			_, err := r.Node.VerifyIndex(r.Ctx, "club", "email")
			r.Must(err)
			r.Owns("bob", "read")
		}
		r.Owns("ann", "")
	})
}

// A leader whose build lacks a lagging index cannot queue its keys, so the object must send all its rows later.
func TestALaggingIndexGetsTheRowsThatACanaryHasWritten(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		full, lacking := newClubs(), newClubs()
		full.ByAge = group.GlobalIndex(full.Members, "age", func(m clubMember) int { return m.Age })
		r := startClubs(t, full, make([]fleet.Config, 3)...)
		r.Must(r.Node.AddConsensusGroup(r.Ctx, "a", 1, full))
		r.Has("a", 1, "ann")
		r.CatchesUp("a1:1")
		canary := r.Fleet.Leader("a")
		r.Via = r.Fleet.Node((canary + 1) % 3)
		r.Fleet.Deploy(canary, lacking)
		r.Has("a", 2, "bob")
		r.Fleet.Deploy(canary, full)
		r.CatchesUp("a1:1 a2:2")
	})
}
