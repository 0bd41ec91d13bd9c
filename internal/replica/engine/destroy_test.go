package engine

import (
	"errors"
	"testing"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// grudging is a store that sometimes fails to delete a member.
type grudging struct {
	store.Store
	fail bool
}

func (s *grudging) DeleteMember(k store.Key) error {
	if s.fail {
		s.fail = false
		return store.ErrFull
	}
	return s.Store.DeleteMember(k)
}

// If a member's record could not be deleted, Destroy can be called again and deletes it. Otherwise the member would
// start again after a restart, in place of its successor.
func TestDestroyIsTriedAgain(t *testing.T) { inBubble(t, testDestroyIsTriedAgain) }

func testDestroyIsTriedAgain(t *testing.T) {
	c := newCluster(t, 1, sumType)
	s := &grudging{Store: c.nodes[1].store}
	c.stop(1)
	c.nodes[1].store = s
	c.start(1)
	c.add(g1, "sum", quick, 1)
	c.command(g1, Proposal{Body: number(1)})
	s.fail = true
	if err := c.host(1).Lifecycle.Destroy(g1); !errors.Is(err, store.ErrFull) {
		t.Fatalf("destroy on a full disk: %v", err)
	}
	if !c.host(1).Health.StoreFull() {
		t.Error("nobody is told that the disk is full")
	}
	if err := c.host(1).Lifecycle.Destroy(g1); err != nil {
		t.Fatal(err)
	}
	if c.host(1).Health.StoreFull() {
		t.Error("the disk still counts as full")
	}
	if left, err := store.Members(s); err != nil || len(left) != 0 {
		t.Fatalf("after it was destroyed, the store knows %v (%v)", left, err)
	}
	if err := c.host(1).Lifecycle.Destroy(g1); err != nil {
		t.Fatalf("once more: %v", err)
	}
}

// A member may be destroyed before its event loop has it. Then it never runs.
func TestMemberDestroyedWhileItLoadsNeverRuns(t *testing.T) {
	h := newByHand(t)
	m := h.loader.newMember(durable.Record{Spec: oneOfThree})
	atomics.Store(&m.info, &Info{Group: g1})
	fresh, err := m.load(consensus.Start{}, nil, false)
	if err != nil {
		t.Fatal(err)
	}
	m.loop.callWait(m.stop)
	m.loop.callWait(func() { m.begin(fresh, nil) })
	if m.running() || scheduleOf(m.loop).Len() > 0 {
		t.Error("it runs")
	}
}
