package engine

import (
	"io"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/held"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/replica/engine/routes"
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
}

// Seeds returns those of the groups whose members here are small and unloaded, and lead or know no leader. The snapshot of a follower may be older than
// the leader's log.
func (h *Lifecycle) Seeds(groups []ident.GroupID) (seeds []Seed) {
	for _, g := range groups {
		_, u := h.find(g)
		if !h.isSmall(g, u) {
			continue
		}
		if leader := h.directory.infoOf(g, u).Leader; leader != 0 && leader != h.node {
			continue
		}
		if seed, ok := h.readSeed(g, u); ok {
			seeds = append(seeds, seed)
		}
	}
	return seeds
}

func (h *Lifecycle) readSeed(g ident.GroupID, u *residency.Unloaded) (Seed, bool) {
	s, body, err := h.disk.OpenSnapshot(store.Key{Group: g, Member: u.Common.Member}, func() {}) // the load that follows finds the damage
	if err != nil {
		return Seed{}, false
	}
	defer body.Close()
	if s.Size == 0 || s.Size > held.SmallState || s.Index > u.Index { // one with rows on disk has no size
		return Seed{}, false
	}
	seed := Seed{Group: g, Snapshot: s, Body: make([]byte, s.Size), Due: u.Due, Timers: u.Timers}
	_, err = io.ReadFull(body, seed.Body)
	return seed, err == nil
}

// plant stores the seed of a member that was just recorded for the first time, and lists the member as unloaded. If it returns false, the caller starts
// the member from what its disk has.
func (h *Lifecycle) plant(spec *Spec, seed *Seed) bool {
	s := seed.Snapshot
	config, err := consensus.DecodeConfiguration(s.Config)
	mayStayUnloaded := !spec.IsInitial() && h.hooks[spec.Type] == nil
	if err != nil || len(seed.Body) > held.SmallState || !mayStayUnloaded || !h.HasRoom() {
		return false
	}
	s.VoteTerm, s.Vote = s.Term, 0 // the vote is that of another member
	w, err := h.disk.CreateSmall(spec.Key(), seed.Body)
	if err != nil {
		return false
	}
	if h.disk.Note(w.Commit(s)) != nil {
		w.Abort()
		return false
	}
	h.health.peers.Count(routes.Others(&config, h.node), nil, h.exec.Monotonic)
	h.members.AddUnloaded(spec.Group, &residency.Unloaded{
		Numbers: residency.Numbers{Index: s.Index, ConfigIndex: s.ConfigIndex, Size: int64(len(seed.Body)), Due: seed.Due, Timers: seed.Timers, Created: spec.Created},
		Name:    spec.Name, Nodes: residency.NodesOf(&config), Origin: residency.OriginOf(spec),
		Common: &residency.Common{Type: spec.Type, Member: spec.Member, Term: s.Term, Unlogged: true},
	})
	h.maintenance.NoteArrival(spec.Group)
	return true
}

// ExpectSeeds must be called before seeds are fetched, and end when they are planted, see erasure.Eraser.ExpectSeeds.
func (h *Lifecycle) ExpectSeeds() (end func()) { return h.maintenance.ExpectSeeds() }
