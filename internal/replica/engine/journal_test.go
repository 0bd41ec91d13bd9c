package engine

import (
	"slices"
	"testing"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

func TestHazard489_UnloadedFollowersJournalTheirTails(t *testing.T) {
	inBubble(t, testUnloadedFollowersJournalTheirTails)
}

func testUnloadedFollowersJournalTheirTails(t *testing.T) {
	o := newSleepyObject(t)
	d := &o.host(2).Directory
	if _, _, known := d.Appended(0); known {
		t.Error("the journal knows the time before its first position")
	}
	o.eventually("the follower takes a call without a load", func() bool {
		position, _, _ := d.Appended(0)
		loads := o.counts(2).Loads
		before := lastIndexOf(t, d, g1)
		o.call("step")
		o.awaitUnloaded(g1, 1, 2, 3)
		if lastIndexOf(t, d, g1) == before || o.counts(2).Loads != loads {
			return false
		}
		if _, groups, known := d.Appended(position); !known || !slices.Equal(groups, []ident.GroupID{g1}) {
			t.Fatalf("the journal has %v (known: %v)", groups, known)
		}
		return true
	})
}

func TestLogEndsOfManyGroupsKeepTheirOrder(t *testing.T) {
	inBubble(t, testLogEndsOfManyGroupsKeepTheirOrder)
}

func testLogEndsOfManyGroupsKeepTheirOrder(t *testing.T) {
	c := newCluster(t, 1, sumType)
	c.add(g1, "sum", quick, 1)
	c.command(g1, Proposal{Body: number(1)})
	c.add(g1+1, "sum", drowsy(), 1)
	c.command(g1+1, Proposal{Body: number(1)})
	c.awaitUnloaded(g1+1, 1)
	var told []ident.GroupID
	asked := slices.Repeat([]ident.GroupID{g1, g1 + 2, g1 + 1}, endsPerTurn)
	err := c.host(1).Directory.LogEndsOf(t.Context(), asked, func(g ident.GroupID, end LogEnd) {
		if told = append(told, g); end.Last == 0 || (end.DurableTerm > 0) != (g == g1) {
			t.Fatalf("end %d, of group %s, is %+v", len(told), g, end)
		}
	})
	if err != nil || !slices.Equal(told, slices.Repeat([]ident.GroupID{g1, g1 + 1}, endsPerTurn)) {
		t.Errorf("%d ends, or in the wrong order: %v", len(told), err)
	}
}

func lastIndexOf(t *testing.T, d *Directory, g ident.GroupID) (last uint64) {
	t.Helper()
	if err := d.LogEndsOf(t.Context(), []ident.GroupID{g}, func(_ ident.GroupID, e LogEnd) { last = e.Last }); err != nil {
		t.Fatal(err)
	}
	return last
}

// The member acknowledges such an entry when its leader repeats it, and writes nothing then.
func TestHazard489_AnUncommittedEntryOnDiskIsReported(t *testing.T) {
	inBubble(t, testAnUncommittedEntryOnDiskIsReported)
}

func testAnUncommittedEntryOnDiskIsReported(t *testing.T) {
	c := newCluster(t, 3, sumType)
	c.add(g1, "sum", drowsy(), 1, 2, 3)
	c.command(g1, Proposal{Body: number(1)})
	leader := c.unloadedLeader(g1)
	follower := leader%3 + 1
	c.stop(follower%3 + 1)
	c.stop(leader)
	var last uint64
	m, err := c.host(follower).loader.onMember(g1, func(m *member) {
		term := m.core.Term() + 1
		before, _ := m.core.TermOf(m.core.LastIndex())
		last = m.core.LastIndex() + 1
		if err := m.core.Step(consensus.Message{
			Kind: consensus.MsgAppend, From: m.core.ID()%3 + 1, To: m.core.ID(), Term: term, Index: last - 1, LogTerm: before,
			Commit: last - 1, Entries: []consensus.Entry{{Index: last, Term: term, Kind: consensus.EntryEmpty}},
		}); err != nil {
			t.Error(err)
		}
		m.loop.touch(m)
	})
	if err != nil {
		t.Fatal(err)
	}
	c.eventually("the entry is durable", func() bool {
		logged, _ := c.nodes[follower].log.Load(m.disk.LogKey())
		return logged.Last == last
	})
	c.stop(follower)
	c.start(follower)
	d := &c.host(follower).Directory
	position, _, _ := d.Appended(0)
	c.eventually("the journal has the group", func() bool {
		_, _ = c.host(follower).loader.onMember(g1, func(m *member) { m.loop.touch(m) })
		_, groups, _ := d.Appended(position)
		return len(groups) == 1
	})
	if groups, err := d.Uncommitted(t.Context()); err != nil || !slices.Equal(groups, []ident.GroupID{g1}) {
		t.Errorf("the uncommitted groups are %v: %v", groups, err)
	}
}
