package storage_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/client"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
)

func TestReadsOfAnArchivedNameFailLikeCommands(t *testing.T) {
	t.Parallel()
	j, ctx := newJars(group.DefineObject, "jar", 1), patiently(t)
	cfg := testConfig(t, "n1")
	cfg.Types = []group.Type{j}
	n := activate(t, "z", cfg)
	cfg = testConfig(t, "guest", n.GossipAddr())
	cfg.Types = []group.Type{j}
	guest := open(t, cfg, "") // it has no copy of the catalog
	remote, err := client.New(client.Config{Addresses: []string{n.AdminAddr()}})
	noErrors(t, err)
	defer remote.Close()
	callers := map[string]group.Caller{"node": n, "guest": guest, "client": remote}

	check := func(when string) {
		t.Helper()
		refused := func(what string, err error) {
			t.Helper()
			if err == nil || !strings.Contains(err.Error(), "is archived") {
				t.Errorf("%s, %s: %v", when, what, err)
			}
		}
		for who, c := range callers {
			_, err := j.Add.Call(ctx, c, "a", 1)
			refused(who+" commands", err)
			_, err = j.Get.Call(ctx, c, "a")
			refused(who+" asks", err)
			_, err = j.Get.Call(ctx, c, "a", group.Stale(time.Hour))
			refused(who+" asks for a stale state", err)
			refused(who+" reads in a transaction", group.Transact(ctx, c, j.Get.On("other"), j.Get.On("a")))
			refused(who+" reads alone in a transaction", group.Transact(ctx, c, j.Get.On("a")))
			for _, err := range j.Get.Watch(ctx, c, "a") {
				refused(who+" watches", err)
				break
			}
		}
		_, err := j.Get.Call(ctx, n, "a", group.Local())
		refused("a local query", err)
		if _, err := clientOf(t, n).Query(ctx, httpapi.Operation{Group: "a", Type: "jar", Name: "get"}, false, 0); httpapi.KindOf(err) != httpapi.KindRefused {
			t.Errorf("%s, over HTTP: %v", when, err)
		}
	}
	_, err = j.Add.Call(ctx, n, "a", 7)
	noErrors(t, err)
	for got, err := range j.Get.Watch(ctx, n, "a") {
		if err != nil {
			if !errors.Is(err, fleet.ErrRefused) {
				t.Errorf("a watch that was open: %v", err)
			}
			break
		}
		if got.Coins != 7 {
			t.Fatalf("a watch that was open gets %+v", got)
		}
		noErrors(t, n.RemoveConsensusGroup(ctx, "a", fleet.Keep()))
	}
	check("without a group")

	noErrors(t, n.AddConsensusGroup(ctx, "a", 1, j))
	j.CloseWithKey(ctx, t, n, "a", "key")
	check("while a later group lingers")

	noErrors(t, n.DropArchive(ctx, "a"))
	for who, c := range callers {
		if got, err := j.Get.Call(ctx, c, "a"); err != nil || got.Coins != 0 {
			t.Errorf("without the archive, %s gets %+v, %v", who, got, err)
		}
	}
}
