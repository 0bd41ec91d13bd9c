package model_test

import (
	"cmp"
	"testing"

	"github.com/raftfleet/raftfleet/internal/testing/model/past"
	"github.com/raftfleet/raftfleet/internal/testing/seed"
	"github.com/raftfleet/raftfleet/internal/testing/sim"
	"github.com/raftfleet/raftfleet/internal/testing/tuning"
)

// Together, these seeds reach all that the model crosses with history.
func TestTheCasesOfHistoryReachEverything(t *testing.T) {
	t.Parallel()
	reached := make(map[string]int)
	for theme, seed := range map[past.Theme]uint64{past.Lives: 1, past.Rewinds: 1, past.Limits: 1, past.Large: 1} {
		f := past.Try(sim.Past(nil), seed, theme)
		if f.Violation != nil {
			t.Fatal(f)
		}
		for what, n := range f.Counts {
			reached[what] += n
		}
	}
	for _, what := range []string{"answers", "refusals", "scans", "timers", "imports", "ends", "a restore", "rewinds of many rows", "commands that a rewind has held up"} {
		if reached[what] == 0 {
			t.Errorf("no case has %s: %v", what, reached)
		}
	}
}

func TestSeedsOfHistoryThatHaveFailed(t *testing.T) {
	t.Parallel()
	for _, seed := range []uint64{2, 27} {
		if f := past.Try(sim.Past(nil), seed, ""); f.Violation != nil {
			t.Error(f)
		}
	}
}

func TestHazard340_History(t *testing.T) {
	t.Parallel()
	for s, first := uint64(0), seed.Of(t); s < cmp.Or(*seedCount, tuning.Runs[uint64](2, 24)); s++ {
		if f := past.Try(sim.Past(nil), first+s, past.Theme(*theme)); f.Violation != nil {
			if *seedCount == 0 {
				f.Shrink(50)
			}
			t.Fatal(f)
		}
	}
}
