package client_test

import (
	"fmt"
	"testing"

	"github.com/raftfleet/raftfleet/fleet/client"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
)

// An object's first home shows which node the client has called.
func TestAClientPrefersItsZone(t *testing.T) {
	f, ctx := start(t, 3), t.Context()
	if err := f.Node(1).SetFollowRule(ctx, view.FollowRule{Type: "wallet", Mode: view.FollowOn}); err != nil {
		t.Fatal(err)
	}
	c := connectWith(t, client.Config{Addresses: addresses(f), Token: walletToken, CallTimeout: patient, Zone: "z1"})
	c.AwaitReadyNodes()
	for i := range 6 {
		name := fmt.Sprint("wallet", i)
		is(t, 1)(add.Call(ctx, c, name, 1))
		if x, err := f.Node(1).Explain(ctx, name); err != nil || x.Home != "z1" {
			t.Fatalf("%s has the home %q: %v", name, x.Home, err)
		}
	}
	is(t, 1)(balance.Call(ctx, c, "wallet0", group.Local()))
	f.Stop(1)
	is(t, 2)(add.Call(ctx, c, "wallet0", 1))
}
