package nodes_test

import (
	"testing"

	"github.com/raftfleet/raftfleet/fleet"
)

// A node without a member of the group may have to find the leader by trial. It still names the leader and its term.
func TestEveryNodeNamesTheLeader(t *testing.T) {
	t.Parallel()
	nodes := startFleet(t, 4, 1)
	for _, name := range []string{"a", "b", "c", "d"} {
		if err := nodes[0].AddConsensusGroup(t.Context(), name, 3, counterType); err != nil {
			t.Fatal(err)
		}
		leaders := make(map[uint64]fleet.NodeID) // by term: the leadership may move meanwhile
		for _, n := range nodes {
			id, term, err := n.Leader(t.Context(), name)
			if err != nil || id == 0 || term == 0 || leaders[term] != 0 && leaders[term] != id {
				t.Errorf("node %s: group %s is led by node %s in term %d, %v; others say %v", n.Name(), name, id, term, err, leaders)
			}
			leaders[term] = id
		}
	}
}
