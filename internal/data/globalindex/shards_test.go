package globalindex

import "testing"

func TestOnlyTheDefaultNumberOfShardsGrowsWithTheFleet(t *testing.T) {
	for _, c := range []struct {
		spec        Spec
		nodes, want int
	}{
		{Spec{Shards: DefaultShards}, 14, 4},
		{Spec{Shards: DefaultShards}, 60, 20},
		{Spec{Shards: DefaultShards}, 10_000, MaxShards},
		{Spec{Shards: DefaultShards, Exact: true}, 60, 4},
		{Spec{Shards: 2}, 60, 2},
	} {
		if got := c.spec.ShardsFor(c.nodes); got != c.want {
			t.Errorf("%+v has %d shards on %d nodes, want %d", c.spec, got, c.nodes, c.want)
		}
	}
}
