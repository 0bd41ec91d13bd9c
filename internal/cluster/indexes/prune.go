package indexes

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/internal/cluster/indexes/shard"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// An object reports the rows that it deletes. Other entries lose their rows unannounced: when a command fails after its claim, or when the object ends, is
// removed or is restored. Such entries cost only space and time, so they are removed when a node happens to know of them, and by sweeps.

const (
	// litterTime is how long entries gather before a node checks them. Most claims are committed or given up by then.
	litterTime = time.Second
	maxLitter  = 20_000
)

// litter has the entries that this node suspects. The zero value is ready for use.
type litter struct {
	mu    sync.Mutex
	heaps []*heap
	count int
	due   bool
}

// A heap is the litter of one index.
type heap struct {
	typeName         string
	shape            globalindex.Shape
	suspects, proofs []globalindex.Entry
}

// checkLater removes those of some entries that have no rows in a moment. Like removeLater, it does nothing if too many wait.
func (s *Service) checkLater(x *globalindex.Index, entries []globalindex.Entry) {
	s.addLitter(x, len(entries), func(h *heap) { h.suspects = append(h.suspects, entries...) })
}

func (s *Service) removeLater(x *globalindex.Index, proof globalindex.Entry) {
	s.addLitter(x, 1, func(h *heap) { h.proofs = append(h.proofs, proof) })
}

func (s *Service) addLitter(x *globalindex.Index, count int, add func(*heap)) {
	l := &s.litter
	l.mu.Lock()
	defer l.mu.Unlock()
	if count == 0 || l.count >= maxLitter {
		return
	}
	i := slices.IndexFunc(l.heaps, func(h *heap) bool { return h.typeName == x.Type && h.shape == x.Shape })
	if i < 0 {
		i, l.heaps = len(l.heaps), append(l.heaps, &heap{typeName: x.Type, shape: x.Shape})
	}
	add(l.heaps[i])
	if l.count += count; !l.due {
		l.due = s.Exec.Background(s.collectLitter)
	}
}

func (s *Service) collectLitter(ctx context.Context) {
	for l := &s.litter; s.Exec.Sleep(ctx, litterTime); {
		l.mu.Lock()
		heaps := l.heaps
		l.heaps, l.count, l.due = nil, 0, len(l.heaps) > 0
		l.mu.Unlock()
		if len(heaps) == 0 {
			return
		}
		for _, h := range heaps {
			if x := live(s.Catalog.Indexes(), h.typeName, h.shape); x != nil {
				limited, cancel := s.Router.WithTimeout(ctx)
				proofs, _, _ := s.disprove(limited, x, h.suspects) // a sweep finds the others
				_ = s.publish(limited, x, &globalindex.Changes{Remove: append(h.proofs, proofs...)})
				cancel()
			}
		}
	}
}

// disprove asks the objects about entries, and returns the proofs. unsettled are the entries that have neither a row nor a proof.
func (s *Service) disprove(ctx context.Context, x *globalindex.Index, entries []globalindex.Entry) (proofs, unsettled []globalindex.Entry, err error) {
	for some := range slices.Chunk(entries, 500) {
		findings, failure := s.probeAll(ctx, x, some, false)
		for i, f := range findings {
			if f != nil && f.proof != nil {
				proofs = append(proofs, *f.proof)
			} else if f != nil && len(f.rows) == 0 {
				unsettled = append(unsettled, some[i])
			}
		}
		if err == nil {
			err = failure
		}
	}
	return proofs, unsettled, err
}

// disproveNow is disprove, and moves the logs of objects past the claims that they have abandoned.
func (s *Service) disproveNow(ctx context.Context, x *globalindex.Index, entries []globalindex.Entry) (proofs, unsettled []globalindex.Entry, err error) {
	proofs, unsettled, err = s.disprove(ctx, x, entries)
	if len(unsettled) == 0 {
		return proofs, nil, err
	}
	for round := 0; round < nudges && len(unsettled) > 0 && (round == 0 || s.Router.Backoff(ctx, 2*round, nil) == nil); round++ {
		s.nudge(ctx, x, unsettled)
		more, left, again := s.disprove(ctx, x, unsettled)
		proofs, unsettled, err = append(proofs, more...), left, errors.Join(err, again)
	}
	return proofs, unsettled, err
}

// nudges is how often disproveNow asks again. A busy fleet always has some transaction that is about to decide on a key.
const nudges = 3

// nudge moves the logs of the objects of some entries. Only another look tells whether that has helped.
func (s *Service) nudge(ctx context.Context, x *globalindex.Index, entries []globalindex.Entry) {
	objects := byObject(entries)
	_ = s.Exec.Each(len(objects), parallelCalls, func(n int) error {
		e := entries[objects[n][0]:][:1]
		_, err := s.request(ctx, e[0].Place.Object, 0, probeOf(x, e, false))
		return err
	})
}

// Swept counts the entries of a sweep.
type Swept struct {
	Entries, Removed int
	Unsettled        int // they have no rows now, but a transaction, a rewind or a restore may still add them
}

// sweepEntries is how many entries a sweep reads at a time.
const sweepEntries = 4000

// A pace runs one step of a sweep.
type pace func(step func() error) error

// atOnce is the pace of a sweep for which somebody waits.
func atOnce(step func() error) error { return step() }

// sweep removes the entries of a layout that have no rows, among those that it suspects. It goes on after an object has
// failed, and returns the first error.
func (s *Service) sweep(
	ctx context.Context, t target, paced pace, suspects func(*globalindex.Entry) bool,
) (done Swept, failure error) {
	for n := range t.layout.Shards {
		span := globalindex.Span{Limit: sweepEntries}
		step := func() error {
			found, err := s.scan(ctx, t, n, shard.Range{Span: &span})
			if err != nil {
				return err
			}
			done.Entries += len(found.Entries)
			suspected := slices.DeleteFunc(found.Entries, func(e globalindex.Entry) bool { return !suspects(&e) })
			limited, cancel := s.Exec.WithTimeout(ctx, time.Minute)
			proofs, unsettled, err := s.disproveNow(limited, t.Index, suspected)
			if cancel(); failure == nil {
				failure = err
			}
			err = s.writeAll(ctx, t, proofs, removing)
			if err != nil {
				return err
			}
			done.Removed, done.Unsettled = done.Removed+len(proofs), done.Unsettled+len(unsettled)
			span.After = found.Next
			return nil
		}
		for more := true; more; more = span.After != nil {
			err := paced(step)
			if err != nil {
				return done, err
			}
		}
	}
	return done, failure
}

// outlived reports whether the object that has made an entry has ended or was replaced since.
func outlived(c *catalog.Machine, e *globalindex.Entry) bool {
	g, exists := c.Group(e.Place.Object)
	return !exists || g.ID != e.Stamp.Group || globalindex.LifeOf(g.Life) != e.Life
}
