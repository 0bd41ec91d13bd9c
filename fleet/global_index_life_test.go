package fleet_test

import (
	"bytes"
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

// A lifeRig has a fleet of clubs that keep their history.
type lifeRig struct {
	clubRig
	fleet *fleettest.Fleet
	node  *fleet.Node
}

func startClubs(t *testing.T, c *clubs, configs ...fleet.Config) lifeRig {
	for i := range configs {
		configs[i].Types = []group.Type{c}
	}
	f := fleettest.StartWith(t, configs...)
	return lifeRig{clubRig{t, c, t.Context(), f.Node(0)}, f, f.Node(0)}
}

func withClubs(t *testing.T, nodes int, test func(lifeRig)) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		c := newClubs().indexed()
		c.KeepHistory(time.Hour)
		test(startClubs(t, c, make([]fleet.Config, nodes)...))
	})
}

func (r lifeRig) has(object string, id int, email string) {
	r.Helper()
	r.joins(object, clubMember{id, email, id}, nil)
}

func (r lifeRig) loses(object string, id int) {
	r.Helper()
	_, err := r.leave.Call(r.ctx, r.via, object, id)
	r.must(err)
}

func (r lifeRig) ends(object string) {
	r.Helper()
	_, err := r.end.Call(r.ctx, r.via, object)
	r.must(err)
}

func (r lifeRig) isNamed(object, slug string) {
	r.Helper()
	_, err := r.rename.Call(r.ctx, r.via, object, slug)
	r.must(err)
}

func (r lifeRig) slugIsOf(slug, want string) {
	r.Helper()
	if hit, _, err := r.bySlug.Get(r.ctx, r.via, slug); hit.Object != want || err != nil {
		r.Fatalf("the slug %s: %+v, %v; want it in %q", slug, hit, err, want)
	}
}

func (r lifeRig) catchesUp(want string) {
	r.Helper()
	r.must(r.byAge.CatchUp(r.ctx, r.via))
	r.lists(r.byAge.GlobalRange, want)
}

func (r lifeRig) moment() time.Time {
	time.Sleep(10 * time.Millisecond)
	defer time.Sleep(10 * time.Millisecond)
	return r.fleet.Now()
}

// cannotRewind expects the dry run and the rewind to fail for a key, without naming the outside objects, which begin with "other".
func (r lifeRig) cannotRewind(o view.RewindOptions, key string) {
	r.Helper()
	plan, err := r.node.Undoer().Plan(r.ctx, o)
	r.must(err)
	for _, text := range []string{strings.Join(plan.Problems, "\n"), rewind(r.T, r.node, o).Failure} {
		if !strings.Contains(text, fmt.Sprintf("the key %q", key)) || strings.Contains(text, "other/") {
			r.Fatalf("the problem is %q, want a duplicate of %s", text, key)
		}
	}
}

func (r lifeRig) rewinds(o view.RewindOptions) {
	r.Helper()
	if done := rewind(r.T, r.node, o); done.Failure != "" {
		r.Fatal(done.Failure)
	}
}

func TestARewindKeepsGlobalIndexes(t *testing.T) {
	withClubs(t, 3, func(r lifeRig) {
		r.has("t/a", 1, "ann")
		r.has("t/b", 2, "bob")
		r.has("t/c", 3, "cy")
		r.isNamed("t/c", "chess")
		tenant := view.RewindOptions{Prefix: "t/", To: r.moment()}
		r.loses("t/a", 1)
		r.has("t/b", 2, "ann")
		r.ends("t/c")
		r.has("other/x", 4, "bob")
		r.cannotRewind(view.RewindOptions{Name: "t/a", To: tenant.To}, "ann")
		r.cannotRewind(tenant, "bob")
		r.owns("ann", "t/b")
		r.has("other/y", 5, "cy") // the refused rewind had reserved it
		r.loses("other/x", 4)
		r.cannotRewind(tenant, "cy")
		r.isNamed("other/y", "chess")
		r.loses("other/y", 5)
		r.cannotRewind(tenant, "chess")
		r.isNamed("other/y", "")

		r.rewinds(tenant)
		for email, object := range map[string]string{"ann": "t/a", "bob": "t/b", "cy": "t/c"} {
			r.owns(email, object)
			r.joins("other/x", clubMember{1, email, 0}, group.ErrDuplicate)
		}
		r.slugIsOf("chess", "t/c")
		r.catchesUp("t/a1:1 t/b2:2 t/c3:3")
	})
}

func TestARewindBringsBackNoDuplicateFromBeforeTheIndex(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		old, next := newClubs(), newClubs().indexed()
		old.KeepHistory(time.Hour)
		next.KeepHistory(time.Hour)
		r := startClubs(t, old, fleet.Config{})
		r.has("one", 1, "ann")
		r.has("one", 2, "ann")
		r.has("t/a", 1, "bob")
		r.has("t/b", 1, "bob")
		then, file := r.moment(), r.backsUp()
		r.loses("one", 2)
		r.loses("t/a", 1)
		r.loses("t/b", 1)
		r.fleet.Deploy(0, next)
		r.clubs, r.via, r.node = next, r.fleet.Node(0), r.fleet.Node(0)
		r.must(next.byEmail.CatchUp(r.ctx, r.via))
		r.cannotRewind(view.RewindOptions{Name: "one", To: then}, "ann")
		r.cannotRewind(view.RewindOptions{Prefix: "t/", To: then}, "bob")

		r.removes("one", "t/a", "t/b")
		r.cannotRestore(file, view.Selection{Names: []string{"one"}})
		r.cannotRestore(file, view.Selection{Prefix: "t/"})
	})
}

func TestAKeyGoesEitherToARewindOrToAWriter(t *testing.T) {
	withClubs(t, 3, func(r lifeRig) {
		for round := range 12 {
			email := fmt.Sprint("e", round)
			r.has("a", 1, email)
			o := view.RewindOptions{Name: "a", To: r.moment()}
			r.loses("a", 1)
			var writer sync.WaitGroup
			var err error
			writer.Go(func() {
				time.Sleep(time.Duration(round*round) * 200 * time.Microsecond)
				_, err = r.put.Call(r.ctx, r.via, "b", clubMember{round, email, 0})
			})
			failure := rewind(r.T, r.node, o).Failure
			writer.Wait()
			switch {
			case err == nil && failure != "":
				r.owns(email, "b")
			case errors.Is(err, group.ErrDuplicate) && failure == "":
				r.owns(email, "a")
			default:
				r.Fatalf("round %d: the writer gets %v, and the rewind %q", round, err, failure)
			}
		}
	})
}

func (r lifeRig) backsUp() []byte {
	r.Helper()
	file, _ := backUp(r.T, r.node, view.BackupOptions{})
	return file
}

func (r lifeRig) removes(objects ...string) {
	r.Helper()
	for _, name := range objects {
		r.must(r.node.RemoveConsensusGroup(r.ctx, name))
	}
}

func (r lifeRig) cannotRestore(file []byte, s view.Selection) {
	r.Helper()
	before, err := r.node.GroupNames(r.ctx, "club", group.Filter{}, 100)
	r.must(err)
	if _, err := r.node.Restore(r.ctx, bytes.NewReader(file), view.RestoreOptions{Selection: s}); !errors.Is(err, group.ErrDuplicate) {
		r.Fatalf("the restore of %+v: %v", s, err)
	}
	if after, err := r.node.GroupNames(r.ctx, "club", group.Filter{}, 100); len(after) != len(before) || err != nil {
		r.Fatalf("after the refusal the fleet has %v, %v; want %v", after, err, before)
	}
}

func TestARestoreKeepsGlobalIndexes(t *testing.T) {
	withClubs(t, 3, func(r lifeRig) {
		r.has("t/a", 1, "ann")
		r.has("t/b", 2, "bob")
		r.isNamed("t/b", "chess")
		file, made := backUp(r.T, r.node, view.BackupOptions{})
		if made.Groups != 2 {
			r.Fatalf("the backup has shards: %+v", made)
		}
		tenant := view.Selection{Prefix: "t/"}
		r.loses("t/a", 1)
		r.loses("t/b", 2)
		r.has("t/a", 3, "bob") // the entries of these two outlast their objects
		r.has("t/b", 4, "ann")
		r.removes("t/a", "t/b")
		r.isNamed("other", "chess")
		r.cannotRestore(file, tenant)
		r.isNamed("other", "")
		if done := restored(r.T, r.node, view.RestoreOptions{Selection: tenant}, file); done.Groups != 2 {
			r.Fatalf("it has restored %+v", done)
		}
		if done := restored(r.T, r.node, view.RestoreOptions{Selection: tenant}, file); done.Already != 2 {
			r.Fatalf("its repetition has restored %+v", done)
		}
		restored(r.T, r.node, view.RestoreOptions{Selection: view.Selection{Names: []string{"t/b"}}, As: "copy"}, file)
		r.has("copy", 5, "ann")
		r.has("copy", 6, "cy")
		withCopy := r.backsUp()

		empty := startClubs(r.T, r.clubs, fleet.Config{})
		empty.owns("ann", "") // so it has shards
		restored(r.T, empty.node, view.RestoreOptions{}, withCopy)
		for _, r := range []lifeRig{empty, r} {
			r.joins("other", clubMember{1, "bob", 0}, group.ErrDuplicate)
			r.owns("ann", "t/a")
			r.owns("cy", "")
			r.slugIsOf("chess", "t/b")
			r.catchesUp("t/a1:1 t/b2:2")
		}
	})
}

func TestAnArchiveAndAFirstStateKeepGlobalIndexes(t *testing.T) {
	withClubs(t, 3, func(r lifeRig) {
		r.has("a", 1, "ann")
		r.must(r.node.RemoveConsensusGroup(r.ctx, "a", fleet.Keep()))
		r.has("other", 2, "ann")
		r.isNamed("other", "chess")
		state, err := r.EncodeState(&club{"chess"})
		r.must(err)
		r.isNamed("b", "go")
		r.ends("b") // it lingers
		add := func() (errs [2]error) {
			return [2]error{
				r.node.AddConsensusGroup(r.ctx, "a", 3, r.clubs, fleet.Restore()),
				r.node.AddConsensusGroup(r.ctx, "b", 3, r.clubs, fleet.WithInitialState(state)),
			}
		}
		for _, err := range add() {
			if !errors.Is(err, group.ErrDuplicate) || strings.Contains(err.Error(), `"other"`) {
				r.Fatalf("with a key that is taken: %v", err)
			}
		}
		r.isNamed("b", "go") // the group that was not replaced cannot speak for the reservation
		r.isNamed("other", "")
		r.isNamed("third", "chess")
		r.isNamed("third", "")
		r.ends("b")
		r.loses("other", 2)
		errs := add()
		r.must(errors.Join(errs[:]...))
		r.slugIsOf("chess", "b")
		r.owns("ann", "a")
	})
}

func TestABackupHasNoKeyTwiceWhileKeysMove(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		c := newClubs().indexed()
		files := group.Stream[[]byte](c.Definition, "files")
		upload := group.Command0WithMeta(c.Definition, "upload", func(meta group.Meta, _ *club) (group.None, error) {
			_, err := files.In(meta).Append(make([]byte, 200<<10))
			return group.None{}, err
		})
		r := startClubs(t, c, fleet.Config{Backups: fleet.Backups{Rate: 1 << 20}})
		r.has("a", 1, "ann")
		for i := range 24 { // the backup needs several seconds for these
			_, err := upload.Call(r.ctx, r.via, fmt.Sprint("m", i))
			r.must(err)
		}
		r.has("z", 2, "bob")
		time.Sleep(time.Second) // a request that acknowledges its changes would make z save its state anyway
		var mover sync.WaitGroup
		mover.Go(func() {
			time.Sleep(time.Second)
			_, left := r.leave.Call(r.ctx, r.via, "a", 1)
			if _, err := r.put.Call(r.ctx, r.via, "z", clubMember{1, "ann", 1}); err != nil || left != nil {
				t.Error(left, err)
			}
		})
		file := r.backsUp()
		r.owns("ann", "z")
		mover.Wait()
		empty := startClubs(t, r.clubs, fleet.Config{})
		empty.owns("ann", "")
		restored(t, empty.node, view.RestoreOptions{Selection: view.Selection{Names: []string{"a", "z"}}}, file)
		empty.owns("ann", "a")
	})
}

func TestAnEraseReachesGlobalIndexes(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		c, dirs := newClubs().indexed(), []string{t.TempDir(), t.TempDir(), t.TempDir()}
		group.GlobalIndex(c.members, "domain", func(m clubMember) string { return m.Email })
		r := startClubs(t, c, fleet.Config{DataDir: dirs[0]}, fleet.Config{DataDir: dirs[1]}, fleet.Config{DataDir: dirs[2]})
		for _, label := range []string{"kept", "deleted", "overwritten", "ended", "removed"} {
			r.has(label, 1, "MARK<"+label+">")
		}
		r.joins("kept", clubMember{2, "MARK<deleted>", 0}, group.ErrDuplicate)
		time.Sleep(time.Second)
		r.removes("removed")
		r.ends("ended")
		r.loses("deleted", 1)
		r.has("overwritten", 1, "new")
		r.must(r.node.Erase(r.ctx))
		(&erasing{t: t}).expect(dirs, "kept")
	})
}

func TestAnEraseIsBlockedWhileAnIndexMayHaveDeletedKeys(t *testing.T) {
	integration.Only(t)
	withClubs(t, 3, func(r lifeRig) {
		r.must(r.node.AddConsensusGroup(r.ctx, "alone", 1, r.clubs))
		r.has("alone", 1, "ann")
		host := r.fleet.Leader("alone")
		r.fleet.Stop(host)
		other := r.fleet.Node((host + 1) % 3)
		if err := other.Erase(r.ctx); !errors.Is(err, fleet.ErrEraseIncomplete) || !strings.Contains(err.Error(), "deleted keys may remain in global index") {
			r.Fatalf("while an object is unavailable: %v", err)
		}
		r.fleet.Start(host)
		r.eventually("another erase begins by itself, and is completed", func() bool {
			time.Sleep(time.Second)
			p, _ := other.EraseProgress(r.ctx)
			return p.Completed == 2
		})
	})
}

func TestARecoveryBringsBackAKeyThatIsTaken(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		c, configs := newClubs().indexed(), make([]fleet.Config, 6)
		pool := func(name string) map[string]string { return map[string]string{"pool": name} }
		c.OnDemand(group.OnDemand{Placement: group.Placement{Require: pool("0")}})
		for i := range configs {
			configs[i].Labels = pool(fmt.Sprint(i / 3))
		}
		r := startClubs(t, c, configs...)
		r.must(r.node.AddConsensusGroup(r.ctx, "a", 3, c, fleet.WithPlacement(group.Placement{Require: pool("1")})))
		r.has("a", 1, "ann")
		r.has("a", 2, "bob")
		time.Sleep(time.Second)
		r.fleet.Stop(5)
		r.loses("a", 1)
		r.loses("a", 2)
		r.has("b", 3, "ann")
		time.Sleep(time.Second)
		r.fleet.Stop(3, 4)
		r.fleet.Start(5)
		eventually(t, "the object is recovered", func() bool { return r.node.Recover(r.ctx, "a", "a") == nil })
		r.owns("bob", "a")
		if hit, _, err := c.byEmail.Get(r.ctx, r.via, "ann"); !errors.Is(err, group.ErrIndexNotReady) || !strings.Contains(err.Error(), "several rows") {
			t.Fatalf("the lookup of a duplicate: %+v, %v", hit, err)
		}
		r.listsAtOnce("a1:1 a2:2 b3:3")
		r.loses("a", 1)
		r.owns("ann", "b")
	})
}

func TestGlobalIndexesOutliveTheRecoveryOfEverything(t *testing.T) {
	withClubs(t, 3, func(r lifeRig) {
		r.has("a", 1, "ann")
		r.has("b", 2, "bob")
		shards := shardsOf(r.clubRig, r.node)
		time.Sleep(time.Second)
		r.fleet.Stop(1, 2)
		eventually(r.T, "the catalog is recovered", func() bool { return r.node.RecoverCatalog(r.ctx, "catalog", false) == nil })
		for _, name := range []string{"a", shards[len(shards)/2], "b"} { // the other shards stay without a quorum
			eventually(r.T, name+" is recovered", func() bool {
				err := r.node.Recover(r.ctx, name, name)
				return err == nil || errors.Is(err, group.ErrNoGroup)
			})
		}
		eventually(r.T, "the indexes are built again", func() bool {
			return errors.Join(r.byEmail.CatchUp(r.ctx, r.via), r.byAge.CatchUp(r.ctx, r.via)) == nil
		})
		r.owns("ann", "a")
		r.joins("a", clubMember{3, "bob", 0}, group.ErrDuplicate)
		r.catchesUp("a1:1 b2:2")
	})
}

func TestGlobalIndexesFollowMigrationsAndIdleObjects(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		old, next := newClubs().indexed(), newClubs().indexed()
		group.MigrateRows(next.members, 1, func(m clubMember) (clubMember, error) {
			return clubMember{m.ID, strings.ToLower(m.Email), m.Age + 1}, nil
		})
		next.OnDemand(group.OnDemand{RemoveAfter: time.Hour})
		r := startClubs(t, old, fleet.Config{})
		r.has("a", 1, "Ann")
		r.fleet.Deploy(0, next)
		r.clubs, r.via, r.node = next, r.fleet.Node(0), r.fleet.Node(0)
		r.catchesUp("a1:2")
		r.must(next.byEmail.CatchUp(r.ctx, r.via))
		r.owns("ann", "a")
		r.owns("Ann", "")
		r.has("b", 2, "bob")
		time.Sleep(time.Second) // until it has sent its changes
		r.fleet.Advance(2 * time.Hour)
		eventually(t, "the idle object is removed", func() bool {
			names, err := r.node.GroupNames(r.ctx, "club", group.Filter{Prefix: "b"}, 1)
			return len(names) == 0 && err == nil
		})
		r.owns("bob", "")
		r.has("c", 3, "bob")
	})
}

// The fleet's own questions must not keep an object alive, but a caller that reads its rows does.
func TestOnlyReadsOfRowsAreAUseOfAnIndexedObject(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		c := newClubs().indexed()
		c.OnDemand(group.OnDemand{RemoveAfter: 20 * time.Second})
		r := startClubs(t, c, make([]fleet.Config, 3)...)
		r.has("idle", 1, "ann")
		r.has("read", 2, "bob")
		for range 10 {
			time.Sleep(3 * time.Second)
			r.must(c.byAge.CatchUp(r.ctx, r.via))
			_, err := r.node.VerifyIndex(r.ctx, "club", "email")
			r.must(err)
			r.owns("bob", "read")
		}
		r.owns("ann", "")
	})
}

// A leader whose build lacks a lagging index cannot queue its keys, so the object must send all its rows later.
func TestALaggingIndexGetsTheRowsThatACanaryHasWritten(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		full, lacking := newClubs(), newClubs()
		full.byAge = group.GlobalIndex(full.members, "age", func(m clubMember) int { return m.Age })
		r := startClubs(t, full, make([]fleet.Config, 3)...)
		r.must(r.node.AddConsensusGroup(r.ctx, "a", 1, full))
		r.has("a", 1, "ann")
		r.catchesUp("a1:1")
		canary := r.fleet.Leader("a")
		r.via = r.fleet.Node((canary + 1) % 3)
		r.fleet.Deploy(canary, lacking)
		r.has("a", 2, "bob")
		r.fleet.Deploy(canary, full)
		r.catchesUp("a1:1 a2:2")
	})
}
