package fleet_test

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

// listsAtOnce does not wait for the lagging index.
func (r lifeRig) listsAtOnce(want string) {
	r.Helper()
	r.lists(r.byAge.GlobalRange, want)
}

func TestARestoreJustAfterTheFirstStartKeepsGlobalIndexes(t *testing.T) {
	withClubs(t, 1, func(r lifeRig) {
		r.has("t/a", 1, "ann")
		r.has("t/b", 2, "bob")
		file := r.backsUp()
		for _, s := range []view.Selection{{}, {Prefix: "t/"}} {
			fresh := startClubs(r.T, r.clubs, fleet.Config{})
			if done := restored(r.T, fresh.node, view.RestoreOptions{Selection: s}, file); done.Unindexed != "" {
				r.Fatal(done.Unindexed)
			}
			if x := operateClubs(r.T, r.clubs, fresh.node).listed("email"); x.State != view.IndexReady || x.Entries != 2 {
				r.Fatalf("just after the restore: %+v", x)
			}
			fresh.joins("other", clubMember{1, "bob", 0}, group.ErrDuplicate)
			fresh.listsAtOnce("t/a1:1 t/b2:2")
		}
	})
}

func TestFirstStatesJustAfterTheFirstStartCannotShareAKey(t *testing.T) {
	withClubs(t, 1, func(r lifeRig) {
		state, err := r.EncodeState(&club{"chess"})
		r.must(err)
		r.must(r.node.AddConsensusGroup(r.ctx, "a", 1, r.clubs, fleet.WithInitialState(state)))
		if err := r.node.AddConsensusGroup(r.ctx, "b", 1, r.clubs, fleet.WithInitialState(state)); !errors.Is(err,
			group.ErrDuplicate) {
			r.Fatalf("the second object with the slug: %v", err)
		}
	})
}

func TestNoIndexServesDuringAFullRestore(t *testing.T) {
	withClubs(t, 1, func(r lifeRig) {
		r.has("a", 1, "ann")
		file := r.backsUp()
		r = startClubs(r.T, r.clubs, fleet.Config{})
		if _, err := r.node.Restore(r.ctx, bytes.NewReader(file[:len(file)-20]), view.RestoreOptions{}); err == nil {
			r.Fatal("a truncated backup is restored")
		}
		_, page := r.byAge.Page(r.ctx, r.via, "", 10)
		_, _, lookup := r.byEmail.Get(r.ctx, r.via, "bob")
		if !errors.Is(page, group.ErrIndexNotReady) || !errors.Is(lookup, group.ErrIndexNotReady) {
			r.Fatalf("a page returns %v, and a lookup %v", page, lookup)
		}
		for _, index := range []string{"age", "email"} {
			if x := operateClubs(r.T, r.clubs, r.node).listed(index); x.State != view.IndexBuilding {
				r.Fatalf("%+v", x)
			}
		}
		r.must(r.node.AcceptRestore(r.ctx))
		r.listsAtOnce("a1:1")
		r.owns("ann", "a")
	})
}

func TestDuplicatesFromBeforeTheIndexCanBeRestored(t *testing.T) {
	t.Parallel()
	fleettest.Synctest(t, func(t *testing.T) {
		r, next := startClubs(t, newClubs(), fleet.Config{}), newClubs().indexed()
		r.has("t/a", 1, "ann")
		r.has("t/a", 2, "ann")
		r.has("t/b", 3, "bob")
		r.has("t/b", 4, "cy")
		r.has("kept", 5, "dee")
		r.has("kept", 6, "dee")
		r.must(r.node.RemoveConsensusGroup(r.ctx, "kept", fleet.Keep()))
		file := r.backsUp()
		r.loses("t/a", 2)
		r.removes("t/b")
		r.has("other", 7, "bob")
		r.has("t/new", 8, "cy")
		r.fleet.Deploy(0, next)
		r.clubs, r.via, r.node = next, r.fleet.Node(0), r.fleet.Node(0)
		operator := operateClubs(t, next, r.node)
		operator.awaits("email", "age")

		restores := func(o view.RestoreOptions, wantErr error, want string) {
			t.Helper()
			o.Prefix = "t/"
			done, err := r.node.Restore(r.ctx, bytes.NewReader(file), o)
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
		r.removes("t/a", "t/new")
		restores(view.RestoreOptions{}, group.ErrDuplicate, "0 [] ["+ann+" "+bob+"]")
		restores(view.RestoreOptions{AllowDuplicates: true}, nil, "2 [] ["+ann+" "+bob+"]")
		r.listsAtOnce("t/a1:1 t/a2:2 t/b3:3 t/b4:4 other7:7")

		err := r.node.AddConsensusGroup(r.ctx, "kept", 1, next, fleet.Restore())
		if !errors.Is(err, group.ErrDuplicate) || strings.Contains(err.Error(), "the other row") {
			t.Fatalf("an archive with a duplicate of its own: %v", err)
		}
		r.must(r.node.AddConsensusGroup(r.ctx, "kept", 1, next, fleet.Restore(), fleet.AllowDuplicates()))
		r.listsAtOnce("t/a1:1 t/a2:2 t/b3:3 t/b4:4 kept5:5 kept6:6 other7:7")

		r.owns("cy", "t/b")
		for _, email := range []string{"ann", "bob", "dee"} {
			r.joins("third", clubMember{1, email, 0}, group.ErrDuplicate)
			if _, _, err := r.byEmail.Get(r.ctx, r.via, email); !errors.Is(err, group.ErrIndexNotReady) {
				t.Fatalf("the lookup of %s: %v", email, err)
			}
		}
		time.Sleep(11 * time.Second)
		if x := operator.listed("email"); x.State != view.IndexDuplicates || x.Duplicates != 3 {
			t.Fatalf("%+v", x)
		}
		r.loses("t/a", 2)
		r.loses("other", 7)
		r.has("kept", 6, "eve")
		operator.awaits("email")
		operator.verifies("email", "")
		r.owns("bob", "t/b")
	})
}
