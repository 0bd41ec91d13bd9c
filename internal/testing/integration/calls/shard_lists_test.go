package calls_test

import (
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
)

// The shard is larger than the object and sorts before it, so it would take the only row of each list.
func TestListsLeaveOutShardsBeforeTheyAreCut(t *testing.T) {
	t.Parallel()
	d := group.DefineObject("user", func() *int { return new(int) }).OnDemand(group.OnDemand{})
	byPadding := group.GlobalStateIndex(d, "padding", func(n int) string { return strings.Repeat("x", n) }).Shards(1)
	set := group.Command(d, "set", func(n *int, to int) (int, error) { *n = to; return 0, nil })
	cfg := testConfig(t, "n1")
	cfg.Types = append(cfg.Types, d)
	ctx, node := t.Context(), activate(t, "z", cfg)
	gives(t, 0)(set.Call(ctx, node, "zoe", 500))
	noErrors(t, byPadding.CatchUp(ctx, node))
	c, err := httpapi.NewClient(node.AdminAddr(), httpapi.ClientOptions{})
	noErrors(t, err)
	for _, noShards := range []bool{false, true} {
		for _, by := range []string{"", "size"} {
			list, err := httpapi.Ask(ctx, c, api.ListGroups, api.About{By: by, Limit: 1, NoShards: noShards})
			if err != nil || len(list) != 1 || (list[0].Name == "zoe") != noShards {
				t.Errorf("by %q, no_shards=%v: got %+v and %v", by, noShards, list, err)
			}
		}
		top, err := httpapi.Ask(ctx, c, api.Top, api.About{By: "size", Limit: 1, NoShards: noShards})
		if err != nil || len(top.Groups) != 1 || (top.Groups[0].Group == "zoe") != noShards {
			t.Errorf("top, no_shards=%v: got %+v and %v", noShards, top.Groups, err)
		}
	}
}
