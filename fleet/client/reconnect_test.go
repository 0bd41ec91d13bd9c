package client_test

import (
	"context"
	"net"
	"sync/atomic"
	"testing"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/client"
	"github.com/raftfleet/raftfleet/group"
)

// The client's only address is a name. It leads first to a node that keeps running and never joins, then to the fleet's
// only node, and finally to that node's replacement.
func TestAClientFollowsItsNameToNewMachines(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	stocks := group.DefineObject("stock", func() *int { return new(int) }).OnDemand(group.OnDemand{Replicas: 1})
	deliver := group.Command(stocks, "deliver", func(count *int, n int) (int, error) { *count += n; return *count, nil })
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	open := func(name string, join ...string) *fleet.Node {
		cfg := fleet.Config{Name: name, InMemory: true, Local: true, Join: join, Admin: "127.0.0.1:0", AdminToken: tokens}
		cfg.Types, cfg.CallTimeout = append(cfg.Types, stocks), patient
		n, err := fleet.Open(ctx, cfg)
		must(err)
		t.Cleanup(func() { n.Close() })
		return n
	}
	stray, blue := open("stray"), open("blue")
	must(blue.Activate(ctx, "z"))
	var behindName atomic.Pointer[fleet.Node]
	behindName.Store(stray)
	c := connectWith(t, client.Config{
		Addresses: []string{"fleet.test"}, Token: adminToken, CallTimeout: patient,
		Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
			defer behindName.CompareAndSwap(stray, blue)
			return new(net.Dialer).DialContext(ctx, network, behindName.Load().AdminAddr())
		},
	})
	is(t, 1)(deliver.Call(ctx, c, "bolts", 1))

	green := open("green", blue.GossipAddr())
	must(green.Activate(ctx, "z"))
	behindName.Store(green)
	must(blue.Shutdown(ctx, nil))
	is(t, 2)(deliver.Call(ctx, c, "bolts", 1))
}
