package fleet

import (
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/cluster/indexes/shard"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// A recovered catalog can have a shard without the record of its index. An empty one may be that of a layout that is being created.
func TestAnEraseWaitsForAShardThatNoIndexHas(t *testing.T) {
	t.Parallel()
	n, ctx, name := alone(t), t.Context(), globalindex.ShardType+"/email/lost/0"
	if _, err := n.control.Groups.Create(ctx, name, globalindex.ShardType, &calloption.OnDemand{Replicas: 1, MaxGroups: catalog.MaxGroups}); err != nil {
		t.Fatal(err)
	}
	if err := n.indexes.Forget(ctx); err != nil || !n.indexes.Any(ctx) {
		t.Fatalf("with an empty shard: %v; an erase asks the indexes: %v", err, n.indexes.Any(ctx))
	}
	if _, err := shard.Write.Call(ctx, n, name, shard.Changes{Below: n.catalog.Load().NextGroup(), Twice: [][]byte{[]byte("ann")}}); err != nil {
		t.Fatal(err)
	}
	if err := n.indexes.Forget(ctx); err == nil || !strings.Contains(err.Error(), name) {
		t.Fatalf("with a key in the shard: %v", err)
	}
}
