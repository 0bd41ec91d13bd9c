package storage_test

import (
	"testing"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group/lock"
)

func TestTokensRiseAfterTheGroupIsRemovedOrRestored(t *testing.T) {
	t.Parallel()
	ctx, node := t.Context(), fleettest.Start(t, 1, lock.Type).Node(0)
	add := func(opts ...fleet.GroupOption) {
		t.Helper()
		if err := node.AddConsensusGroup(ctx, "l", 1, lock.Type, opts...); err != nil {
			t.Fatal(err)
		}
	}
	remove := func(opts ...fleet.RemoveOption) {
		t.Helper()
		if err := node.RemoveConsensusGroup(ctx, "l", opts...); err != nil {
			t.Fatal(err)
		}
	}
	acquire := func(owner string, renew lock.Token) lock.AcquireResult {
		t.Helper()
		r, err := lock.Acquire.Call(ctx, node, "l", lock.AcquireArgument{Owner: owner, TTLMillis: 3_600_000, Token: renew})
		if err != nil {
			t.Fatal(err)
		}
		return r
	}

	add()
	first := acquire("ana", "")
	remove(fleet.Keep())
	add(fleet.Restore())
	if r := acquire("ben", ""); r.Acquired || r.Owner != "ana" {
		t.Errorf("another owner gets a lock that was restored with a lease: %+v", r)
	}
	if r := acquire("ana", first.Token); r.Acquired {
		t.Errorf("the lease of a former group is renewed: %+v", r)
	}
	restored := acquire("ana", "")
	if !restored.Acquired || restored.Token <= first.Token {
		t.Errorf("after the group was restored, %+v follows %+v", restored, first)
	}
	remove()
	add()
	if r := acquire("ben", ""); !r.Acquired || r.Token <= restored.Token {
		t.Errorf("after the group was removed, %+v follows %+v", r, restored)
	}
}
