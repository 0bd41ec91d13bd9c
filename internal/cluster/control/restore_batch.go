package control

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

const (
	// batchBytes limits the states of a batch. Calls to a node wait behind its share of them.
	batchBytes = 2 << 20
	// parallelBatches is how many batches are in flight, so that the nodes write one while the next one is prepared.
	parallelBatches = 3
	// parallelSingles is how many groups that a batch has left out are added at once.
	parallelSingles = 32
)

// A batchQueue has the small groups of a restore that wait for a batch. A batch takes all that wait, so batches grow
// with the speed of the backup's reader, and no group waits for the next one.
type batchQueue struct {
	*Restores
	registering scheduler.Lock   // held from taking a batch until the catalog has it, since placement counts earlier ones
	changed     scheduler.Signal // raised after each change below

	mu       sync.Mutex
	waiting  []*plantedGroup
	bytes    int // of waiting
	inFlight int // groups
	closed   bool
	failure  error // of the first group that could not be added
	// already and failed count the groups that add has taken, and that were not added after all.
	already, failed int
}

// run calls read, which may call add and drain, and returns when all groups are done. read has counted them as added.
func (q *batchQueue) run(ctx context.Context, read func() (view.Restored, error)) (done view.Restored, err error) {
	_ = q.Exec.Each(1+parallelBatches, 1+parallelBatches, func(i int) error {
		if i > 0 {
			for q.runBatch(ctx) {
			}
			return nil
		}
		done, err = read()
		q.change(func() { q.closed = true })
		return nil
	})
	done.Groups, done.Already = done.Groups-q.already-q.failed, done.Already+q.already
	if q.failure != nil {
		return done, q.failure
	}
	return done, err
}

func (q *batchQueue) change(f func()) {
	q.mu.Lock()
	f()
	q.mu.Unlock()
	q.changed.Raise()
}

// await calls ready with q.mu locked, until it returns true.
func (q *batchQueue) await(ctx context.Context, ready func() bool) error {
	for {
		changed := q.changed.Wait()
		q.mu.Lock()
		ok := ready()
		q.mu.Unlock()
		if ok {
			return nil
		}
		if err := q.Exec.Await(ctx, 0, changed); err != nil {
			return err
		}
	}
}

// add queues a group, once there is room. It refuses the group if an earlier one has failed.
func (q *batchQueue) add(ctx context.Context, g *plantedGroup) (failure error) {
	isFirst := false
	err := q.await(ctx, func() bool {
		if failure = q.failure; failure != nil {
			return true
		}
		if len(q.waiting) == catalog.MaxChanges || q.bytes >= batchBytes {
			return false
		}
		isFirst = len(q.waiting) == 0
		q.waiting, q.bytes = append(q.waiting, g), q.bytes+len(g.state)+len(g.Config)
		return true
	})
	if isFirst {
		q.changed.Raise()
	}
	return errors.Join(failure, err)
}

// drain waits until all groups that were queued are done.
func (q *batchQueue) drain(ctx context.Context) (failure error) {
	err := q.await(ctx, func() bool {
		failure = q.failure
		return len(q.waiting)+q.inFlight == 0
	})
	return errors.Join(failure, err)
}

// runBatch adds the groups that wait. It returns false when no more will come.
func (q *batchQueue) runBatch(ctx context.Context) bool {
	lasting := context.WithoutCancel(ctx) // each group that was queued must be counted
	if q.registering.Lock(lasting, q.Exec) != nil {
		return false
	}
	var groups []*plantedGroup
	var failure error
	_ = q.await(lasting, func() bool {
		groups, failure, q.inFlight = q.waiting, q.failure, q.inFlight+len(q.waiting)
		q.waiting, q.bytes = nil, 0
		return len(groups) > 0 || q.closed
	})
	q.changed.Raise()
	var batch *plantedBatch
	if len(groups) > 0 && failure == nil {
		batch, failure = q.register(ctx, groups)
	}
	q.registering.Unlock()
	if batch != nil {
		failure = batch.plant(ctx)
	}
	if failure != nil {
		q.Log.Debug("a batch of a restore has failed", "groups", len(groups), "error", failure)
	}
	q.finish(groups)
	return len(groups) > 0
}

// finish adds the groups that a batch has left out one by one, which also finds the precise error.
func (q *batchQueue) finish(groups []*plantedGroup) {
	var singles []*plantedGroup
	for _, g := range groups {
		if g.served {
			q.count(g, g.finish(true))
		} else {
			singles = append(singles, g)
		}
	}
	_ = q.Exec.Each(len(singles), parallelSingles, func(i int) error {
		q.mu.Lock()
		err := q.failure
		q.mu.Unlock()
		if err == nil {
			err = singles[i].finish(false)
		}
		q.count(singles[i], err)
		return nil
	})
	q.change(func() { q.inFlight -= len(groups) })
}

func (q *batchQueue) count(g *plantedGroup, outcome error) {
	if outcome == nil {
		return
	}
	q.change(func() {
		if errors.Is(outcome, backup.ErrAlready) {
			q.already++
			return
		}
		if q.failed++; q.failure == nil {
			q.failure = fmt.Errorf("restore group %q: %w", g.Name, outcome)
		}
	})
}
