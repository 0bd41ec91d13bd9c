package sim

import (
	"errors"
	"slices"
	"strings"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// fleetStorage is the store of a node of a fleet. It also has the identity, and the run
// learns from the members' records which groups there are.
type fleetStorage struct {
	*storage
	m *machine
}

// Identity implements store.Store.
func (s *fleetStorage) Identity() store.Identity {
	return store.Identity{Node: s.m.node.id, Fleet: s.m.identity, Name: s.m.name}
}

// SetIdentity implements store.Store. A node must stay in one fleet forever, and all nodes
// of a run must be in the same one.
func (s *fleetStorage) SetIdentity(id store.Identity) error {
	if err := s.d.boundary(); err != nil {
		return err
	}
	f, m := s.m.f, s.m
	switch {
	case id.Node != m.node.id || m.identity != 0 && id.Fleet != m.identity:
		f.violate(Apart, "node %d of fleet %x is to be node %d of fleet %x", m.node.id, uint64(m.identity), id.Node, uint64(id.Fleet))
	case id.Fleet == 0:
	case f.fleetID == 0:
		f.fleetID = id.Fleet
	case f.fleetID != id.Fleet:
		f.violate(OneFleet, "node %d becomes part of fleet %x, others are of %x", m.node.id, uint64(id.Fleet), uint64(f.fleetID))
	}
	m.identity = id.Fleet
	return nil
}

// PutMember implements store.Store.
func (s *fleetStorage) PutMember(k store.Key, record []byte) error {
	if err := s.storage.PutMember(k, record); err != nil {
		return err
	}
	var spec engine.Spec
	if err := msgpack.Unmarshal(record, &spec); err != nil {
		s.m.f.violate(Starts, "node %d: the record of %v cannot be read: %v", s.m.node.id, k, err)
		return nil
	}
	var marks struct {
		Differs *string `msgpack:"differs"`
	}
	if msgpack.Unmarshal(record, &marks) == nil && marks.Differs != nil {
		return nil // it never runs, so it may be one that was deleted before
	}
	s.m.f.hosted(s.m.node, &spec)
	return nil
}

// AddMembers implements store.Store. It takes single steps, so that the run sees each of them. A process does not
// outlive a failure between two steps.
func (s *fleetStorage) AddMembers(members []store.NewMember) error {
	if s.d.full {
		return store.ErrFull
	}
	for _, m := range members {
		if _, err := s.Member(m.Key); err == nil {
			return store.ErrStale
		}
	}
	for _, m := range members {
		if err := s.PutMember(m.Key, m.Record); err != nil {
			return err
		}
		if m.Snapshot.Index == 0 {
			continue
		}
		w, err := s.CreateSnapshot(m.Key)
		if err != nil {
			return err
		}
		if _, err := w.Write(m.Body); err != nil {
			return err
		}
		if err := w.Commit(m.Snapshot); err != nil {
			return errors.Join(err, s.Store.DeleteMember(m.Key))
		}
		s.m.f.result.Counts["members that begin as records"]++
	}
	return nil
}

// DeleteMember implements store.Store.
func (s *fleetStorage) DeleteMember(k store.Key) error {
	if err := s.storage.DeleteMember(k); err != nil {
		return err
	}
	if g := s.m.f.groupOf(k.Group); g != nil {
		g.replica(s.m.node, k.Member).removed = true
	}
	return nil
}

// Close implements store.Store. The next process uses the same disk.
func (s *fleetStorage) Close() error { return nil }

// hosted is called when a node has saved a member's record. All members of a group must
// begin alike.
func (f *fleetRun) hosted(n *node, spec *engine.Spec) {
	g := f.groupOf(spec.Group)
	if g == nil {
		g = f.newGroup(spec.Group, spec.Name, spec.InitialVoters)
		g.kind = spec.Type
	}
	f.result.Checked++
	g.restored = g.restored || spec.Loaded
	renamed := strings.HasPrefix(spec.Name, g.name+".") // a recovered catalog adopted it
	if g.name != spec.Name && !renamed || g.kind != spec.Type || !slices.Equal(g.first, spec.InitialVoters) {
		f.violate(Apart, "node %d begins group %d as %q of type %s with %v, others as %q of type %s with %v", n.id, spec.Group, spec.Name, spec.Type, spec.InitialVoters, g.name, g.kind, g.first)
	}
	if s := g.replica(n, spec.Member); s.node != n {
		f.violate(Apart, "group %d: member %d is on node %d and was on node %d", g.id, spec.Member, n.id, s.node.id)
	} else if s.removed {
		f.violate(Apart, "group %d: member %d begins anew on node %d, which had deleted it", g.id, spec.Member, n.id)
	}
}

// replica returns the replica with an id, and adds it if necessary.
func (g *groupModel) replica(n *node, id ident.MemberID) *replica {
	for _, s := range g.replicas {
		if s.member == id {
			return s
		}
	}
	g.anotherOn(n)
	s := &replica{member: id, node: n}
	g.replicas = append(g.replicas, s)
	return s
}
