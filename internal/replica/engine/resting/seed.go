package resting

import (
	"io"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/held"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/replica/engine/routes"
	"github.com/raftfleet/raftfleet/internal/state/timers"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// A Seed is the small snapshot with which a new member begins as a record. It comes from another member in a move, from
// a backup in a restore, or from the type of a new object. A snapshot has only what is committed, so any member that
// has promised nothing may begin with it. The group's leader need not know.
type Seed struct {
	Group    ident.GroupID  `msgpack:"g"`
	Snapshot store.Snapshot `msgpack:"s"`
	Body     []byte         `msgpack:"b"`
	Due      int64          `msgpack:"d,omitempty"` // this and Timers are as in residency.Numbers
	Timers   uint16         `msgpack:"n,omitempty"`

	TimerTrouble *timers.Trouble `msgpack:"f,omitempty"` // as in residency.Common

	needsLoad bool // its record could not say when the group is due
	follows   bool // the group is new, and its first leader is about to send an entry
	leads     bool // the group is new, and this member is its first leader
}

// ReadSeed returns the seed of an unloaded member, or false if its snapshot cannot serve as one.
func (n *Node) ReadSeed(g ident.GroupID, u *residency.Unloaded) (Seed, bool) {
	// The load that follows finds the damage.
	s, body, err := n.Disk.OpenSnapshot(store.Key{Group: g, Member: u.Common.Member}, func() {})
	if err != nil {
		return Seed{}, false
	}
	defer body.Close()
	if s.Size == 0 || s.Size > held.SmallState || s.Index > u.Index { // one with rows on disk has no size
		return Seed{}, false
	}
	seed := Seed{Group: g, Snapshot: s, Body: make([]byte, s.Size), Due: u.Due, Timers: u.Timers}
	seed.TimerTrouble = u.Common.TimerTrouble
	_, err = io.ReadFull(body, seed.Body)
	return seed, err == nil
}

// Follows reports whether the seed is the EmptySeed of a follower.
func (seed *Seed) Follows() bool { return seed.follows }

// Leads reports whether the seed is the EmptySeed of the first leader, which must be started and not listed.
func (seed *Seed) Leads() bool { return seed.leads }

// Stored returns what the store keeps of a member that begins with the seed.
func (seed *Seed) Stored(spec *durable.Spec) (store.NewMember, error) {
	m, err := spec.Stored()
	m.Snapshot, m.Body = seed.Snapshot, seed.Body
	m.Snapshot.VoteTerm, m.Snapshot.Vote = m.Snapshot.Term, 0 // a vote would be that of another member
	return m, err
}

// List lists a member as a record, once the store has it with its seed. If it returns false, the caller starts the
// member from what its disk has.
func (n *Node) List(spec *durable.Spec, seed *Seed) bool {
	s, typ := &seed.Snapshot, n.Types[spec.Type]
	config, err := consensus.DecodeConfiguration(s.Config)
	if err != nil || seed.needsLoad {
		return false
	}
	u := &residency.Unloaded{
		Numbers: residency.Numbers{
			Index: s.Index, ConfigIndex: s.ConfigIndex, Size: int64(len(seed.Body)),
			Due: seed.Due, Timers: seed.Timers, Created: spec.Created,
		},
		Name: spec.Name, Nodes: residency.NodesOf(&config), Origin: residency.OriginOf(spec),
		Common: &residency.Common{
			Type: spec.Type, RemoveAfter: typ.removeAfter(), Member: spec.Member, Term: s.Term, LastTerm: s.Term,
			Unlogged: true, TimerTrouble: seed.TimerTrouble,
			Follows: seed.TimerTrouble == nil && typ.mayFollow(s, &config, n.firstLease(spec.Config)),
		},
	}
	if seed.follows {
		c, leader := u.Common, config.Voters[0]
		u.Work, c.Leader, c.LeaderNode = residency.WorkUnknown, leader.ID, ident.NodeID(leader.Node)
		c.LeaderBoot = n.Peers.Of(c.LeaderNode).Boot
	}
	n.Peers.Count(routes.Others(&config, n.ID), nil, n.Disk.Exec.Monotonic)
	n.Add(spec.Group, u)
	return true
}
