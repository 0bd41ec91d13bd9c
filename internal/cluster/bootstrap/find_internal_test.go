package bootstrap

import (
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/gossip"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

func TestHazard420_AFreshNodeJoinsTheRightFleetOrNone(t *testing.T) {
	// The fresh node is node 1. Nodes 2 and 3 are fresh too, and nodes 70 to 79 belong to fleet 7.
	const ourList, otherList = 1, 2
	fleet := func(id ident.FleetID, list uint64, names ...string) (members []gossip.Member) {
		for i, name := range names {
			meta := gossip.Meta{Fleet: id, Node: ident.NodeID(10*int(id) + i), List: list, FleetName: name}
			members = append(members, gossip.Member{Meta: meta, Alive: true})
		}
		return members
	}
	type at = []ident.NodeID
	for title, c := range map[string]struct {
		name                string
		joinOnly, listening bool
		listed              at
		sees                []gossip.Member
		joins               ident.FleetID
		obstacle            string
	}{
		"first start":             {name: "prod", listed: at{1, 2, 0}},
		"join only":               {joinOnly: true, listed: at{1, 2, 3}, obstacle: "may only join"},
		"join only, with a fleet": {joinOnly: true, listed: at{70}, sees: fleet(7, ourList, ""), joins: 7},
		"no name expected":        {listed: at{70}, sees: fleet(7, otherList, "prod"), joins: 7},
		"fleet is being named":    {name: "prod", listed: at{70}, sees: fleet(7, ourList, "", "", "prod"), joins: 7},
		"fleet is not named yet": {
			name: "prod", listed: at{1, 2, 70}, sees: fleet(7, otherList, ""), obstacle: "has no name",
		},
		"typo on the fresh nodes": {
			name: "prdo", listed: at{1, 2, 3}, sees: fleet(7, ourList, "prod"), obstacle: `the fleet "prod"`,
		},
		"typo on one member": {
			name: "test", listed: at{70}, sees: fleet(7, otherList, "test", "prod", "prod"), obstacle: `the fleet "prod"`,
		},
		"members disagree": {
			name: "prod", listed: at{70}, sees: fleet(7, ourList, "prod", "test"), obstacle: "disagree",
		},
		"named, with a neighbor":  {name: "test", listed: at{1, 2, 0}, sees: fleet(7, otherList, "prod")},
		"named, alone":            {name: "test", sees: fleet(7, otherList, "prod")},
		"wiped before the naming": {name: "test", sees: fleet(7, otherList, ""), obstacle: "has no name"},
		"named, list has changed": {
			name: "prod", joinOnly: true, listed: at{1, 2, 3}, sees: fleet(7, otherList, "prod"), joins: 7,
		},
		"neighbor has the name too": {
			name: "prod", listed: at{1, 2, 3}, sees: fleet(7, otherList, "prod"), obstacle: "also named",
		},
		"join names have moved":    {listed: at{1, 2, 3}, sees: fleet(7, ourList, ""), joins: 7},
		"unnamed, with a neighbor": {listed: at{1, 2, 3}, sees: fleet(7, otherList, "")},
		"neighbor or own fleet":    {listed: at{1, 2, 0}, sees: fleet(7, otherList, ""), obstacle: "another join list"},
		"neighbor and own fleet": {
			listed: at{80}, sees: append(fleet(7, otherList, ""), fleet(8, ourList, "")...), joins: 8,
		},
		"wiped, without a list":    {listening: true, sees: fleet(7, otherList, ""), joins: 7},
		"wiped, lists only itself": {listed: at{1}, sees: fleet(7, otherList, ""), joins: 7},
		"wiped, list is outdated":  {listed: at{0}, sees: fleet(7, otherList, ""), joins: 7},
		"list is not tried yet": {
			listening: true, listed: at{0}, sees: fleet(7, otherList, ""), obstacle: "another join list",
		},
	} {
		s := search{
			self: gossip.Meta{Node: 1, FleetName: c.name, JoinOnly: c.joinOnly}, members: c.sees, listening: c.listening,
		}
		for _, node := range c.listed {
			s.seeds, s.self.List = append(s.seeds, gossip.Seed{Node: node}), ourList
		}
		joins, obstacle := s.decide()
		if joins != c.joins || (obstacle == nil) != (c.obstacle == "") ||
			obstacle != nil && !strings.Contains(obstacle.Reason, c.obstacle) {
			t.Errorf("%s: got fleet %d and obstacle %v; want %d and %q", title, joins, obstacle, c.joins, c.obstacle)
		}
	}
}

func TestOnlyNodesWithTheSameFleetNameVoteTogether(t *testing.T) {
	of := func(name string) uint64 { return electorate(gossip.Meta{List: 5, FleetName: name}) }
	if of("") != 5 || of("a") == 5 || of("a") == of("b") {
		t.Errorf("the electorates are %d, %d and %d", of(""), of("a"), of("b"))
	}
}
