package engine

import (
	"errors"
	"fmt"
	"slices"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/damage"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/resting"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// New members are stored in batches, whether their groups are new, move here or are restored. A member with a
// resting.Seed begins as a record. The callers keep Start and Destroy from running meanwhile.

// An arrival is a member that this node has never had. seed may be nil.
type arrival struct {
	spec *Spec
	seed *resting.Seed
}

// StartAll is Start for many members, of which some may have seeds from other nodes. It returns those that it has left
// to Start, which deals with what is special about them.
func (h *Lifecycle) StartAll(specs []Spec, seeds map[ident.GroupID]*resting.Seed) (left []Spec, err error) {
	trust, hasRoom, leaveSoon := h.Trust(), h.HasRoom(), h.newObjectsLeaveSoon()
	var all []arrival
	for i := range specs {
		a := arrival{spec: &specs[i]}
		mayHaveLed := trust != damage.TrustNew && a.spec.FirstLeader() == consensus.MemberID(a.spec.Member)
		switch {
		case !h.mayAdd(a.spec) || mayHaveLed:
			left = append(left, *a.spec)
			continue
		case !hasRoom || h.hooks[a.spec.Type] != nil:
		case !a.spec.IsInitial():
			a.seed = seeds[a.spec.Group]
		case leaveSoon:
			a.seed = h.resting.EmptySeed(a.spec)
		}
		all = append(all, a)
	}
	if h.storeAll(all) != nil { // one that has a record already must not cost the others their seeds
		all = slices.DeleteFunc(all, func(a arrival) bool {
			failed := h.storeAll([]arrival{a}) != nil
			if failed {
				left = append(left, *a.spec)
			}
			return failed
		})
	}
	return left, h.beginAll(all)
}

// newObjectsLeaveSoon reports whether the members of new objects will soon be records anyway.
func (h *Lifecycle) newObjectsLeaveSoon() bool {
	v := h.members.View()
	counts := v.Counts()
	v.Close()
	many := counts.InMemory+counts.Unloaded > manyMembers*len(h.loops) || h.memory.Churns()
	return many && feature.Outlooks.In(h.fleetRules()) && h.loader.records.HasRoom()
}

// Plant adds the initial members of restored groups with their first states. It never touches a member that this node
// has, and returns the groups that it has planted.
func (h *Lifecycle) Plant(specs []Spec, states []resting.FirstState) (planted []ident.GroupID, err error) {
	if !h.HasRoom() {
		return nil, nil
	}
	var all []arrival
	for i := range specs {
		if spec := &specs[i]; h.mayAdd(spec) {
			all, planted = append(all, arrival{spec, h.resting.SeedOf(spec, &states[i])}), append(planted, spec.Group)
		}
	}
	if err := h.storeAll(all); err != nil {
		return nil, fmt.Errorf("plant restored groups: %w", err)
	}
	return planted, h.beginAll(all)
}

// mayAdd reports whether a member can be an arrival. With damage.TrustNone, one without a record may have voted.
func (h *Lifecycle) mayAdd(spec *Spec) bool {
	_, hosted := h.directory.Info(spec.Group)
	return !hosted && h.types[spec.Type] != nil && !spec.Group.IsCatalog() && h.Trust() != damage.TrustNone
}

// storeAll stores all members in one transaction, or none.
func (h *Lifecycle) storeAll(all []arrival) (err error) {
	if len(all) == 0 {
		return nil
	}
	members, newest := make([]store.NewMember, len(all)), ident.GroupID(0)
	for i, a := range all {
		if a.seed != nil {
			members[i], err = a.seed.Stored(a.spec)
		} else {
			members[i], err = a.spec.Stored()
		}
		if err != nil {
			return err
		}
		newest = max(newest, a.spec.Group)
	}
	h.TellWitness(newest)
	return h.disk.Note(h.store.AddMembers(members))
}

// beginAll starts or lists the members that were just stored.
func (h *Lifecycle) beginAll(all []arrival) (err error) {
	for _, a := range all {
		g, record := a.spec.Group, durable.Record{Spec: *a.spec}
		switch {
		case a.seed == nil || a.seed.Leads(): // it is durable now, so another start is not the first one
			err = errors.Join(err, h.start(record, a.spec.FirstLeader(), 0))
		case h.hooks[a.spec.Type] != nil || !h.resting.List(a.spec, a.seed):
			err = errors.Join(err, h.start(record, 0, 0))
		default:
			h.maintenance.NoteArrival(g)
			if l := h.loopOf(g); a.seed.Follows() {
				l.call(func() { l.records.Greet(g) })
			}
		}
	}
	return err
}
