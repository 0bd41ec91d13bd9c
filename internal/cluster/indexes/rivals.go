package indexes

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// A writer never waits for another object's lock while it keeps others waiting, because that lock's transaction may
// need the writer's object. It only looks at its rivals, and steps aside if one of them has not decided yet. DESIGN.md
// has the rules.

// rivalTime limits one wait for rivals. In a healthy fleet they end within a few round trips.
const rivalTime = claimTime

// A rival is the entry of another object, which is about to take or free the key.
type rival struct {
	index *globalindex.Index
	entry globalindex.Entry
	lock  protocol.ID // the transaction that decides, or zero if the object's next log entry does
}

func (r rival) isLocked() bool { return r.lock != protocol.ID{} }

// isUndecided reports whether a write is about to change whether the object has the key.
func (f *finding) isUndecided() bool { return f.open || f.changer != protocol.ID{} }

// peek is probe for a writer. It waits for no lock, and tells which writes are undecided.
func (s *Service) peek(ctx context.Context, x *globalindex.Index, entries []globalindex.Entry) ([]finding, error) {
	q := probeOf(x, entries, false)
	q.Probe.Pending, q.Probe.Passes = true, true
	return s.probeWith(ctx, x, entries, q)
}

// eachObject calls f with the entries of each object, and with their positions.
func (s *Service) eachObject(
	entries []globalindex.Entry, f func(own []globalindex.Entry, positions []int) error,
) error {
	objects := byObject(entries)
	return s.Exec.Each(len(objects), typedef.MaxGroups, func(n int) error {
		own := make([]globalindex.Entry, len(objects[n]))
		for i, position := range objects[n] {
			own[i] = entries[position]
		}
		return f(own, objects[n])
	})
}

// awaitRivals reports whether all rivals have decided within rivalTime.
func (s *Service) awaitRivals(ctx context.Context, rivals []rival) bool {
	ctx, cancel := s.Exec.WithTimeout(ctx, rivalTime)
	defer cancel()
	compare := func(a, b rival) int {
		return cmp.Or(cmp.Compare(a.entry.Place.Object, b.entry.Place.Object), bytes.Compare(a.lock[:], b.lock[:]))
	}
	writes := slices.CompactFunc(slices.SortedFunc(slices.Values(rivals), compare), func(a, b rival) bool {
		return compare(a, b) == 0
	})
	return s.Exec.Each(len(writes), parallelCalls, func(i int) error { return s.awaitRival(ctx, writes[i]) }) == nil
}

func (s *Service) awaitRival(ctx context.Context, r rival) error {
	entries := []globalindex.Entry{r.entry}
	q := probeOf(r.index, entries, false)
	if !r.isLocked() { // the request moves the object's log, which either commits the write or makes it void
		if _, err := s.request(ctx, r.entry.Place.Object, 0, q); !errors.Is(err, group.ErrNoGroup) {
			return err
		}
		return nil
	}
	for round := 0; ; round++ { // a query waits for most locks, but not for that of a coordinator
		found, err := s.probeWith(ctx, r.index, entries, q)
		if err != nil || found[0].holder != r.lock {
			return err
		}
		if err := s.Router.Backoff(ctx, round/4, nil); err != nil {
			return err
		}
	}
}

// watchRivals waits for rivals in the background, and returns the globalindex.Verdicts.Await for that. It begins at
// once, since only this wait ends a claim that its object has abandoned.
func (s *Service) watchRivals(rivals []rival) func(done func(ended bool)) {
	over, ended := make(chan struct{}), false
	s.Exec.Background(func(ctx context.Context) {
		ended = s.awaitRivals(ctx, rivals)
		close(over)
	})
	return func(done func(bool)) {
		if !s.Exec.Background(func(ctx context.Context) { done(s.Exec.Await(ctx, 0, over) == nil && ended) }) {
			done(false)
		}
	}
}
