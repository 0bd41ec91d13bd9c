package bootstrap

import (
	"slices"
	"testing"

	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/routing/peers"
)

func TestANodeIsToldToRefuseOnlyReleasesThatItCannotWorkWith(t *testing.T) {
	refused := []*peers.TooOld{{Release: 2}, {Release: 3}, {Release: 4}}
	for known, want := range map[uint8][]int{0: {2, 3}, feature.Release5: {2, 3}, feature.Newest: {2, 3, 4}} {
		var got []int
		for _, old := range refusalsFor(known, refused) {
			got = append(got, old.Release)
		}
		if !slices.Equal(got, want) {
			t.Errorf("a node that knows version %d is told of the releases %v, want %v", known, got, want)
		}
	}
}
