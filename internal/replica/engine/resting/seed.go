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

// A Seed is the small snapshot of an unloaded member, with which a new member of its group begins as an unloaded one. A snapshot has only what is
// committed, so any member that has promised nothing may begin with it. The group's leader need not know.
type Seed struct {
	Group    ident.GroupID  `msgpack:"g"`
	Snapshot store.Snapshot `msgpack:"s"`
	Body     []byte         `msgpack:"b"`
	Due      int64          `msgpack:"d,omitempty"` // this and Timers are as in residency.Numbers
	Timers   uint16         `msgpack:"n,omitempty"`

	TimerTrouble *timers.Trouble `msgpack:"f,omitempty"` // as in residency.Common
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

// Plant stores the seed of a member that was just recorded for the first time, and lists the member as unloaded. If it returns false, the caller starts
// the member from what its disk has.
func (n *Node) Plant(spec *durable.Spec, seed *Seed) bool {
	s := seed.Snapshot
	config, err := consensus.DecodeConfiguration(s.Config)
	if err != nil || len(seed.Body) > held.SmallState {
		return false
	}
	s.VoteTerm, s.Vote = s.Term, 0 // the vote is that of another member
	w, err := n.Disk.CreateSmall(spec.Key(), seed.Body)
	if err != nil {
		return false
	}
	if n.Disk.Note(w.Commit(s)) != nil {
		w.Abort()
		return false
	}
	n.Peers.Count(routes.Others(&config, n.ID), nil, n.Disk.Exec.Monotonic)
	n.Add(spec.Group, &residency.Unloaded{
		Numbers: residency.Numbers{Index: s.Index, ConfigIndex: s.ConfigIndex, Size: int64(len(seed.Body)), Due: seed.Due, Timers: seed.Timers, Created: spec.Created},
		Name:    spec.Name, Nodes: residency.NodesOf(&config), Origin: residency.OriginOf(spec),
		Common: &residency.Common{
			Type: spec.Type, Member: spec.Member, Term: s.Term, LastTerm: s.Term, Unlogged: true,
			TimerTrouble: seed.TimerTrouble,
			Follows:      seed.TimerTrouble == nil && n.mayFollow(spec.Type, &s, &config, firstLease(spec.Config)),
		},
	})
	return true
}
