package reconcile

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/replica/engine/damage"
	"github.com/raftfleet/raftfleet/internal/replica/engine/resting"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

const (
	// ReconciledKey is the key of the removals of members here. This node ignores a copy of the catalog that is older than the last
	// one, as after a restart that replays the log: by that copy it could start a removed member again, which has forgotten its
	// votes.
	ReconciledKey = "reconciled"
	removalsBytes = 32
	// parallelStarts is how many members are started or removed at once. They wait for the disk and share its syncs.
	parallelStarts = 64
	// startsAtOnce is how many new members share a transaction.
	startsAtOnce = 512
	// hostRetry is how soon a failed start or removal is tried again.
	hostRetry = time.Second
)

// hostMembers makes this node host the members that its copy of the catalog lists.
func (r *Reconciler) hostMembers(ctx context.Context) {
	floor, err := r.reconciled()
	for ; err != nil; floor, err = r.reconciled() {
		r.Log.Error("cannot read which members were removed; no member is started or removed until this works", "error", err)
		if !r.Exec.Sleep(ctx, hostRetry) {
			return
		}
	}
	d := differences{node: r.ID, host: r.Directory, retired: r.Control.Retired}
	var names formerNames
	for {
		names.follow(r.Catalog.View(), r.ID)
		wait := compareAllEvery
		changed, caughtUp := r.Catalog.Changed(), r.caughtUp.Load()
		if r.hosting.Lock(ctx, r.Exec) != nil {
			return
		}
		r.followed = nil
		if c := r.Catalog.CurrentView(); c != nil && c.Reaches(floor.last) && d.mayFollow(c) {
			r.followed, d.lacks, d.distrusts = c, floor.lackedBy(c), r.Lifecycle.Trust() == damage.TrustNone
			confirms := caughtUp && r.Lifecycle.Trust() != damage.TrustNew
			if confirms {
				d.failed(r.Exec.Now()) // so that everything is compared
			}
			do := d.look(c, r.Exec.Now())
			d.seen = c.Seen()
			r.Router.ForgetSessions(do.gone)
			for _, g := range do.deleted {
				r.deleted.Store(g, true)
			}
			if do.all {
				r.Router.ForgetUnused(r.Catalog.Current())
			}
			told := r.tell(ctx, c, do, &names) // first, because other nodes may wait for it
			if floor, err = r.hostAsListed(ctx, c, do, floor); err == nil && confirms {
				floor, err = r.confirmRecorded(c, floor)
			}
			if err != nil {
				r.Log.Error("members could not be started or removed as the catalog says; trying again", "error", err)
			}
			if told != nil || err != nil {
				d.failed(r.Exec.Now().Add(hostRetry))
			}
			wait = max(time.Millisecond, d.allAt.Sub(r.Exec.Now()))
		} else if r.Catalog.View() == nil {
			r.Router.ForgetUnused(nil)
		}
		r.hosting.Unlock()
		if r.Exec.Await(ctx, wait, changed) != nil {
			return
		}
	}
}

// catchUpOnce sets caughtUp. Until then, a member that the catalog lists for this node may have run here before, although it has no record.
func (r *Reconciler) catchUpOnce(ctx context.Context) {
	for r.Lifecycle.Trust() != damage.TrustNew {
		changed := r.Catalog.Changed()
		if r.Catalog.CurrentView() != nil && r.Router.CatchUp(ctx) == nil {
			r.caughtUp.Store(true)
			r.Catalog.Changes.Raise()
			return
		}
		if r.Exec.Await(ctx, hostRetry, changed) != nil {
			return
		}
	}
}

// confirmRecorded calls AllRecorded, and returns the new floor. A store that was set back has forgotten the last removals.
func (r *Reconciler) confirmRecorded(c catalog.View, floor removals) (removals, error) {
	if r.Lifecycle.Trust() == damage.TrustNone {
		next := floor.at(c, c.Seen())
		if err := r.saveReconciled(next); err != nil {
			return floor, err
		}
		floor = next
	}
	return floor, r.AllRecorded()
}

// removals says when members were removed here.
type removals struct {
	last   catalog.Position // of the catalog, at the last removal
	former catalog.Position // the same under a former catalog, if the one that replaced it may lack that removal
}

// lackedBy reports whether a copy of the catalog may lack removals.
func (r removals) lackedBy(c catalog.View) bool { return c.Lacks(r.last) || c.Lacks(r.former) }

// at returns the removals after another one, when this node has seen a position of its copy of the catalog.
func (r removals) at(c catalog.View, seen catalog.Position) removals {
	if c.Lacks(r.last) {
		r.former = r.last
	}
	r.last = seen
	return r
}

// reconciled reads ReconciledKey.
func (r *Reconciler) reconciled() (done removals, err error) {
	b, err := r.Store.Get(ReconciledKey)
	switch {
	case errors.Is(err, store.ErrNotFound):
		return done, nil
	case err != nil:
		return done, err
	case len(b) != removalsBytes:
		return done, fmt.Errorf("%d bytes instead of 32: %w", len(b), store.ErrCorrupt)
	}
	for i, p := range []*catalog.Position{&done.last, &done.former} {
		p.Catalog, p.Index = ident.GroupID(binary.LittleEndian.Uint64(b[16*i:])), binary.LittleEndian.Uint64(b[16*i+8:])
	}
	return done, nil
}

// ResetRemovals forgets when members were removed here, and reports whether any were. It can be repeated.
func ResetRemovals(s store.Store) (bool, error) {
	if _, err := s.Get(ReconciledKey); errors.Is(err, store.ErrNotFound) {
		return false, nil
	}
	return true, s.Put(ReconciledKey, make([]byte, removalsBytes))
}

// saveReconciled writes ReconciledKey.
func (r *Reconciler) saveReconciled(done removals) error {
	var b []byte
	for _, p := range []catalog.Position{done.last, done.former} {
		b = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(b, uint64(p.Catalog)), p.Index)
	}
	return r.Store.Put(ReconciledKey, b)
}

// hostAsListed starts and removes members. It returns the new floor, which is what ReconciledKey has.
func (r *Reconciler) hostAsListed(ctx context.Context, c catalog.View, do toDo, floor removals) (removals, error) {
	seen := c.Seen() // at least as new as anything that the differences come from
	if len(do.remove) > 0 && seen != floor.last {
		// This must be durable before the first removal.
		next := floor.at(c, seen)
		if err := r.saveReconciled(next); err != nil {
			return floor, err
		}
		floor = next
	}
	err := r.Exec.Each(len(do.remove), parallelStarts, func(i int) error {
		info := do.remove[i]
		if err := r.Lifecycle.Destroy(info.Group); err != nil {
			return err
		}
		if _, exists := c.GroupByID(info.Group); !exists {
			r.Router.ForgetRoute(info.Name, info.Group)
		}
		r.Events.Add(view.Event{Kind: "member_removed", Node: r.Name, Group: info.Name, Detail: "this node no longer hosts a member of it"})
		return nil
	})
	if err != nil {
		return floor, err
	}
	for _, g := range do.unfence {
		if err := r.Control.Unfence(g); err != nil {
			return floor, err
		}
	}
	if len(do.start) > 0 {
		if err := r.BeforeStart(ctx); err != nil {
			return floor, err
		}
	}
	// The first members of new groups do not wait for the seeds of the others.
	joining := slices.DeleteFunc(slices.Clone(do.start), func(s engine.Spec) bool { return s.IsInitial() })
	err = r.startMembers(slices.DeleteFunc(do.start, func(s engine.Spec) bool { return !s.IsInitial() }), nil)
	for _, spec := range do.setBack {
		if failure := r.Lifecycle.StartSetBack(spec); !errors.Is(failure, group.ErrUnknownType) {
			err = errors.Join(err, failure)
		}
	}
	var seeds map[ident.GroupID]*resting.Seed
	if sources := r.seedSources(c, joining); len(sources) > 0 {
		defer r.Lifecycle.ExpectSeeds()()
		seeds = r.fetchSeeds(ctx, sources)
	}
	return floor, errors.Join(err, r.startMembers(joining, seeds))
}

// startMembers starts members, with their seeds if they have any.
func (r *Reconciler) startMembers(specs []engine.Spec, seeds map[ident.GroupID]*resting.Seed) (err error) {
	if slices.ContainsFunc(specs, func(s engine.Spec) bool { return s.Loaded && s.IsInitial() }) {
		defer r.startedEmpty.Raise()
	}
	defer r.started.Raise()
	for some := range slices.Chunk(specs, startsAtOnce) {
		left, failure := r.Lifecycle.StartAll(some, seeds)
		err = errors.Join(err, failure, r.startEach(left))
	}
	return err
}

// startEach starts members one by one.
func (r *Reconciler) startEach(specs []engine.Spec) error {
	return r.Exec.Each(len(specs), parallelStarts, func(i int) error {
		spec := specs[i]
		err := r.Lifecycle.Start(spec)
		if errors.Is(err, group.ErrUnknownType) {
			if _, told := r.unhosted.LoadOrStore(spec.Group, true); !told {
				r.Log.Error("a group cannot be hosted here", "group", spec.Name, "type", spec.Type, "error", err)
				r.Events.Add(view.Event{Kind: "member_failed", Node: r.Name, Group: spec.Name, Detail: err.Error()})
			}
			return nil
		}
		return err
	})
}
