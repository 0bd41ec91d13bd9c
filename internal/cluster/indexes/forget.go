package indexes

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/cluster/indexes/shard"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// Any reports whether the fleet may have an index or a shard of one.
func (s *Service) Any(ctx context.Context) bool {
	records := s.Catalog.Indexes()
	for i := 0; records != nil && i < len(records.All); i++ {
		if !records.All[i].Dropped {
			return true
		}
	}
	c, err := s.Router.CompleteCatalog(ctx)
	return err != nil || len(orphans(c, nil)) > 0
}

// Forget returns nil when no shard and no queue has a key of a row that was deleted or overwritten before the call. It asks every object of an indexed type.
func (s *Service) Forget(ctx context.Context) error {
	c, records, err := s.currentTable(ctx)
	if err != nil {
		return fmt.Errorf("global indexes: %w", err)
	}
	for _, x := range records.All {
		if x.Dropped {
			continue
		}
		err = s.sendAll(ctx, name{x.Type, x.Name}, s.namesOf(c, x.Type, group.Filter{}, math.MaxInt), asVisitor)
		if err == nil {
			err = s.forget(ctx, x)
		}
		if err != nil {
			return fmt.Errorf("global index %q of type %q: %w", x.Name, x.Type, err)
		}
	}
	for _, g := range orphans(c, records.All) {
		if err := s.forgetOrphan(ctx, g); err != nil && !errors.Is(err, group.ErrNoGroup) {
			return fmt.Errorf("%s, a shard that no global index has: %w", g.Name, err)
		}
	}
	return nil
}

// forgetOrphan returns nil when a shard without a layout has no keys. It has some if a recovered catalog has lost the record of its layout.
// A young one is not removed, because a keeper may be about to record it.
func (s *Service) forgetOrphan(ctx context.Context, g *catalog.Group) error {
	if s.isAbandoned(g) {
		return s.removeShard(ctx, g.Name)
	}
	ctx, cancel := s.Router.WithTimeout(ctx)
	defer cancel()
	has, err := shard.Describe.Call(ctx, routed{s.Router}, g.Name, shard.Question{Below: g.ID + 1, Limit: 1})
	if err == nil && (has.Entries > 0 || len(has.Contests) > 0) {
		return errors.New("it is not removed yet")
	}
	return err
}

func (s *Service) forget(ctx context.Context, x *globalindex.Index) error {
	if x.At(globalindex.Retired) != nil {
		return errors.New("its old shards are not removed yet")
	}
	for _, t := range targets(x) {
		done, err := s.sweep(ctx, t, atOnce, func(*globalindex.Entry) bool { return true })
		if err == nil && done.Unsettled > 0 {
			err = fmt.Errorf("%d keys without rows are held by a transaction, a rewind or a restore", done.Unsettled)
		}
		if err == nil && t.Unique { // a contest has its key too
			_, _, err = s.duplicates(ctx, t, math.MaxInt)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
