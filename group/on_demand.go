package group

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// OnDemand says how the groups of a type are created and end, see [Definition.OnDemand].
type OnDemand struct {
	// Replicas is the number of members of a new group, 1 to 9. Default 3.
	Replicas int
	// Placement says on which nodes the members of a new group may be. Default: on all.
	Placement Placement
	// MaxGroups protects the fleet from a client that invents names: it is how many groups of the type the fleet may have.
	// Those that were added by other means count too, and one that has ended may count for another minute. Neither a call nor
	// fleet.Node.AddConsensusGroups adds more. Default 100 000.
	MaxGroups int
	// RemoveAfter ends every group of the type that nobody has used for this time, or up to a quarter longer. Commands,
	// watches, and queries that ask the leader are use. A group with pending timers or effects stays, and so does one whose
	// consumers have not received all items. Default 0: groups stay.
	RemoveAfter time.Duration
	// MaxLingering is how many groups of the type may have ended and still keep keys, messages, effects or decisions. They have members, and do not count for
	// MaxGroups. While there are so many, a call that needs another name fails with [ErrTooManyGroups]. Default: MaxGroups, and at least 100 000.
	//
	// Before it refuses a call, the fleet forgets the oldest keys of objects that never existed, which store only
	// rejections. It keeps each for at least 4 minutes after its last use.
	MaxLingering int
}

const (
	maxReplicas    = 9
	maxRemoveAfter = 10 * 365 * 24 * time.Hour
)

// OnDemand creates the groups of the type when they are first used. A command on a name without a group creates one, exactly
// one also if many nodes call at the same time. A query creates nothing: without a group, it is answered from the state of a new
// one. A command that would create more than [OnDemand].MaxGroups groups fails with [ErrTooManyGroups]. A group that was removed
// with fleet.Keep is not created until its archive is restored or dropped.
//
// If callers choose the names, declare which commands create an object, see [Operation.Creates]. Otherwise any failed
// command with an idempotency key leaves a group behind that stores the error, and counts toward
// [OnDemand].MaxLingering.
//
// A command that meets a group which has just ended goes to the next group of the name. A command that may have been applied
// in the old group is never applied in the next one.
//
// Call OnDemand in package variables. It panics if a field is not valid. It returns d.
func (d *Definition[S]) OnDemand(o OnDemand) *Definition[S] {
	d.core.setOnDemand(o)
	return d
}

func (d *definition) setOnDemand(o OnDemand) {
	d.mustBeOpen()
	o.Replicas, o.MaxGroups = cmp.Or(o.Replicas, 3), cmp.Or(o.MaxGroups, 100_000)
	o.MaxLingering = cmp.Or(o.MaxLingering, max(o.MaxGroups, 100_000))
	if o.MaxLingering < 1 || o.Replicas < 1 || o.Replicas > maxReplicas || o.MaxGroups < 1 || o.RemoveAfter < 0 || o.RemoveAfter > maxRemoveAfter {
		panic(fmt.Sprintf("group: type %q: OnDemand is %+v: give 1 to %d replicas, at least one group, and at most 10 years", d.name, o, maxReplicas))
	}
	d.removeAfter, d.maxGroups = o.RemoveAfter, o.MaxGroups
	create := &calloption.OnDemand{
		Replicas: o.Replicas, MaxGroups: o.MaxGroups, MaxLingering: o.MaxLingering, Require: o.Placement.Require, PreferLeader: o.Placement.PreferLeader,
		Object: d.object,
		Query: func(name string, now time.Time, query []byte) ([]byte, error) {
			meta := Meta{Name: name, Time: now, Behavior: d.behavior}
			typedef.SetView(&meta, typedef.View{Blank: true})
			result, err := d.newMachine().QueryWith(meta, query)
			if err != nil { // if a method of the error panics, that must count as a panic of the query
				_, _ = err.Error(), errors.Is(err, ErrPanicked)
			}
			return result, err
		},
	}
	d.typed = []CallOption{func(c calloption.Options) calloption.Options {
		c.Type, c.OnDemand = d.name, create
		return c
	}}
}

// RemoveAfter tells the engine after which time without use a group ends.
func (m *stateMachine) RemoveAfter() time.Duration { return m.definition.removeAfter }

// MaxGroups tells package fleet how many groups of the type there may be, 0 for no limit.
func (m *stateMachine) MaxGroups() int { return m.definition.maxGroups }
