package engine

import (
	"errors"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
)

func (c *cluster) configure(config group.Config) {
	c.t.Helper()
	c.eventually("the configuration changes", func() bool {
		done := make(chan error, 1)
		c.host(c.leader(g1)).Calls.Configure(g1, config, func(err error) { done <- err })
		return <-done == nil
	})
}

// awaitLease waits until the members have adopted and recorded a lease.
func (c *cluster) awaitLease(want durable.Lease, on ...ident.NodeID) {
	c.t.Helper()
	for _, id := range on {
		c.eventually("the member has the lease", func() (has bool) {
			c.host(id).loader.onMember(g1, func(m *member) {
				l := m.disk.ChangedLease()
				has = l != nil && *l == want && m.leaseChange == leaseChange{} && m.core.UsesLeases() == (want.Drift > 0)
			})
			return has
		})
	}
}

func TestHazard370_ALeaseIsTurnedOnAndOff(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, sumType)
	off := quietLease
	off.LeaseDrift, off.SleepAfter, off.UnloadAfter = 0, 200*time.Millisecond, time.Millisecond
	on := off
	on.LeaseDrift = 100 * time.Millisecond
	c.add(g1, "sum", off, 1, 2, 3)
	c.configure(on)
	c.leaseGrant()
	c.awaitLease(durable.LeaseOf(on), 1, 2, 3)

	c.awaitUnloaded(g1, 1, 2, 3)
	for id := range ident.NodeID(3) {
		_, u := c.host(id + 1).find(g1)
		if m, _, err := c.host(id+1).loader.reopen(g1, u); err != nil || !m.core.UsesLeases() {
			t.Errorf("node %d: the core does not keep its promise until the state is restored: %v", id+1, err)
		}
	}

	c.configure(off)
	c.awaitLease(durable.Lease{}, 1, 2, 3)
	c.eventually("a query is granted", func() bool {
		grant, err := c.host(c.leader(g1)).Calls.awaitGrant(t.Context(), g1, readQuery)
		if grant.LeaseUntil != 0 {
			t.Fatal("the leader still has a lease")
		}
		return err == nil
	})
}

func TestALeaseStaysAsItIsBesideRelease5(t *testing.T) {
	for _, c := range []struct {
		now, next group.Config
		refused   bool
	}{
		{group.Config{}, group.Config{LeaseDrift: 1}, true},
		{group.Config{LeaseDrift: 1}, group.Config{}, true},
		{group.Config{LeaseDrift: 1}, group.Config{LeaseDrift: 1, ElectionTimeout: time.Minute}, true},
		{group.Config{LeaseDrift: 1}, group.Config{LeaseDrift: 1, MaxSessions: 5}, false},
		{group.Config{}, group.Config{ElectionTimeout: time.Minute}, false},
	} {
		if err := CheckChange("g", c.now.WithDefaults(), c.next.WithDefaults(), false); errors.Is(err, group.ErrInvalidArgument) != c.refused {
			t.Errorf("from %+v to %+v: %v", c.now, c.next, err)
		}
	}
}
