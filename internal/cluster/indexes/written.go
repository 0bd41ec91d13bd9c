package indexes

import (
	"cmp"
	"context"
	"slices"

	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// written adds the rows of the running builds to those that the catalog has recorded. x may be nil.
func (p *poll) written(x *globalindex.Index) globalindex.Written {
	if x == nil || x.Dropped {
		return globalindex.Written{}
	}
	w := globalindex.Written{Form: x.Form}
	if p.recorded.Form == x.Form {
		w = p.recorded
	}
	oldestFirst := func(a, b globalindex.Spec) int {
		return cmp.Or(cmp.Compare(a.Rows.Version, b.Rows.Version), cmp.Compare(len(a.Rows.Former), len(b.Rows.Former)))
	}
	for _, spec := range slices.SortedStableFunc(slices.Values(p.specs), oldestFirst) {
		if spec.Maintains(x.Shape) {
			w.Rows = w.Rows.With(spec.Rows)
		}
	}
	return w
}

// writers returns the poll without the builds that cannot have written their rows, because too few nodes could read
// those.
func (p poll) writers() *poll {
	all := p.specs
	p.specs = slices.DeleteFunc(slices.Clone(all), func(writer globalindex.Spec) bool {
		readers := 0
		for i := range all {
			if all[i].Rows.Version >= writer.Rows.Version {
				readers++
			}
		}
		return 2*readers <= min(replicasOf(&writer), len(all)+p.lacking)
	})
	return &p
}

func replicasOf(spec *globalindex.Spec) int { return cmp.Or(spec.Replicas, 3) }

// recordWritten replaces what the catalog has recorded about the rows, if that differs.
func (k *keeper) recordWritten(ctx context.Context, old, next globalindex.Written) error {
	if len(next.Setting()) > catalog.MaxSetting { // readers still learn the renames from the builds that run
		next.Rows.Former = nil
	}
	if old.Setting() == next.Setting() {
		return nil
	}
	ctx, cancel := k.Router.WithTimeout(ctx)
	defer cancel()
	_, err := k.Router.Propose(ctx,
		&catalog.SwapSetting{Key: globalindex.WrittenKey(k.typeName, k.index), Old: old.Setting(), New: next.Setting()})
	return cmp.Or(err, k.Router.CatchUp(ctx))
}

// forgetWritten is called when the running builds have decoded every row, so none is left of a build that was rolled
// back.
func (k *keeper) forgetWritten(ctx context.Context) error {
	records := k.Catalog.Indexes()
	if records == nil {
		return nil
	}
	return k.recordWritten(ctx, records.Written(k.typeName, k.index), globalindex.Written{})
}

// describeRows answers a globalindex.Describe.
func (s *Service) describeRows(ctx context.Context, r *globalindex.Read) (*globalindex.Written, error) {
	c, records := s.Catalog.View(), s.Catalog.RecentIndexes()
	if r.Fresh || c == nil || records == nil {
		ctx, cancel := s.Router.WithTimeout(ctx)
		defer cancel()
		var err error
		if c, records, err = s.current(ctx); err != nil {
			return nil, err
		}
	}
	p := pollOf(c, records, r.Type, r.Shape.Name)
	return new(p.written(records.Find(r.Type, r.Shape.Name))), nil
}
