package indexes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// A restore waits for the indexes twice. They must exist before it adds a group, so that the group can reserve its
// keys. And they must have the restored rows before it returns, so that its caller does not read an incomplete list.

// restoresWholeFleet reports whether a full restore is incomplete. No shard can be created meanwhile. c may be nil.
func restoresWholeFleet(c catalog.View) bool {
	return c != nil && slices.ContainsFunc(c.Restores(), func(r catalog.Restore) bool { return !r.Complete && r.Whole() })
}

// Prepare implements control.Indexes.
func (s *Service) Prepare(ctx context.Context, types []string) error {
	for _, typeName := range types {
		if err := s.awaitRecords(ctx, typeName); err != nil {
			return err
		}
		for _, d := range globalindex.Of(s.definitionOf(typeName)) {
			shape := d.Shape
			if x := s.recordOf(typeName, d.Name); x != nil {
				shape = x.Shape
			}
			if !d.Dropped && !restoresWholeFleet(s.Catalog.View()) {
				_, _, _ = s.readable(ctx, typeName, shape) // it waits only for a build that is about to finish
			}
		}
	}
	return nil
}

// awaitRecords waits for the unique indexes of a type that the fleet is about to record, as it is just after its first
// start.
func (s *Service) awaitRecords(ctx context.Context, typeName string) error {
	for _, d := range s.declaredUnique(typeName) {
		giveUp := s.Exec.Monotonic() + int64(s.Router.Timeout)
		for s.recordOf(typeName, d.Name) == nil {
			c, _, err := s.current(ctx)
			if err != nil {
				return fmt.Errorf("read the fleet's global indexes: %w", err)
			}
			if d.Dropped || !s.expected(c, typeName, d.Shape) || restoresWholeFleet(c) {
				break
			}
			if s.Exec.Monotonic() > giveUp {
				return globalindex.Unavailable(d.Name,
					"the fleet has not begun to build it yet; see fleetctl doctor, and try again")
			}
			if err := s.Exec.Await(ctx, awaitEvery); err != nil {
				return err
			}
		}
	}
	return nil
}

// recorded returns the indexes that the fleet keeps for some types, as far as this node knows.
func (s *Service) recorded(types []string) []*globalindex.Index {
	records := s.Catalog.Indexes()
	if records == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(records.All), func(x *globalindex.Index) bool {
		return x.Dropped || x.Dropping || !slices.Contains(types, x.Type)
	})
}

// recordOf returns one of the recorded indexes, or nil.
func (s *Service) recordOf(typeName, index string) *globalindex.Index {
	for _, x := range s.recorded([]string{typeName}) {
		if x.Name == index {
			return x
		}
	}
	return nil
}

// RetireLagging implements control.Indexes.
func (s *Service) RetireLagging(ctx context.Context, types []string) error {
	for _, x := range s.recorded(types) {
		if x.Unique {
			continue
		}
		c, err := s.Router.CompleteCatalog(ctx)
		if err != nil {
			return err
		}
		if len(s.namesOf(c, x.Type, group.Filter{}, 1)) > 0 { // then the first attempt has retired it
			continue
		}
		err = s.amend(ctx, x.Type, x.Name, func(x *globalindex.Index, _ *poll) (*globalindex.Index, error) {
			next := x.Clone()
			for i := range next.Layouts {
				next.Layouts[i].Stage = globalindex.Retired
			}
			return next, nil
		})
		if err != nil {
			return fmt.Errorf("global index %q: %w", x.Name, err)
		}
	}
	return nil
}

// AwaitBuilt implements control.Indexes.
func (s *Service) AwaitBuilt(ctx context.Context, types []string, stall time.Duration) error {
	for giveUp := s.Exec.Monotonic() + int64(stall); ; {
		unbuilt := slices.DeleteFunc(s.recorded(types), func(x *globalindex.Index) bool {
			return x.At(globalindex.Filled, globalindex.Ready) != nil
		})
		if len(unbuilt) == 0 {
			return nil
		}
		l := unbuilt[0].At(globalindex.Building)
		if l != nil && l.Waits == "" && s.catalogAnswers(ctx, stall) {
			giveUp = s.Exec.Monotonic() + int64(stall)
		}
		if s.Exec.Monotonic() > giveUp || !s.Exec.Sleep(ctx, awaitEvery) {
			return fmt.Errorf("global index %q is still being built", unbuilt[0].Name)
		}
	}
}

// catalogAnswers reports whether the catalog has a leader, and therefore whether keepers run.
func (s *Service) catalogAnswers(ctx context.Context, within time.Duration) bool {
	ctx, cancel := s.Exec.WithTimeout(ctx, within)
	defer cancel()
	return s.Router.CatchUp(ctx) == nil
}

// AwaitRows implements control.Indexes. It does the keeper's work from the newest group to the oldest, so the two meet
// in the middle.
func (s *Service) AwaitRows(ctx context.Context, groups []*catalog.Group, stall time.Duration) error {
	slices.SortFunc(groups, func(a, b *catalog.Group) int { return cmp.Compare(b.ID, a.ID) })
	remaining, giveUp := scheduler.WithCancel(ctx, s.Exec)
	defer giveUp()
	return s.Exec.Each(len(groups), parallelCalls, func(i int) error {
		g := groups[i]
		lacks := func(x *globalindex.Index) bool { return g.ID >= x.Seen && x.At(globalindex.Ready) != nil }
		if !slices.ContainsFunc(s.recorded([]string{g.Type}), lacks) {
			return nil
		}
		if remaining.Err() != nil {
			return ctx.Err()
		}
		if err := s.sendRows(ctx, g, stall); err != nil {
			giveUp()
			return fmt.Errorf("object %q is not indexed yet: %w", g.Name, err)
		}
		return nil
	})
}

// sendRows is visit for one object, with a time limit for each batch.
func (s *Service) sendRows(ctx context.Context, g *catalog.Group, stall time.Duration) error {
	records := s.Catalog.Indexes()
	if records == nil {
		return errors.New("this node has no copy of the catalog")
	}
	err := s.retryFor(ctx, stall, func(ctx context.Context) error {
		return s.step(ctx, g.Name, g.ID, &globalindex.Step{Policy: records.Policy(g.Type).Encoded, Visit: true})
	})
	for more := true; more && err == nil; {
		err = s.retryFor(ctx, stall, func(ctx context.Context) (err error) {
			more, err = s.send(ctx, name{g.Type, ""}, g.Name, asVisitor)
			return err
		})
	}
	return err
}

// retryFor repeats a call until it succeeds or the time is over.
func (s *Service) retryFor(ctx context.Context, limit time.Duration, call func(context.Context) error) error {
	ctx, cancel := s.Exec.WithTimeout(ctx, limit)
	defer cancel()
	for {
		if err := call(ctx); err == nil || !s.Exec.Sleep(ctx, awaitEvery) {
			return err
		}
	}
}
