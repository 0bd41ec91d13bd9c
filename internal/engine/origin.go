package engine

import (
	"encoding/binary"

	"github.com/raftfleet/raftfleet/internal/ident"
)

// origin is the part of a Spec that says how a group began. In a small fleet a million groups have only a few different ones. If a member's origin stays
// in memory, loading it does not read its record, which would be another page of the disk.
type origin struct {
	config string
	voters string // peerBytes for each
	loaded bool
}

const (
	peerBytes = 16
	// maxOrigins is how many different ones a node keeps.
	maxOrigins = 4096
)

func originOf(s *Spec) *origin {
	voters := make([]byte, 0, 5*peerBytes)
	for _, p := range s.InitialVoters {
		voters = appendUint64(appendUint64(voters, uint64(p.Member)), uint64(p.Node))
	}
	return &origin{string(s.Config), string(voters), s.Loaded}
}

// complete sets the fields of a Spec that the origin has.
func (o *origin) complete(s *Spec) {
	if s.Loaded = o.loaded; o.config != "" {
		s.Config = []byte(o.config)
	}
	s.InitialVoters = make([]Peer, len(o.voters)/peerBytes)
	for i := range s.InitialVoters {
		b := []byte(o.voters[i*peerBytes:][:peerBytes])
		s.InitialVoters[i] = Peer{ident.MemberID(binary.LittleEndian.Uint64(b)), ident.NodeID(binary.LittleEndian.Uint64(b[8:]))}
	}
}

// forgetOrigin makes the next load of a member read its record.
func (h *Host) forgetOrigin(g ident.GroupID) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if u := h.unloaded.get(g); u != nil {
		u.origin = nil
		h.setUnloaded(g, u)
	}
}
