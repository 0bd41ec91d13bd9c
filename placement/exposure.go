package placement

import (
	"maps"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// Exposure says what it would cost if two nodes failed at the same time, while all other members are healthy.
type Exposure struct {
	Pairs      int     // of nodes that are neither dead nor inactive
	FatalPairs int     // pairs whose failure costs at least one group its majority
	MeanGroups float64 // groups that lose their majority with a fatal pair, on average
	MaxGroups  int     // groups that lose their majority with the worst pair

	MeanPartners float64 // nodes with which a node shares groups, on average
	MaxPartners  int
}

// Sharing counts the groups that each pair of nodes has in common. The zero value is empty and ready to use.
type Sharing struct {
	pairs map[[2]ident.NodeID]sharedGroups // the lower identifier is first
	alone map[ident.NodeID]int             // groups that have no majority without this node
}

type sharedGroups struct {
	groups int
	fatal  int // what the failure of both nodes costs beyond the sum of their numbers in Sharing.alone
}

// Add counts a number of groups that have the given members, which must differ. A negative number removes groups.
func (s *Sharing) Add(members []ident.NodeID, groups int) {
	if s.pairs == nil {
		s.pairs, s.alone = make(map[[2]ident.NodeID]sharedGroups), make(map[ident.NodeID]int)
	}
	spare := (len(members) - 1) / 2 // members that may fail
	for i, a := range members {
		if spare == 0 {
			s.alone[a] += groups
			if s.alone[a] == 0 {
				delete(s.alone, a)
			}
		}
		for _, b := range members[:i] {
			key := pairOf(a, b)
			shared := s.pairs[key]
			shared.groups += groups
			switch spare {
			case 0:
				shared.fatal -= groups // both nodes have counted them
			case 1:
				shared.fatal += groups
			}
			if shared.groups == 0 {
				delete(s.pairs, key)
			} else {
				s.pairs[key] = shared
			}
		}
	}
}

func pairOf(a, b ident.NodeID) [2]ident.NodeID { return [2]ident.NodeID{min(a, b), max(a, b)} }

// Clone returns an independent copy.
func (s *Sharing) Clone() *Sharing {
	return &Sharing{pairs: maps.Clone(s.pairs), alone: maps.Clone(s.alone)}
}

// Exposure returns what the failure of two of the nodes would cost. Its time does not depend on the number of groups.
func (s *Sharing) Exposure(nodes []Node) Exposure {
	var running []ident.NodeID
	for i := range nodes {
		if nodes[i].State != Dead && nodes[i].State != Inactive {
			running = append(running, nodes[i].ID)
		}
	}
	var e Exposure
	partners, lost := make([]int, len(running)), 0
	for i, a := range running {
		for j, b := range running[:i] {
			shared := s.pairs[pairOf(a, b)]
			if shared.groups > 0 {
				partners[i]++
				partners[j]++
			}
			groups := s.alone[a] + s.alone[b] + shared.fatal
			e.Pairs++
			e.FatalPairs += oneIf(groups > 0)
			e.MaxGroups, lost = max(e.MaxGroups, groups), lost+groups
		}
	}
	total := 0
	for _, count := range partners {
		e.MaxPartners, total = max(e.MaxPartners, count), total+count
	}
	e.MeanGroups = float64(lost) / float64(max(e.FatalPairs, 1))
	e.MeanPartners = float64(total) / float64(max(len(running), 1))
	return e
}
