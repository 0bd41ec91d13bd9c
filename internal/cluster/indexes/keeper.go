package indexes

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/budget"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/cluster/control"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/routing/router"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// The catalog's leader runs a keeper for each index. All that a keeper has done is in the index's record, which it changes by compare-and-set. So the next
// leader simply goes on, and a deposed one does no harm.

const (
	// lookEvery is how often a keeper looks at its index. It waits retryAfter after a failure.
	lookEvery, retryAfter = 250 * time.Millisecond, time.Second
	// inspectEvery is how often it asks the shards for their sizes and contests, and recountEvery how often while there are duplicates.
	inspectEvery, recountEvery = 10 * time.Second, time.Second
	// A sweep for ended objects rests for at least sweepEvery, and sweepRest times as long as it has taken.
	sweepEvery, sweepRest = 5 * time.Second, 20
	// mostPerEntry limits that time for each entry. Beyond it, the sweep has not worked, but waited for a shard or an object that was down.
	mostPerEntry = time.Millisecond
	// orphanAge is the age from which a shard that no layout has is removed. A keeper creates shards before it records their layout.
	orphanAge = 2 * time.Minute
)

func (s *Service) leads() bool {
	info, _ := s.Router.Directory.Info(s.Catalog.Group())
	return info.Leader == s.Router.ID && s.Catalog.Current() != nil && s.Router.Versions.FleetHas(feature.GlobalIndexes)
}

// keep starts the keepers while this node leads the catalog. In a fleet without indexes it only waits for the catalog to change.
func (s *Service) keep(ctx context.Context) {
	var running atomics.Map // by name
	var known []name
	var builds, records = s.Catalog.Builds(), s.Catalog.RecentIndexes()
	for first, tidied := true, int64(0); ; {
		changed, wait := s.Catalog.Changed(), time.Duration(0)
		c, b, r := s.Catalog.Load(), s.Catalog.Builds(), s.Catalog.RecentIndexes()
		if c != nil && r != nil && (first || b != builds || r != records) {
			first, builds, records, known = false, b, r, namesIn(c, r)
		}
		if len(known) > 0 || r != nil && len(r.All) > 0 {
			changed, wait = nil, lookEvery/2
		}
		if wait != 0 && s.leads() {
			for _, n := range known {
				if _, runs := running.LoadOrStore(n, nil); !runs {
					s.Exec.Background(func(ctx context.Context) {
						defer running.Delete(n)
						(&keeper{Service: s, name: n, ended: true, loaded: true}).run(ctx)
					})
				}
			}
			if now := s.Exec.Monotonic(); now-tidied > int64(orphanAge) {
				tidied = now
				s.Exec.Background(s.removeOrphans)
			}
		}
		if s.Exec.Await(ctx, wait, changed) != nil {
			return
		}
	}
}

// removeOrphans removes the shards that no layout has.
func (s *Service) removeOrphans(ctx context.Context) {
	c, records, err := s.currentTable(ctx)
	if err != nil {
		return
	}
	for _, g := range orphans(c, records.All) {
		if s.isAbandoned(g) {
			_ = s.removeShard(ctx, g.Name) // the next look tries again
		}
	}
}

// orphans returns the shards that no layout of the indexes has.
func orphans(c *router.Complete, indexes []*globalindex.Index) (all []*catalog.Group) {
	used := make(map[string]bool)
	for _, x := range indexes {
		for _, t := range targets(x) {
			for n := range t.layout.Shards {
				used[t.shardName(n)] = true
			}
		}
	}
	for after := globalindex.ShardType; ; {
		some := c.Groups(after, 1000)
		for _, g := range some {
			if after = g.Name; !strings.HasPrefix(g.Name, globalindex.ShardType) {
				return all
			}
			if g.Type == globalindex.ShardType && !used[g.Name] {
				all = append(all, g)
			}
		}
		if len(some) == 0 {
			return all
		}
	}
}

// isAbandoned reports whether an orphan is so old that no keeper will record a layout for it.
func (s *Service) isAbandoned(orphan *catalog.Group) bool {
	return time.Duration(s.Router.Clock.Now().UnixNano()-orphan.Created) > orphanAge
}

func (s *Service) removeShard(ctx context.Context, name string) error {
	ctx, cancel := s.Router.WithTimeout(ctx)
	defer cancel()
	return s.Control.Do(ctx, control.Request{Remove: &control.RemoveRequest{Name: name, Force: true}})
}

// A keeper looks after one index.
type keeper struct {
	*Service
	name

	seen          uint64 // the index of the catalog up to which it has looked at changed groups
	ended, loaded bool   // an object may have ended since the last sweep, or begun with a state since the last visit
	unvisited     bool   // a build must wait for an object that has begun with a state
	inspected     int64  // monotonic time

	sweeping sync.Mutex // is held while a sweep runs, and guards the fields below
	rests    int64      // monotonic time before which no sweep begins
	failed   bool       // the last one has left entries
}

func (k *keeper) run(ctx context.Context) {
	defer k.troubles.Delete(k.name)
	for current := false; k.leads(); {
		var worked bool
		var err error
		if !current { // it may just have been elected
			err = k.Router.CatchUp(ctx)
			current = err == nil
		}
		c, records := k.Catalog.Load(), k.Catalog.Indexes()
		if err == nil && c != nil && records != nil {
			x, p := records.Find(k.typeName, k.index), pollOf(c, records, k.typeName, k.index)
			unrecorded := k.recordWritten(ctx, p.recorded, p.writers().written(x))
			if (x == nil || x.Dropped) && len(p.specs) == 0 {
				return
			}
			worked, err = k.advance(ctx, c, x, &p)
			err = cmp.Or(err, unrecorded)
			k.noteTrouble(x, &p, err)
		}
		pause := lookEvery
		if err != nil && !errors.Is(err, catalog.ErrPhaseMoved) {
			k.Log.Debug("work on a global index has failed, and is tried again", "type", k.typeName, "index", k.index, "error", err)
			pause = retryAfter
		}
		if ctx.Err() != nil || (!worked || err != nil) && !k.Exec.Sleep(ctx, pause) {
			return
		}
	}
}

// advance does the most urgent piece of work, and reports whether there was any.
func (k *keeper) advance(ctx context.Context, c *catalog.Machine, x *globalindex.Index, p *poll) (worked bool, err error) {
	if next := p.follow(x); next != x {
		if !next.Dropped && !next.Dropping { // objects should hear of it only once
			return true, k.addLayout(ctx, c, x, next, p.agreed())
		}
		return true, k.record(ctx, x, next)
	}
	if x == nil || x.Dropped {
		return false, nil
	}
	k.noteChanges(c)
	if next := retireLost(c, x); next != x {
		k.event("index_lost", x, "the catalog or a shard was lost, or a group was adopted, so the index is built again")
		return true, k.record(ctx, x, next)
	}
	if l := x.At(globalindex.Retired); l != nil {
		return true, k.removeLayout(ctx, target{x, l})
	}
	if spec := p.specOf(x); !x.Dropping && spec != nil && (len(x.Layouts) == 0 || x.Rebuild) {
		return true, k.addLayout(ctx, c, x, x.Clone(), spec)
	}
	if l := x.At(globalindex.Ready); l != nil {
		k.sweepEnded(c, target{x, l})
	}
	seen, err := k.visitLoaded(ctx, c, x)
	if seen != x.Seen {
		next := x.Clone()
		next.Seen = seen
		return true, k.record(ctx, x, next)
	}
	if l := x.At(globalindex.Ready); l != nil && (err != nil) != (l.Waits != "") {
		return true, k.noteWaits(ctx, target{x, l}, err)
	}
	if l := x.At(globalindex.Building); l != nil {
		return true, k.build(ctx, target{x, l})
	} else if l := x.At(globalindex.Filled); l != nil {
		return false, errors.Join(err, k.finish(ctx, target{x, l}))
	} else if l := x.At(globalindex.Ready); l != nil {
		return false, errors.Join(err, k.inspect(ctx, target{x, l}))
	}
	return false, err
}

// record replaces the record of an index, unless that is no longer old. It returns when this node's copy has the change.
func (s *Service) record(ctx context.Context, old, next *globalindex.Index) error {
	if keptOf(old) != keptOf(next) {
		next.Epoch++
	}
	ctx, cancel := s.Router.WithTimeout(ctx)
	defer cancel()
	_, err := s.Router.Propose(ctx, &catalog.SwapSetting{Key: globalindex.SettingKey(next.Type, next.Name), Old: old.Setting(), New: next.Setting()})
	if caughtUp := s.Router.CatchUp(ctx); err == nil {
		err = caughtUp
	}
	if err == nil && next.Dropped {
		s.event("index_dropped", next, "")
	}
	return err
}

// keptOf returns what objects know of an index, which may be nil.
func keptOf(x *globalindex.Index) (kept globalindex.Kept) {
	if x != nil && !x.Dropped {
		if kept.Shape = x.Shape; len(x.Layouts) > 0 {
			kept.Layout = x.Layouts[len(x.Layouts)-1].ID
		}
	}
	return kept
}

func (s *Service) event(kind string, x *globalindex.Index, detail string) {
	s.Events.Add(view.Event{Kind: kind, Detail: strings.TrimSuffix("global index "+x.Name+" of type "+x.Type+": "+detail, ": ")})
}

// noteChanges looks at the groups that have changed since the last call.
func (k *keeper) noteChanges(c *catalog.Machine) {
	changed, _, index, complete := c.Changes(k.seen)
	if k.seen = index; !complete {
		k.ended, k.loaded = true, true
	}
	for _, id := range changed {
		g, exists := c.GroupByID(id)
		own := exists && g.Type == k.typeName
		k.ended = k.ended || !exists || own && (g.Life > 0 || g.Phase == catalog.Archived)
		k.loaded = k.loaded || own && g.Loaded
	}
}

// sweepEnded removes the entries of objects that have ended, in the background.
func (k *keeper) sweepEnded(c *catalog.Machine, t target) {
	if !k.sweeping.TryLock() {
		return
	}
	if !k.ended && !k.failed || k.Exec.Monotonic() < k.rests {
		k.sweeping.Unlock()
		return
	}
	k.ended = false
	k.Exec.Background(func(ctx context.Context) {
		defer k.sweeping.Unlock()
		var worked int64 // without the waits for the budget
		inBudget := func(step func() error) error {
			return k.Router.Health.Budget().Do(ctx, budget.IndexSweeps, func() error {
				began := k.Exec.Monotonic()
				defer func() { worked += k.Exec.Monotonic() - began }()
				return step()
			})
		}
		done, err := k.sweep(ctx, t, inBudget, func(e *globalindex.Entry) bool { return outlived(c, e) })
		now := k.Exec.Monotonic()
		worked = min(worked, int64(done.Entries)*int64(mostPerEntry))
		k.rests, k.failed = now+max(int64(sweepEvery), min(sweepRest*worked, int64(time.Hour))), err != nil || done.Unsettled > 0
	})
}

// visitLoaded indexes the objects that have begun with rows, as after a restore or a recovery. They would otherwise wait for their first command.
// It returns the next globalindex.Index.Seen.
func (k *keeper) visitLoaded(ctx context.Context, c *catalog.Machine, x *globalindex.Index) (ident.GroupID, error) {
	if k.unvisited = false; !k.loaded {
		return x.Seen, nil
	}
	seen := c.NextGroup()
	all := c.AllGroupsIf(func(g *catalog.Group) bool { return g.Loaded && g.ID >= x.Seen && k.hasRows(g, x.Type) })
	if k.loaded = len(all) > 0; !k.loaded {
		return x.Seen, nil
	}
	slices.SortFunc(all, func(a, b *catalog.Group) int { return cmp.Compare(a.ID, b.ID) })
	var names []string
	restores := c.Restores()
	for _, g := range all {
		if len(names) == visitedObjects || g.Phase == catalog.Loading || restores.Close(g) {
			seen = min(seen, g.ID)
			k.unvisited = k.unvisited || x.Unique || !isSuperseded(c, g)
		} else {
			names = append(names, g.Name)
		}
	}
	if err := k.visit(ctx, name{x.Type, x.Name}, names); err != nil {
		k.unvisited = true
		return x.Seen, err
	}
	return seen, nil
}

// isSuperseded reports whether another group has taken the name for which a group is loading. An interrupted restore
// leaves such groups for a minute. Only a unique index must wait for them, since they may have reserved keys.
func isSuperseded(c *catalog.Machine, g *catalog.Group) bool {
	other, taken := c.Group(g.Name)
	return g.Phase == catalog.Loading && taken && other.ID != g.Replaces
}
