package engine

import (
	"errors"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

type note struct{ Text string }

// noteType has groups that end when nobody uses them.
func noteType(removeAfter time.Duration) (d *group.Definition[note], write, later *group.Operation[note, string, group.None], read *group.Operation[note, group.None, string]) {
	d = group.Define("note", func() *note { return &note{} }).OnDemand(group.OnDemand{RemoveAfter: removeAfter})
	write = group.Command(d, "write", func(n *note, text string) (group.None, error) { n.Text = text; return group.None{}, nil })
	later = group.CommandWithMeta(d, "later", func(m group.Meta, n *note, text string) (group.None, error) {
		return group.None{}, write.Schedule(m, "", m.Time.Add(2*removeAfter), text)
	})
	read = group.Query(d, "read", func(n *note, _ group.None) (string, error) { return n.Text, nil })
	return d, write, later, read
}

func (c *cluster) ended(g ident.GroupID) bool {
	for id := range c.nodes {
		if info, _ := c.host(id).Directory.Info(g); !info.Ended() {
			return false
		}
	}
	return true
}

func (c *cluster) addNow(g ident.GroupID, typ string, config group.Config) {
	c.t.Helper()
	c.created = time.Now().UnixNano()
	c.add(g, typ, config, 1, 2, 3)
}

// Queries count as use, and pending timers keep a group. A group that nobody uses ends, although it sleeps.
func TestAnUnusedGroupEnds(t *testing.T) { inBubble(t, endUnusedGroups) }

func endUnusedGroups(t *testing.T) {
	typ, write, later, read := noteType(time.Hour)
	c := newCluster(t, 3, typ)
	setClocks := func(d time.Duration) { // after the start of the test
		for _, n := range c.nodes {
			n.wall.Store(int64(d))
		}
	}
	sleeps := quick
	sleeps.SleepAfter = 200 * time.Millisecond
	c.addNow(4, "note", sleeps) // group 1 is the catalog, whose time also moves for new rules
	c.addNow(2, "note", quick)
	c.addNow(3, "note", quick)
	ctx, call := t.Context(), caller{c}
	must[group.None](t)(write.Call(ctx, call, "g4", "x"))
	must[group.None](t)(write.Call(ctx, call, "g2", "x"))
	must[group.None](t)(later.Call(ctx, call, "g3", "late"))
	c.eventually("the first group sleeps", func() bool {
		info, _ := c.host(1).Directory.Info(4)
		return info.Asleep
	})
	c.eventually("the leader's node knows the clocks of the others", func() bool { return c.host(c.leader(2)).Clock.agreed.Certain() })

	setClocks(40 * time.Minute)
	c.eventually("all know that the second group was read", func() bool {
		if got, err := read.Call(ctx, call, "g2", group.None{}); got != "x" {
			t.Fatalf("%q, %v", got, err)
		}
		return c.host(1).member(2).applier.Time() >= time.Now().Add(30*time.Minute).UnixNano()
	})
	setClocks(80 * time.Minute)
	c.eventually("the group that nobody uses ends", func() bool { return c.ended(4) })
	if c.ended(2) || c.ended(3) {
		t.Error("a group that was read, or has a timer, ended")
	}
	setClocks(170 * time.Minute)
	c.eventually("the timer fires, and the group that was read ends", func() bool {
		return c.host(1).member(3).applier.NextTimer() == 0 && c.ended(2)
	})
	if c.ended(3) {
		t.Error("the group ended as soon as its timer had fired")
	}
	setClocks(6 * time.Hour)
	c.eventually("the last group ends", func() bool { return c.ended(3) })
}

// A command that was applied since the decision keeps the group.
func TestTheEndOfAnUnusedGroupComesTooLate(t *testing.T) {
	inBubble(t, testTheEndOfAnUnusedGroupComesTooLate)
}

func testTheEndOfAnUnusedGroupComesTooLate(t *testing.T) {
	typ, write, _, _ := noteType(time.Hour)
	c := newCluster(t, 3, typ)
	c.addNow(g1, "note", quick)
	must[group.None](t)(write.Call(t.Context(), caller{c}, "g7", "x"))
	last := func() uint64 {
		index, _, err := c.host(c.leader(g1)).Calls.Applied(g1)
		if err != nil {
			t.Fatal(err)
		}
		return index
	}
	end := func(since uint64) {
		done := make(chan error, 1)
		c.host(c.leader(g1)).Calls.propose(g1, protocol.Item{Kind: protocol.ItemEndUnused, Body: appendUint64(nil, since)}, func(err error) { done <- err })
		if err := <-done; err != nil {
			t.Fatal(err)
		}
	}
	before := last()
	must[group.None](t)(write.Call(t.Context(), caller{c}, "g7", "y"))
	end(before)
	must[group.None](t)(write.Call(t.Context(), caller{c}, "g7", "z"))
	end(last())
	_, err := c.try(c.leader(g1), g1, Proposal{Body: []byte("any")})
	if !errors.Is(err, protocol.ErrEnded) || !errors.Is(err, protocol.ErrRemoved) || group.OutcomeOf(err) != group.NotProposed {
		t.Errorf("after the end: %v", err)
	}
}

// A newer program lets groups of a type end when nobody uses them. That also ends those that an older program has left on disk.
func TestAGroupOnDiskEndsWhenItsTypeSaysSo(t *testing.T) {
	inBubble(t, testAGroupOnDiskEndsWhenItsTypeSaysSo)
}

func testAGroupOnDiskEndsWhenItsTypeSaysSo(t *testing.T) {
	typ, write, _, _ := noteType(0)
	c := newCluster(t, 1, typ)
	c.add(g1, "note", drowsy(), 1)
	must[group.None](t)(write.Call(t.Context(), caller{c}, "g7", "x"))
	c.awaitUnloaded(g1, 1)
	c.stop(1)
	newer, _, _, _ := noteType(time.Millisecond)
	c.types = []group.Type{newer}
	c.start(1)
	c.eventually("it ends", func() bool { return c.ended(g1) })
}
