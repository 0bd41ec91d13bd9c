package replay

import (
	"bytes"
	"errors"
	"io"
	"testing"

	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/logentry"
	"github.com/raftfleet/raftfleet/internal/testing/tuning"
)

// A tail is an earlier snapshot of a follower, and the ordinary entries that the follower has applied since.
type tail struct {
	of       *rsm.State // nil if there is no tail
	index    uint64
	snapshot []byte
	entries  [][]byte
}

// foldCounts counts the tails that were folded, by what their states had.
type foldCounts struct{ all, withRows, withTimers, withEffects, withLocks int }

// extendTail is called before the follower applies an entry, which is nil if it has no batch.
func (g *replicaSet) extendTail(entry []byte) {
	if g.folds == nil {
		return
	}
	s, t := g.follower, &g.tail
	ordinary := entry == nil || logentry.IsOrdinary(entry)
	if full := len(t.entries) > int(t.index%8); t.of != nil && (t.of != s || full || !ordinary) {
		g.checkFold(t)
		*t = tail{}
	}
	if isNew := s.Index == 1 && s.Ready(); !ordinary || !s.IsObject() && !isNew && t.of == nil {
		return
	}
	if t.of == nil {
		*t = tail{of: s, index: s.Index, snapshot: g.snapshot(s)}
	}
	t.entries = append(t.entries, bytes.Clone(entry))
}

func (g *replicaSet) checkFold(t *tail) {
	s := t.of
	if s.Index != t.index+uint64(len(t.entries)) { // it has stopped at an entry
		return
	}
	if s.Object.RowsOnDisk() != nil || s.CutIsVolatile() {
		return // a record never folds rows on disk, whose snapshot is encoded in another way
	}
	folded, err := rsm.Fold(s.Identity, t.snapshot, t.index, t.entries)
	if (!s.IsObject() || len(s.Object.Data()) == 0) && errors.Is(err, rsm.ErrNeedsProgram) {
		return
	}
	if want := g.snapshot(s); err != nil || !bytes.Equal(folded, want) {
		g.t.Fatalf("seed %d, group %s: entries %d to %d fold into %s (%v), and the follower has %s",
			g.seed, s.Name, t.index+1, s.Index, show(folded), err, show(want))
	}
	count := func(n *int, has bool) {
		if has {
			*n++
		}
	}
	g.folds.all++
	count(&g.folds.withRows, s.Object.Rows().Total().Rows > 0)
	count(&g.folds.withTimers, s.Timers.Len() > 0)
	count(&g.folds.withEffects, s.Effects.Len() > 0)
	count(&g.folds.withLocks, s.Ledger.Locked())
}

func TestHazard293_AFoldGivesTheSnapshotOfALoadedReplica(t *testing.T) {
	var folds foldCounts
	seeds := tuning.Runs(quickSeeds/2, 100)
	if *allSeeds {
		seeds = recordedSeeds - firstGlobalSeed + 1
	}
	for i := range seeds {
		for _, seed := range []int{1 + i, firstGlobalSeed + i} {
			w := newWorld(t, seed, io.Discard)
			if w.folds = &folds; i%2 == 0 { // the recorded histories end at an older version
				w.version = feature.Newest
			}
			w.play()
		}
	}
	t.Logf("%+v", folds)
	if min(folds.withRows, folds.withTimers, folds.withEffects, folds.withLocks) == 0 {
		t.Error("some kinds of states were never folded")
	}
}
