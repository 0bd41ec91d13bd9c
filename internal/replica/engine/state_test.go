package engine

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// addLoaded starts the members of a group that begins with a state.
func (c *cluster) addLoaded(g ident.GroupID, on ...ident.NodeID) {
	c.t.Helper()
	spec := Spec{Group: g, Name: "loaded", Type: "sum", Config: rsm.EncodeConfig(quick), Loaded: true}
	for i, id := range on {
		spec.InitialVoters = append(spec.InitialVoters, Peer{Member: ident.MemberID(i + 1), Node: id})
	}
	for i, id := range on {
		spec.Member = ident.MemberID(i + 1)
		if err := c.host(id).Lifecycle.Start(spec); err != nil {
			c.t.Fatal(err)
		}
	}
}

// unseal opens a group that was loaded with number 1.
func (c *cluster) unseal(g ident.GroupID) {
	c.t.Helper()
	c.eventually("the group is open", func() bool {
		opened := make(chan error, 1)
		c.host(c.leader(g)).Calls.Unseal(g, 2, func(err error) { opened <- err })
		return <-opened == nil
	})
}

// The state of one group becomes the first state of another, which serves only when it is opened.
func TestAStateBecomesTheFirstOfAnotherGroup(t *testing.T) {
	inBubble(t, testAStateBecomesTheFirstOfAnotherGroup)
}

func testAStateBecomesTheFirstOfAnotherGroup(t *testing.T) {
	const g2 = g1 + 1
	c := newCluster(t, 3, sumType)
	c.add(g1, "sum", quick, 1, 2, 3)
	c.command(g1, Proposal{Body: number(40)})
	c.command(g1, Proposal{Body: number(2)})
	from := c.host(c.leader(g1))
	info, state, err := from.Snapshots.OpenState(t.Context(), g1)
	if err != nil {
		t.Fatal(err)
	}
	defer state.Close()
	if applied, _, _ := from.Calls.Applied(g1); info.Index != applied || info.Size == 0 || info.Time == 0 || info.Sealed != 0 {
		t.Errorf("%+v is read, %d is applied", info, applied)
	}
	c.command(g1, Proposal{Body: number(1000)}) // not in the stream

	c.addLoaded(g2, 1, 2, 3)
	if err := c.host(2).Snapshots.LoadState(t.Context(), g2, 1, state); err != nil {
		t.Fatal(err)
	}
	if _, err := c.try(c.leader(g2), g2, Proposal{Body: number(1)}); !errors.Is(err, protocol.ErrRemoved) {
		t.Errorf("a command before the group is open: %v", err)
	}
	c.unseal(g2)
	if n := c.query(g2); n != 42 {
		t.Errorf("the new group begins with %d", n)
	}
	if err := c.host(2).Snapshots.LoadState(t.Context(), g2, 1,
		rsm.NewStream(bytes.NewReader(number(7)))); !errors.Is(err, ErrHasState) {
		t.Errorf("another state: %v", err)
	}
	for id := range c.nodes {
		c.stop(id)
		c.start(id)
	}
	c.command(g2, Proposal{Body: number(8)})
	c.eventually("all members have the state", func() bool { return c.local(1, g2) == 50 && c.local(2, g2) == 50 && c.local(3, g2) == 50 })
}

// A node may send the state before the member has started. It can be read only once, so it is not touched until then.
func TestAMemberThatHasNotStartedReadsNoState(t *testing.T) {
	inBubble(t, testAMemberThatHasNotStartedReadsNoState)
}

func testAMemberThatHasNotStartedReadsNoState(t *testing.T) {
	c := newCluster(t, 1, sumType)
	c.addLoaded(g1, 1)
	m := c.host(1).member(g1)
	m.loop.callWait(func() { m.loop.setPace(m, liveness.Halted) })
	state := rsm.NewStream(bytes.NewReader(number(7)))
	if err := c.host(1).Snapshots.LoadState(t.Context(), g1, 1, state); !errors.Is(err, group.ErrNoMember) {
		t.Errorf("before the member has started: %v", err)
	}
	m.loop.callWait(func() { m.loop.setPace(m, liveness.Ticking) })
	if err := c.host(1).Snapshots.LoadState(t.Context(), g1, 1, state); err != nil {
		t.Error(err)
	}
}

// Members without the first state must never lead, even if they are a majority: they would begin with an empty one.
func TestHazard61_OnlyMembersWithTheFirstStateLead(t *testing.T) {
	inBubble(t, testOnlyMembersWithTheFirstStateLead)
}

func testOnlyMembersWithTheFirstStateLead(t *testing.T) {
	integration.Only(t)
	c := newCluster(t, 3, sumType)
	c.addLoaded(g1, 1, 2, 3)
	c.cutOff(1, true)
	if err := c.host(1).Snapshots.LoadState(t.Context(), g1, 1, rsm.NewStream(bytes.NewReader(number(42)))); err != nil {
		t.Fatal(err)
	}
	for _, id := range []ident.NodeID{2, 3} {
		c.stop(id) // a restart changes nothing
		c.start(id)
		c.host(id).Lifecycle.Campaign(g1)
		m := c.host(id).member(g1)
		m.loop.callWait(func() {
			for range 100 {
				m.core.Tick(0)
			}
			if m.core.Role() != consensus.Follower {
				t.Errorf("node %d is %v", id, m.core.Role())
			}
		})
	}
	c.cutOff(1, false)
	c.unseal(g1)
	if n := c.query(g1); n != 42 {
		t.Errorf("the group has %d", n)
	}
}

// If the stream ends early or is no state, the member still waits for one.
func TestAStateThatBreaksOffIsNotLoaded(t *testing.T) {
	inBubble(t, testAStateThatBreaksOffIsNotLoaded)
}

func testAStateThatBreaksOffIsNotLoaded(t *testing.T) {
	c := newCluster(t, 1, sumType)
	c.addLoaded(g1, 1)
	whole := rsm.NewStream(bytes.NewReader(number(42)))
	lost := errors.New("the connection is lost")
	for _, broken := range []io.Reader{strings.NewReader("no state"), io.MultiReader(whole, failingReader{lost})} {
		if err := c.host(1).Snapshots.LoadState(t.Context(), g1, 1, broken); err == nil {
			t.Error("a broken state was loaded")
		}
	}
	if err := c.host(1).Snapshots.LoadState(t.Context(), g1, 1, rsm.NewStream(bytes.NewReader(number(42)))); err != nil {
		t.Fatal(err)
	}
	c.unseal(g1)
	if n := c.query(g1); n != 42 {
		t.Errorf("the group has %d", n)
	}
}

type failingReader struct{ err error }

func (r failingReader) Read([]byte) (int, error) { return 0, r.err }

// The others miss the first request for votes if they start later.
func TestALoadedGroupDoesNotWaitForALongElectionTimeout(t *testing.T) {
	inBubble(t, testALoadedGroupDoesNotWaitForALongElectionTimeout)
}

func testALoadedGroupDoesNotWaitForALongElectionTimeout(t *testing.T) {
	c := newCluster(t, 2, sumType)
	spec := Spec{Group: g1, Member: 1, Name: "loaded", Type: "sum", Config: rsm.EncodeConfig(group.Config{ElectionTimeout: time.Minute}), Loaded: true,
		InitialVoters: []Peer{{Member: 1, Node: 1}, {Member: 2, Node: 2}}}
	c.cutOff(1, true)
	if err := errors.Join(c.host(1).Lifecycle.Start(spec),
		c.host(1).Snapshots.LoadState(t.Context(), g1, 1, rsm.NewStream(bytes.NewReader(number(42))))); err != nil {
		t.Fatal(err)
	}
	c.eventually("it asks for votes", func() bool { info, _ := c.host(1).Directory.Info(g1); return info.Role == consensus.PreCandidate })
	spec.Member = 2
	if err := c.host(2).Lifecycle.Start(spec); err != nil {
		t.Fatal(err)
	}
	c.cutOff(1, false)
	if leader := c.leader(g1); leader != 1 {
		t.Errorf("node %d leads", leader)
	}
}
