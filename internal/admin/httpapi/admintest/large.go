package admintest

import (
	"fmt"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// Enlarge gives the fleet 100 nodes, n000 to n099, in the zones z1 to z3. All 33 nodes of z3 are lost. In z1, n093 is
// dead, n060 is draining, and n075 has a full disk. Call it in [Node.Do].
func (n *Node) Enlarge() {
	s := &n.Fleet
	s.Node, s.Nodes, s.Problems = "n000", nil, nil
	s.Groups, s.GroupsWithoutLeader, s.GroupsAtRisk, s.Members = 100_000, 0, 99_000, 300_000
	s.Catalog = view.Catalog{Leader: "n000", Voters: []string{"n000", "n001", "n002", "n003", "n004"}}
	for i := range 100 {
		node := view.Node{
			ID: ident.NodeID(0x100 + i), Name: fmt.Sprintf("n%03d", i), Zone: fmt.Sprintf("z%d", i%3+1),
			State: view.StateActive, Alive: true, Members: 3000, Leaders: 1500, Weight: 1, Since: Began,
		}
		p := view.Problem{Thing: node.Name, Since: Began}
		switch {
		case node.Zone == "z3":
			node.State, node.Alive, node.Leaders = view.StateSuspect, false, 0
			p.Kind, p.Reason, p.Command = "node_unreachable", "gossip does not hear it", "fleetctl node forget "+node.Name
			p.Remedy = "start it again; if it never returns: " + p.Command
		case i == 93:
			node.State, node.Alive, node.Leaders = view.StateDead, false, 0
			p.Kind, p.Reason, p.Remedy = "node_dead", "it was declared dead", "wait until its members are replaced"
		case i == 60:
			node.State = view.StateDraining
		case i == 75:
			p.Kind, p.Reason, p.Remedy = "disk_full", "the log has no room to grow", "free space on the volume"
		}
		s.Nodes = append(s.Nodes, node)
		if p.Kind != "" {
			s.Problems = append(s.Problems, p)
		}
	}
}
