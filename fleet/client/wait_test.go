package client_test

import (
	"context"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/lock"
)

// outrun is a caller that lets a rival act before its first command.
type outrun struct {
	group.Caller
	rival func()
}

func (o *outrun) Command(ctx context.Context, name string, command []byte, opts ...group.CallOption) ([]byte, error) {
	if rival := o.rival; rival != nil {
		o.rival = nil
		rival()
	}
	return o.Caller.Command(ctx, name, command, opts...)
}

func TestAWaitWithAKeyGoesOnAfterALostRace(t *testing.T) {
	f, ctx := start(t, 1, func(c *fleet.Config) { c.Types = append(c.Types, lock.Type) }), t.Context()
	c := connect(t, adminToken, addresses(f)...)
	slow := &outrun{c, func() {
		if _, err := lock.Acquire.Call(ctx, c, "l", lock.AcquireArgument{Owner: "ana", TTLMillis: 300}); err != nil {
			t.Error(err)
		}
	}}
	ben, key := lock.AcquireArgument{Owner: "ben", TTLMillis: 3_600_000}, group.WithKey("k")
	first, err := lock.AcquireWait(ctx, slow, "l", ben, time.Hour, key)
	if !first.Acquired {
		t.Fatalf("%+v, %v", first, err)
	}
	if retry, err := lock.Acquire.Call(ctx, f.Node(0), "l", ben, key); !retry.Expires.Equal(first.Expires) {
		t.Errorf("it got %+v, and its retry %+v, %v", first, retry, err)
	}
}
