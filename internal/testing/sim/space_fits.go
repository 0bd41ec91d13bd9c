package sim

import "slices"

// layout has the nodes of each group, as bits by place.
type layout [12]uint8

// mostLayouts limits the search of fits.
const mostLayouts = 20_000

// eligible returns those of some machines that have the labels which a group requires.
func (t *shelf) eligible(of []*machine) []*machine {
	return slices.DeleteFunc(slices.Clone(of), func(m *machine) bool { return t.require != nil && m.labels()["disk"] != t.require["disk"] })
}

// fits searches for a placement that respects zones and labels, and in which every volume with a member is at most half full of live data. The files
// of other programs count as live data.
//
// The placement must be reachable by single moves that leave their receivers at most half full too. Some are not: two members may have to trade places
// between volumes that cannot hold both, and whichever moved first would stop a healthy group.
func (s *spaceRun) fits() bool {
	var first layout
	for i, t := range s.shelves {
		g, _ := s.catalog.machine.Group(t.name)
		for _, id := range g.ConfiguredNodes() {
			if n := s.byID[id]; !n.away {
				first[i] |= 1 << n.place
			}
		}
	}
	seen := map[layout]bool{first: true}
	for queue := []layout{first}; len(queue) > 0 && len(seen) < mostLayouts; queue = queue[1:] {
		room, fits := s.roomIn(queue[0])
		if fits {
			return true
		}
		for _, next := range s.movesFrom(queue[0], room) {
			if !seen[next] {
				seen[next], queue = true, append(queue, next)
			}
		}
	}
	return false
}

// roomIn returns how many more bytes each volume takes until it is half full, and whether all members are on active nodes that are no fuller.
func (s *spaceRun) roomIn(l layout) (room []int64, fits bool) {
	room, fits = make([]int64, len(s.machines)), true
	for place, m := range s.machines {
		v := m.node.disk.volume
		room[place] = v.total/2 - v.foreign
		for i, t := range s.shelves {
			if l[i]>>place&1 != 0 {
				room[place] -= t.bytes()
				fits = fits && room[place] >= 0 && m != s.drained
			}
		}
	}
	return room, fits
}

// movesFrom returns the layouts after one move.
func (s *spaceRun) movesFrom(l layout, room []int64) (after []layout) {
	active := s.active()
	for i, t := range s.shelves {
		inZone := func(zone string) (members int) {
			for place, m := range s.machines {
				if l[i]>>place&1 != 0 && m.zone == zone {
					members++
				}
			}
			return members
		}
		for _, to := range t.eligible(active) {
			if l[i]>>to.node.place&1 != 0 || room[to.node.place] < t.bytes() {
				continue
			}
			for place, from := range s.machines {
				if l[i]>>place&1 != 0 && (from.zone == to.zone || inZone(to.zone) < inZone(from.zone)) {
					next := l
					next[i] ^= 1<<place | 1<<to.node.place
					after = append(after, next)
				}
			}
		}
	}
	return after
}
