package indexes

import (
	"context"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

// Describe returns all that this node's catalog knows of the indexes. It asks nobody, so they have no sizes and no lag.
func (s *Service) Describe() (all []view.GlobalIndex) {
	c, records := s.Catalog.View(), s.Catalog.Indexes()
	if c == nil || records == nil {
		return nil
	}
	for _, n := range namesIn(c, records) {
		if v, exists := describe(c, records, n, records.Find(n.typeName, n.index)); exists {
			all = append(all, v)
		}
	}
	return all
}

// describe returns false for an index that builds declare only as dropped, once it is gone. x may be nil.
func describe(
	c catalog.View, records *globalindex.Records, n name, x *globalindex.Index,
) (v view.GlobalIndex, exists bool) {
	v = view.GlobalIndex{Type: n.typeName, Name: n.index, State: view.IndexWaiting}
	p := pollOf(c, records, n.typeName, n.index)
	wanted := slices.IndexFunc(p.specs, func(s globalindex.Spec) bool { return !s.Dropped })
	var shape globalindex.Shape
	switch {
	case x != nil && !x.Dropped:
		shape = x.Shape
		shown := x
		if !c.Partial() { // otherwise the loss of a shard shows when the keeper has recorded it
			shown = retireLost(c, x)
		}
		describeRecord(&v, shown)
		if i := p.interruption(x); i != nil && i.Begun {
			v.State, v.Waits = view.IndexInterrupted, i.Reason
		} else if v.State == view.IndexReady && (p.drops(x) || !x.Unique && p.lacking > 0) {
			// A leader that lacks it sends no changes.
			v.State = view.IndexWaiting
		}
	case wanted < 0:
		return v, false
	default:
		shape, v.Shards = p.specs[wanted].Shape, p.shards(p.specs[wanted])
	}
	v.Table, v.Unique = shape.Table, shape.Unique
	nodes := c.Nodes()
	names := catalog.NamesOf(nodes)
	for _, node := range nodes {
		if node.State == placement.Dead || node.State == placement.Inactive || node.Build == nil || node.Build.Type(n.typeName) == nil {
			continue
		}
		specs, list := globalindex.Published(node.Build.Type(n.typeName)), &v.Differing
		if i := slices.IndexFunc(specs, func(s globalindex.Spec) bool { return s.Name == n.index && !s.Dropped }); i < 0 {
			list = &v.Lacking
		} else if specs[i].Computes(shape) {
			list = &v.Declared
		}
		*list = append(*list, names.Of(node.ID))
		slices.Sort(*list)
	}
	if restoresWholeFleet(c) && (v.State == view.IndexReady || v.State == view.IndexBuilding) {
		v.State, v.Waits = view.IndexBuilding, "the fleet is being restored"
	}
	return v, true
}

func describeRecord(v *view.GlobalIndex, x *globalindex.Index) {
	ready, building := x.At(globalindex.Ready), x.At(globalindex.Building)
	if v.Shards = x.Shards; building != nil {
		v.Done, v.Total, v.Waits = building.Done, building.Total, building.Waits
	}
	if l := serving(x); l != nil {
		v.Shards, v.Duplicates = l.Shards, l.Duplicates
	}
	switch {
	case x.Dropping && x.Enforced: // for its next form
	case x.Dropping:
		v.State = view.IndexDropping
	case ready != nil && (building != nil || x.Rebuild):
		v.State = view.IndexRebuilding
	case building == nil && v.Duplicates > 0:
		v.State = view.IndexDuplicates
	case ready != nil:
		v.State = view.IndexReady
	default:
		v.State = view.IndexBuilding
	}
}

// serving returns the layout that is most complete, or nil.
func serving(x *globalindex.Index) *globalindex.Layout {
	if l := x.At(globalindex.Ready, globalindex.Filled); l != nil {
		return l
	}
	return x.At(globalindex.Building)
}

// measureTime is how long Measure waits for the shards.
const measureTime = 2 * time.Second

// Measure adds the sizes to what Describe has returned.
func (s *Service) Measure(ctx context.Context, all []view.GlobalIndex) {
	ctx, cancel := s.Exec.WithTimeout(ctx, measureTime)
	defer cancel()
	records := s.Catalog.Indexes()
	if records == nil {
		return
	}
	_ = s.Exec.Each(len(all), parallelCalls, func(i int) error {
		v := &all[i]
		if x := records.Find(v.Type, v.Name); x != nil && serving(x) != nil {
			size, err := s.sizeOf(ctx, target{x, serving(x)})
			if v.Entries, v.Bytes = size.Entries, size.Bytes; err != nil {
				v.Entries, v.Bytes = -1, -1
			}
		}
		return nil
	})
}
