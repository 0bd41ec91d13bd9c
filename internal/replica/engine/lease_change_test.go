package engine

import (
	"errors"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/reads"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/testing/crashfs"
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

func TestHazard370_ALeaseIsTurnedOnAndOff(t *testing.T) { inBubble(t, testALeaseIsTurnedOnAndOff) }

func testALeaseIsTurnedOnAndOff(t *testing.T) {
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
		grant, err := c.host(c.leader(g1)).Calls.awaitGrant(t.Context(), g1, reads.Query)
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
		if err := durable.CheckLeaseChange("g", c.now.WithDefaults(), c.next.WithDefaults(), false); errors.Is(err,
			group.ErrInvalidArgument) != c.refused {
			t.Errorf("from %+v to %+v: %v", c.now, c.next, err)
		}
	}
}

// unreadableRecords is a store in which no record can be read before it is written again.
type unreadableRecords struct{ store.Store }

func (unreadableRecords) Member(store.Key) ([]byte, error) { return nil, store.ErrCorrupt }

func TestHazard370_AMemberWithADamagedRecordOutlastsAnyPromise(t *testing.T) {
	longer := group.Config{ElectionTimeout: durable.LongestLease.Election + 1}
	if longer.Validate() == nil {
		t.Fatal("a configuration can promise more than the longest lease")
	}
	h := newByHand(t)
	h.kept = unreadableRecords{store.OpenMemory("n")}
	h.fs = crashfs.New()
	h.boot()
	if err := errors.Join(h.Lifecycle.Start(oneOfThree), h.failure()); err != nil {
		t.Fatal(err)
	}
	if !h.Core(g1).UsesLeases() || h.Core(g1).TicksToElection() < int(time.Minute/h.tick) {
		t.Fatalf("it would campaign after %d ticks", h.Core(g1).TicksToElection())
	}
	h.time.now += time.Minute
	h.member(g1).adoptSettings()
	if h.settle(); h.Core(g1).UsesLeases() || *h.member(g1).disk.ChangedLease() != (durable.Lease{}) {
		t.Error("it keeps the longest lease after a minute")
	}
}

func TestALeaderGetsItsLeaseBackAfterAFailedTransfer(t *testing.T) {
	inBubble(t, testALeaderGetsItsLeaseBackAfterAFailedTransfer)
}

func testALeaderGetsItsLeaseBackAfterAFailedTransfer(t *testing.T) {
	c := newCluster(t, 3, sumType)
	c.add(g1, "sum", quietLease, 1, 2, 3)
	c.command(g1, Proposal{Body: number(1)})
	c.leaseGrant()
	c.eventually("all members have the command", func() bool { return c.local(1, g1)+c.local(2, g1)+c.local(3, g1) == 3 })
	leader := c.leader(g1)
	target := leader%3 + 1
	c.cutOff(target, true)
	done := make(chan error, 1)
	c.host(leader).Lifecycle.Transfer(g1, target, func(err error) { done <- err })
	if err := <-done; !errors.Is(err, ErrTransferAborted) {
		t.Fatalf("the transfer ends with %v", err)
	}
	c.leaseGrant()
}
