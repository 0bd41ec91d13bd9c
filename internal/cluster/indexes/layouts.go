package indexes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/base/quote"
	"github.com/raftfleet/raftfleet/internal/cluster/indexes/shard"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

const (
	// visitedObjects is how many objects a keeper indexes before it records its progress.
	visitedObjects = 128
	// fullShard is the average size at which an index gets twice as many shards.
	fullShard = 2 << 30
)

// addLayout creates the shards of a new layout, and records next with it in place of old. A layout that is not complete is given up for it.
func (k *keeper) addLayout(ctx context.Context, c *catalog.Machine, old, next *globalindex.Index, spec *globalindex.Spec) error {
	l := globalindex.Layout{ID: uint64(k.Router.Clock.Now().UnixMicro()), Shards: next.Shards}
	for _, other := range next.Layouts {
		l.ID = max(l.ID, other.ID+1)
	}
	if restores := c.Restores().Incomplete(); slices.ContainsFunc(restores, catalog.Restore.Whole) {
		return restores.Await(next.ShardName(&l, 0), globalindex.ShardType)
	}
	limited, cancel := k.Exec.WithTimeout(ctx, orphanAge/2)
	defer cancel()
	how := &calloption.OnDemand{
		Replicas: replicasOf(spec), Require: spec.Require, MaxGroups: catalog.MaxGroups, MaxLingering: catalog.MaxGroups,
	}
	err := k.Exec.Each(l.Shards, 64, func(n int) error {
		_, err := k.Control.Groups.Create(limited, next.ShardName(&l, n), globalindex.ShardType, how)
		return err
	})
	if err = cmp.Or(err, k.Router.CatchUp(limited)); err != nil {
		return fmt.Errorf("create its shards: %w", err)
	}
	for i := range next.Layouts {
		if other := &next.Layouts[i]; other.Stage == globalindex.Building {
			other.Stage = globalindex.Retired
		}
	}
	l.Below, l.Total = c.NextGroup(), 0
	for g := range c.EachGroup() {
		if k.hasRows(g, next.Type) {
			l.Total++
		}
	}
	next.Layouts, next.Rebuild, next.Catalog = append(next.Layouts, l), false, c.ID()
	if err := k.record(limited, old, next); err != nil {
		return err
	}
	k.event("index_begun", next, fmt.Sprintf("%d objects, %d shards", l.Total, l.Shards))
	return nil
}

// retireLost returns x itself, unless one of its layouts may lack entries.
func retireLost(c catalog.View, x *globalindex.Index) *globalindex.Index {
	next := x
	for i, t := range targets(x) {
		lost := x.Catalog != c.ID() || c.Outdated(x, t.layout)
		for n := 0; n < t.layout.Shards && !lost; n++ {
			g, exists := c.Group(t.shardName(n))
			lost = !exists || g.ID >= t.layout.Below
		}
		if lost && t.layout.Stage != globalindex.Retired {
			next = next.Clone()
			next.Layouts[i].Stage = globalindex.Retired
		}
	}
	return next
}

// removeLayout removes the shards of a retired layout, and then the layout. Until then a node whose catalog is behind may read it, so writers keep it true.
func (k *keeper) removeLayout(ctx context.Context, t target) error {
	err := k.Exec.Each(t.layout.Shards, parallelCalls, func(n int) error {
		if err := k.removeShard(ctx, t.shardName(n)); !errors.Is(err, group.ErrNoGroup) {
			return err
		}
		return nil
	})
	if err != nil {
		return err
	}
	next := t.Clone()
	next.Layouts = slices.DeleteFunc(next.Layouts, func(l globalindex.Layout) bool { return l.ID == t.layout.ID })
	return k.record(ctx, t.Index, next)
}

// change records a change of one layout.
func (k *keeper) change(ctx context.Context, t target, edit func(*globalindex.Index, *globalindex.Layout)) error {
	next := t.Clone()
	edit(next, &next.Layouts[slices.IndexFunc(next.Layouts, func(l globalindex.Layout) bool { return l.ID == t.layout.ID })])
	if next.Setting() == t.Setting() {
		return nil
	}
	return k.record(ctx, t.Index, next)
}

// build indexes the next objects. One that is added meanwhile follows the layout from its first command on.
func (k *keeper) build(ctx context.Context, t target) error {
	c, err := k.Router.CompleteCatalog(ctx)
	if err != nil {
		return k.noteWaits(ctx, t, err)
	}
	names := k.namesOf(c, t.Type, group.Filter{After: t.layout.Cursor}, visitedObjects)
	if r := c.Rewind(); t.Unique && r.Stage != catalog.RewindOver && cmp.Or(r.Type, t.Type) == t.Type { // it may have reserved its keys only in older layouts
		err = errors.New("objects are being rewound")
	} else if len(names) > 0 {
		if err = k.visit(ctx, name{t.Type, t.Name}, names); err == nil && t.Repair {
			err = k.repair(ctx, t.Index, names)
		}
	} else if k.unvisited { // such an object may have got its name after the cursor had passed
		err = errors.New("objects are being restored or recovered")
	}
	if err != nil {
		return k.noteWaits(ctx, t, err)
	}
	if len(names) == 0 {
		return k.finish(ctx, t)
	}
	return k.change(ctx, t, func(_ *globalindex.Index, l *globalindex.Layout) {
		l.Cursor, l.Done, l.Waits = names[len(names)-1], l.Done+len(names), ""
		l.Total = max(l.Total, l.Done)
	})
}

// noteWaits records why a layout lacks rows, or that nothing is in its way if failure is nil. Its result includes the
// failure.
func (k *keeper) noteWaits(ctx context.Context, t target, failure error) error {
	var waits string
	if failure != nil {
		quoted := strconv.QuoteToASCII(quote.Shorten(failure.Error(), 300))
		waits = strings.ReplaceAll(quoted[1:len(quoted)-1], `\"`, `"`)
	}
	return errors.Join(failure, k.change(ctx, t, func(_ *globalindex.Index, l *globalindex.Layout) { l.Waits = waits }))
}

// finish lets readers use a layout that has all rows, unless the index has never been free of duplicates. It retires the older layouts.
func (k *keeper) finish(ctx context.Context, t target) error {
	stage, duplicates := globalindex.Ready, 0
	if t.Unique {
		if t.layout.Duplicates > 0 && !k.inspects(recountEvery) {
			return nil
		}
		found, open, err := k.duplicates(ctx, t, contestsAtOnce)
		if err != nil && !t.Proven {
			return err
		}
		if duplicates = len(found); duplicates+open > 0 && !t.Proven {
			stage = globalindex.Filled
		}
	}
	err := k.change(ctx, t, func(x *globalindex.Index, l *globalindex.Layout) {
		for i := range x.Layouts {
			x.Layouts[i].Stage = globalindex.Retired
		}
		*l = globalindex.Layout{ID: l.ID, Shards: l.Shards, Below: l.Below, Stage: stage, Duplicates: duplicates}
		x.Repair = x.Repair && x.Rebuild
		if stage == globalindex.Ready {
			x.Enforced, x.Proven = x.Unique, x.Unique
		}
	})
	if err == nil && stage == globalindex.Ready {
		k.event("index_ready", t.Index, "")
	}
	if err == nil && (t.Repair || !t.Unique) {
		return k.forgetWritten(ctx)
	}
	return err
}

// inspects reports whether the last look at the shards is so old that the keeper looks again now.
func (k *keeper) inspects(every time.Duration) bool {
	now := k.Exec.Monotonic()
	due := k.inspected == 0 || time.Duration(now-k.inspected) >= every
	if due {
		k.inspected = now
	}
	return due
}

// inspect ends the contests that are over, records how many are duplicates, and asks for more shards if these are large.
func (k *keeper) inspect(ctx context.Context, t target) error {
	every := inspectEvery
	if t.layout.Duplicates > 0 {
		every = recountEvery
	}
	if !k.inspects(every) {
		return nil
	}
	ctx, cancel := k.Router.WithTimeout(ctx)
	defer cancel()
	size, err := k.sizeOf(ctx, t)
	if err == nil && size.Bytes > fullShard*int64(t.layout.Shards) && t.layout.Shards < globalindex.MaxShards {
		return k.change(ctx, t, func(x *globalindex.Index, l *globalindex.Layout) {
			x.Shards, x.Rebuild = min(2*l.Shards, globalindex.MaxShards), true
		})
	}
	var found []Duplicate
	if err == nil && len(size.Contests) > 0 {
		found, _, err = k.duplicates(ctx, t, contestsAtOnce)
	}
	if err != nil {
		return err
	}
	return k.change(ctx, t, func(_ *globalindex.Index, l *globalindex.Layout) { l.Duplicates = len(found) })
}

// sizeOf adds up the shards of a layout. The result has one contest of each shard that has any.
func (s *Service) sizeOf(ctx context.Context, t target) (sum shard.Description, err error) {
	all := make([]shard.Description, t.layout.Shards)
	err = s.Exec.Each(len(all), parallelCalls, func(n int) (err error) {
		all[n], err = callShard(ctx, s, t, n, shard.Describe, shard.Question{Below: t.layout.Below, Limit: 1})
		return err
	})
	for _, d := range all {
		sum.Entries, sum.Bytes, sum.Contests = sum.Entries+d.Entries, sum.Bytes+d.Bytes, append(sum.Contests, d.Contests...)
	}
	return sum, err
}
