package erase

import (
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
)

// A memberSet has at most one member of each of very many groups. It keeps both halves of each MemberID, because a
// recovered catalog gives out IDs that differ from earlier ones only in the upper half. The zero value is empty.
type memberSet struct{ upper, lower ident.GroupIndex }

// add replaces any other member of the same group.
func (s *memberSet) add(m engine.Hosted) {
	s.upper.Set(m.Group, uint32(m.Member>>32)+1) // 0 stands for no member
	s.lower.Set(m.Group, uint32(m.Member))
}

func (s *memberSet) has(m engine.Hosted) bool {
	return s.upper.Get(m.Group) == uint32(m.Member>>32)+1 && s.lower.Get(m.Group) == uint32(m.Member)
}
