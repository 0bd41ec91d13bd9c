package calls_test

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
)

func TestARestoreJustAfterTheFirstStartKeepsGlobalIndexes(t *testing.T) {
	withClubs(t, 1, func(r lifeRig) {
		r.Has("t/a", 1, "ann")
		r.Has("t/b", 2, "bob")
		file := r.BacksUp()
		for _, s := range []view.Selection{{}, {Prefix: "t/"}} {
			fresh := startClubs(r.T, r.Clubs, fleet.Config{})
			if done := restored(r.T, fresh.Node, view.RestoreOptions{Selection: s}, file); done.Unindexed != "" {
				r.Fatal(done.Unindexed)
			}
			if x := operateClubs(r.T, r.Clubs, fresh.Node).listed("email"); x.State != view.IndexReady || x.Entries != 2 {
				r.Fatalf("just after the restore: %+v", x)
			}
			fresh.Joins("other", clubMember{ID: 1, Email: "bob", Age: 0}, group.ErrDuplicate)
			fresh.ListsAtOnce("t/a1:1 t/b2:2")
		}
	})
}

func TestFirstStatesJustAfterTheFirstStartCannotShareAKey(t *testing.T) {
	withClubs(t, 1, func(r lifeRig) {
		state, err := r.EncodeState(&club{Slug: "chess"})
		r.Must(err)
		r.Must(r.Node.AddConsensusGroup(r.Ctx, "a", 1, r.Clubs, fleet.WithInitialState(state)))
		if err := r.Node.AddConsensusGroup(r.Ctx, "b", 1, r.Clubs, fleet.WithInitialState(state)); !errors.Is(err,
			group.ErrDuplicate) {
			r.Fatalf("the second object with the slug: %v", err)
		}
	})
}

func TestNoIndexServesDuringAFullRestore(t *testing.T) {
	withClubs(t, 1, func(r lifeRig) {
		r.Has("a", 1, "ann")
		file := r.BacksUp()
		r = startClubs(r.T, r.Clubs, fleet.Config{})
		if _, err := r.Node.Restore(r.Ctx, bytes.NewReader(file[:len(file)-20]), view.RestoreOptions{}); err == nil {
			r.Fatal("a truncated backup is restored")
		}
		_, page := r.ByAge.Page(r.Ctx, r.Via, "", 10)
		_, _, lookup := r.ByEmail.Get(r.Ctx, r.Via, "bob")
		if !errors.Is(page, group.ErrIndexNotReady) || !errors.Is(lookup, group.ErrIndexNotReady) {
			r.Fatalf("a page returns %v, and a lookup %v", page, lookup)
		}
		for _, index := range []string{"age", "email"} {
			if x := operateClubs(r.T, r.Clubs, r.Node).listed(index); x.State != view.IndexBuilding {
				r.Fatalf("%+v", x)
			}
		}
		r.Must(r.Node.AcceptRestore(r.Ctx))
		r.ListsAtOnce("a1:1")
		r.Owns("ann", "a")
	})
}

func TestDuplicatesFromBeforeTheIndexCanBeRestored(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		r, next := startClubs(t, newClubs(), fleet.Config{}), newClubs().Indexed()
		r.Has("t/a", 1, "ann")
		r.Has("t/a", 2, "ann")
		r.Has("t/b", 3, "bob")
		r.Has("t/b", 4, "cy")
		r.Has("kept", 5, "dee")
		r.Has("kept", 6, "dee")
		r.Must(r.Node.RemoveConsensusGroup(r.Ctx, "kept", fleet.Keep()))
		file := r.BacksUp()
		r.Loses("t/a", 2)
		r.Removes("t/b")
		r.Has("other", 7, "bob")
		r.Has("t/new", 8, "cy")
		r.Fleet.Deploy(0, next)
		r.Clubs, r.Via, r.Node = next, r.Fleet.Node(0), r.Fleet.Node(0)
		operator := operateClubs(t, next, r.Node)
		operator.awaits("email", "age")

		restores := func(o view.RestoreOptions, wantErr error, want string) {
			t.Helper()
			o.Prefix = "t/"
			done, err := r.Node.Restore(r.Ctx, bytes.NewReader(file), o)
			if got := fmt.Sprint(done.Groups, done.Existing, done.Duplicates); got != want || !errors.Is(err, wantErr) {
				t.Fatalf("%+v: %s, %v; want %s", o, got, err, want)
			}
		}
		const ann, bob, cy = `{club email "ann" [t/a t/a] []}`, `{club email "bob" [t/b] [other]}`,
			`{club email "cy" [t/b] [t/new]}`
		restores(view.RestoreOptions{DryRun: true}, group.ErrDuplicate, "2 [t/a t/new] ["+ann+" "+bob+"]")
		restores(view.RestoreOptions{DryRun: true, KeepExisting: true, AllowDuplicates: true}, nil,
			"1 [t/a] ["+bob+" "+cy+"]")
		restores(view.RestoreOptions{DryRun: true, Selection: view.Selection{Names: []string{"t/a"}}, As: "copy"},
			nil, "1 [] []")
		r.Removes("t/a", "t/new")
		restores(view.RestoreOptions{}, group.ErrDuplicate, "0 [] ["+ann+" "+bob+"]")
		restores(view.RestoreOptions{AllowDuplicates: true}, nil, "2 [] ["+ann+" "+bob+"]")
		r.ListsAtOnce("t/a1:1 t/a2:2 t/b3:3 t/b4:4 other7:7")

		err := r.Node.AddConsensusGroup(r.Ctx, "kept", 1, next, fleet.Restore())
		if !errors.Is(err, group.ErrDuplicate) || strings.Contains(err.Error(), "the other row") {
			t.Fatalf("an archive with a duplicate of its own: %v", err)
		}
		r.Must(r.Node.AddConsensusGroup(r.Ctx, "kept", 1, next, fleet.Restore(), fleet.AllowDuplicates()))
		r.ListsAtOnce("t/a1:1 t/a2:2 t/b3:3 t/b4:4 kept5:5 kept6:6 other7:7")

		r.Owns("cy", "t/b")
		for _, email := range []string{"ann", "bob", "dee"} {
			r.Joins("third", clubMember{ID: 1, Email: email, Age: 0}, group.ErrDuplicate)
			if _, _, err := r.ByEmail.Get(r.Ctx, r.Via, email); !errors.Is(err, group.ErrIndexNotReady) {
				t.Fatalf("the lookup of %s: %v", email, err)
			}
		}
		time.Sleep(11 * time.Second)
		if x := operator.listed("email"); x.State != view.IndexDuplicates || x.Duplicates != 3 {
			t.Fatalf("%+v", x)
		}
		r.Loses("t/a", 2)
		r.Loses("other", 7)
		r.Has("kept", 6, "eve")
		operator.awaits("email")
		operator.verifies("email", "")
		r.Owns("bob", "t/b")
	})
}
