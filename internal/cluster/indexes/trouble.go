package indexes

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/internal/data/globalindex"
)

// Trouble is what the keeper of an index cannot resolve by itself.
type Trouble struct {
	Failing time.Time // since when its work has failed each time, or zero
	Failure error     // the last one
	Split   time.Time // since when builds have differed about the index, or zero
	// Abandoned says that no build has the index, and that it stays because it is unique.
	Abandoned bool
}

// TroubleOf returns the zero value unless the keeper of the index runs on this node.
func (s *Service) TroubleOf(typeName, index string) Trouble {
	v, _ := s.troubles.Load(name{typeName, index})
	t, _ := v.(Trouble)
	return t
}

// noteTrouble publishes the outcome of a round of work. x may be nil.
func (k *keeper) noteTrouble(x *globalindex.Index, p *poll, failure error) {
	old := k.TroubleOf(k.typeName, k.index)
	since := func(earlier time.Time, holds bool) time.Time {
		if !holds {
			return time.Time{}
		} else if earlier.IsZero() {
			return k.Exec.Now()
		}
		return earlier
	}
	wanted := slices.IndexFunc(p.specs, func(s globalindex.Spec) bool { return !s.Dropped })
	k.troubles.Store(k.name, Trouble{
		Failing: since(old.Failing, failure != nil), Failure: failure, Split: since(old.Split, wanted >= 0 &&
			(!p.allows(p.specs[wanted].Shape) || p.unknown > 0 && (x == nil || x.Dropped || x.Dropping))),
		Abandoned: x != nil && x.Enforced && len(p.specs)+p.unknown == 0,
	})
}

// ClaimCounts count the verdicts on the unique keys that the objects led by this node have asked for.
type ClaimCounts struct{ Granted, Taken, Unavailable atomic.Int64 }

func (c *ClaimCounts) add(r *round) {
	if r.index != nil && !r.again && !r.of.Trial {
		c.Granted.Add(int64(len(r.claims) - len(r.refused)))
	}
	for _, verdict := range r.refused {
		if verdict == globalindex.ErrContended { // the claim is made again
			continue
		}
		if globalindex.IsUnavailable(verdict) {
			c.Unavailable.Add(1)
		} else {
			c.Taken.Add(1)
		}
	}
}
