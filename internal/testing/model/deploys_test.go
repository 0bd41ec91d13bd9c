package model_test

import (
	"cmp"
	"flag"
	"testing"

	"github.com/raftfleet/raftfleet/internal/testing/model/deploys"
	"github.com/raftfleet/raftfleet/internal/testing/seed"
	"github.com/raftfleet/raftfleet/internal/testing/sim"
	"github.com/raftfleet/raftfleet/internal/testing/tuning"
)

var theme = flag.String("theme", "", "give each case of deploys or history only this theme")

func TestHazard234_Deploys(t *testing.T) {
	t.Parallel()
	count, undecided := cmp.Or(*seedCount, tuning.Runs[uint64](3, 24)), uint64(0)
	for s, first := uint64(0), seed.Of(t); s < count; s++ {
		f := deploys.Try(sim.Deploys(nil), first+s, deploys.Theme(*theme))
		if f.Violation != nil {
			if *seedCount == 0 {
				f.Shrink(50)
			}
			t.Fatal(f)
		}
		if f.Undecided {
			undecided++
		}
	}
	if undecided > count/4 {
		t.Errorf("%d of %d cases ended with a call of unknown outcome, so they have checked little", undecided, count)
	}
}
