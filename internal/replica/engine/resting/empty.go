package resting

import (
	"bytes"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// The members of a new object can begin with a snapshot of the empty state. A follower is then a record at once. It
// waits for the leader's first entry as it would for an outlook, so it is loaded if none comes. The first leader begins
// in memory, and can leave it without writing another snapshot.

// EmptySeed returns the seed of such a member, or nil if the member must begin without one.
func (n *Node) EmptySeed(spec *durable.Spec) (seed *Seed) {
	defer func() {
		if recover() != nil { // the loaded member reports the panic
			seed = nil
		}
	}()
	typ, leader := n.Types[spec.Type], spec.FirstLeader()
	config, err := n.DecodeConfig(spec.Config)
	if err != nil || !typ.isObject || leader == 0 {
		return nil
	}
	var s rsm.State
	id := n.Identity(spec)
	id.Type = typ.Type
	s.Init(id, config, firstIndex, spec.Created)
	if !liveness.MayUnload(s.Config) || durable.LeaseOf(config) != (durable.Lease{}) {
		return nil
	}
	s.Begin()
	body := bytes.NewBuffer(make([]byte, 0, 256))
	s.WriteHead(body)
	if s.WriteBody(body, int(feature.Outlooks.Since())) != nil || body.Len() > store.MaxFirstBody {
		return nil
	}
	seed = firstSeed(spec, body.Bytes())
	seed.leads = leader == consensus.MemberID(spec.Member)
	seed.follows = !seed.leads
	return seed
}
