package engine

import (
	"testing"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/reads"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
)

// A grant is valid for one member. If the member is replaced on this node before the query is answered, the new
// member's answer does not count: it may know nothing yet.
func TestAGrantIsForOneMember(t *testing.T) { inBubble(t, testAGrantIsForOneMember) }

func testAGrantIsForOneMember(t *testing.T) {
	c := newCluster(t, 1, sumType)
	c.add(g1, "sum", quick, 1)
	c.command(g1, Proposal{Body: number(1)})
	h := c.host(1)
	granted := make(chan ReadGrant, 1)
	h.Calls.Grant(g1, func(g ReadGrant, err error) {
		if err != nil {
			t.Error(err)
		}
		granted <- g
	})
	grant := <-granted
	if h.Calls.Expired(grant) {
		t.Fatal("expired while the member is here")
	}
	if err := h.Lifecycle.Destroy(g1); err != nil {
		t.Fatal(err)
	}
	if !h.Calls.Expired(grant) {
		t.Fatal("still good when the member is gone")
	}
	spec := Spec{Group: g1, Member: 2, Name: "g", Type: "sum", Config: rsm.EncodeConfig(quick), InitialVoters: []Peer{{Member: 2, Node: ident.NodeID(1)}}}
	if err := h.Lifecycle.Start(spec); err != nil {
		t.Fatal(err)
	}
	if !h.Calls.Expired(grant) {
		t.Fatal("still good when another member is here")
	}
}

// An answer under a lease counts only if the lease still holds after the answer was computed.
func TestAGrantEndsWithItsLease(t *testing.T) { inBubble(t, testAGrantEndsWithItsLease) }

func testAGrantEndsWithItsLease(t *testing.T) {
	h := newCluster(t, 1, sumType).host(1)
	if !h.Calls.Expired(ReadGrant{LeaseUntil: 1}) || h.Calls.Expired(ReadGrant{LeaseUntil: 1 << 62}) {
		t.Fatal("it does not end with its lease")
	}
}

func TestAnAnswerOutlastsItsLeaseButNotItsTerm(t *testing.T) {
	inBubble(t, testAnAnswerOutlastsItsLeaseButNotItsTerm)
}

func testAnAnswerOutlastsItsLeaseButNotItsTerm(t *testing.T) {
	c := newCluster(t, 3, sumType)
	c.add(g1, "sum", quick, 1, 2, 3)
	var leader ident.NodeID
	var grant ReadGrant
	c.eventually("an answer holds after its lease", func() bool {
		var err error
		leader = c.leader(g1)
		grant, err = c.host(leader).Calls.awaitGrant(t.Context(), g1, reads.Query)
		grant.LeaseUntil = 1
		return err == nil && c.host(leader).Calls.Holds(t.Context(), grant)
	})
	for _, next := range []ident.NodeID{leader%3 + 1, leader} {
		c.handOver(g1, next)
		c.command(g1, Proposal{Body: number(1)})
		if c.host(leader).Calls.Holds(t.Context(), grant) {
			t.Errorf("an answer of node %d holds after node %d was elected", leader, next)
		}
	}
}
