package client

import (
	"hash/maphash"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/transport/callstream"
)

// hints has the leaders and implicit sessions of very many groups, in about 85 bytes each and without pointers. It
// keeps only a hash of each name. If two names share one, a node refuses the session as it would that of a removed
// group, and the client asks for another.
type hints struct {
	limit  int
	seed   maphash.Seed
	byHash map[uint64]hint
}

// A hint is what is worth knowing of a group that has no entry.
type hint struct {
	leader  ident.NodeID
	group   ident.GroupID
	session uint64 // the ID of the implicit session, or 0
}

func newHints(limit int) hints {
	return hints{limit: limit, seed: maphash.MakeSeed(), byHash: make(map[uint64]hint)}
}

// get returns the zero hint for an unknown name.
func (h *hints) get(name string) hint { return h.byHash[maphash.String(h.seed, name)] }

func (h *hints) isFull() bool { return len(h.byHash) >= h.limit }

// put replaces the hint of a name. It drops a random other one if there is no room.
func (h *hints) put(name string, known hint) {
	hash := maphash.String(h.seed, name)
	if known == (hint{}) {
		delete(h.byHash, hash)
		return
	}
	h.byHash[hash] = known
	if len(h.byHash) <= h.limit {
		return
	}
	for other := range h.byHash {
		if other != hash {
			delete(h.byHash, other)
			return
		}
	}
}

// hint returns what remains of an entry that is dropped. A registered session does not, since it needs its count.
func (e *entry) hint() hint {
	known := hint{leader: e.leader}
	if s := e.session; s != nil && !s.Registered && !s.spent {
		known.group, known.session = s.Group, s.ID
	}
	return known
}

// complete gives an entry what it lacks. It replaces nothing that calls have found out: that is newer, and the slots of
// a session may be in use.
func (e *entry) complete(known hint) {
	if e.leader == 0 {
		e.leader = known.leader
	}
	if e.session == nil && e.opening == nil && known.session != 0 {
		e.session = &session{Session: callstream.Session{Group: known.group, ID: known.session}}
	}
}
