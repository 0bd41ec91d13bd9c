package indexes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// ErrNoIndex is the error for a name that neither the fleet nor any build has.
var ErrNoIndex = errortable.ErrNoIndex

// named returns the current record of an index.
func (s *Service) named(ctx context.Context, typeName, index string) (catalog.View, *globalindex.Index, error) {
	ctx, cancel := s.Router.WithTimeout(ctx)
	defer cancel()
	c, records, err := s.current(ctx)
	if err != nil {
		return nil, nil, err
	}
	x := records.Find(typeName, index)
	if x != nil && !x.Dropped {
		return c, x, nil
	}
	if _, declared := describe(c, records, name{typeName, index}, x); declared {
		return nil, nil, notReady("the fleet builds it once the builds of all nodes have it")
	}
	return nil, nil, ErrNoIndex
}

// withFilled calls read with the layout that has all rows, even if it has duplicates, and again if that was replaced meanwhile.
func (s *Service) withFilled(ctx context.Context, typeName, index string, read func(target) error) error {
	for {
		c, x, err := s.named(ctx, typeName, index)
		if err != nil {
			return err
		}
		l := x.At(globalindex.Ready, globalindex.Filled)
		if l == nil {
			_, err = s.whyNotReady(c, x, typeName, x.Shape)
			return err
		}
		if err := read(target{x, l}); !errors.Is(err, errMoved) {
			return err
		}
	}
}

// amend records a change of an index, and tries again if its keeper was faster.
func (s *Service) amend(ctx context.Context, typeName, index string, edit func(*globalindex.Index, *poll) (*globalindex.Index, error)) error {
	for {
		c, x, err := s.named(ctx, typeName, index)
		if err != nil {
			return err
		}
		p := pollOf(c, s.Catalog.Indexes(), typeName, index)
		next, err := edit(x, &p)
		if err == nil {
			err = s.record(ctx, x, next)
		}
		if !errors.Is(err, catalog.ErrPhaseMoved) {
			return err
		}
	}
}

func refusal(why string) error { return &catalog.Refusal{Sentinel: catalog.ErrRefused, Detail: why} }

// Rebuild asks the keeper for a new layout. shards is 0 to keep their number.
func (s *Service) Rebuild(ctx context.Context, typeName, index string, shards int) error {
	if shards < 0 || shards > globalindex.MaxShards {
		return fmt.Errorf("%w: %d shards: give 1 to %d", group.ErrInvalidArgument, shards, globalindex.MaxShards)
	}
	ctx, cancel := s.Router.WithTimeout(ctx)
	defer cancel()
	return s.amend(ctx, typeName, index, func(x *globalindex.Index, p *poll) (*globalindex.Index, error) {
		switch {
		case x.Dropping:
			return nil, refusal("it is being dropped or replaced")
		case p.specOf(x) == nil:
			return nil, refusal("no node has a build that computes its keys")
		}
		next := x.Clone()
		next.Shards, next.Rebuild, next.Repair = cmp.Or(shards, x.Shards), true, x.Unique
		return next, nil
	})
}

// awaitEvery is how often a node looks whether an index has reached a state.
const awaitEvery = 100 * time.Millisecond

// Drop removes an index that some builds lack, and returns when it no longer restricts any write.
func (s *Service) Drop(ctx context.Context, typeName, index string) error {
	ctx, cancel := s.Router.WithTimeout(ctx)
	defer cancel()
	err := s.amend(ctx, typeName, index, func(x *globalindex.Index, p *poll) (*globalindex.Index, error) {
		if p.lacking == 0 && slices.ContainsFunc(p.specs, func(s globalindex.Spec) bool { return !s.Dropped && s.Unique == x.Unique }) {
			return nil, refusal("all nodes declare it, so the fleet would build it again: deploy a build without it, or one that declares it as Dropped")
		}
		return dropping(x, false), nil
	})
	if _, unrecorded := errors.AsType[notReady](err); unrecorded && s.Catalog.View() != nil {
		return refusal("the fleet does not have it, and only some builds declare it")
	}
	for err == nil {
		if records := s.Catalog.Indexes(); records != nil {
			if x := records.Find(typeName, index); x == nil || !x.Dropping {
				return nil
			}
		}
		if err = s.Exec.Await(ctx, awaitEvery); err != nil {
			err = fmt.Errorf("its shards are still being removed: %w", err)
		}
	}
	return err
}

// Await returns when an index is ready and not being rebuilt, and has all that was committed before the call. Only ctx limits its time.
func (s *Service) Await(ctx context.Context, typeName, index string) error {
	for {
		c, x, err := s.named(ctx, typeName, index)
		if err == nil {
			v, _ := describe(c, s.Catalog.Indexes(), name{typeName, index}, x)
			if err = notReady("its state is " + v.State); v.State == view.IndexReady {
				if err = s.eachObjects(ctx, typeName, func(names []string) error { return s.sendAll(ctx, name{typeName, index}, names, asReader) }); err == nil {
					return nil
				}
			}
		}
		if errors.Is(err, ErrNoIndex) {
			return err
		}
		if ended := s.Exec.Await(ctx, awaitEvery); ended != nil {
			return fmt.Errorf("%w: %w", ended, err)
		}
	}
}

// eachObjects calls visit with the names of a type's objects, a few at a time.
func (s *Service) eachObjects(ctx context.Context, typeName string, visit func(names []string) error) error {
	for after := ""; ; {
		limited, cancel := s.Router.WithTimeout(ctx)
		names, err := s.objectsOf(limited, ObjectsRequest{Type: typeName, After: after})
		if cancel(); err != nil {
			return err
		}
		if err := visit(names); err != nil || len(names) < catchUpObjects {
			return err
		}
		after = names[len(names)-1]
	}
}
