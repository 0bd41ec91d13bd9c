package calls_test

import (
	"errors"
	"testing"

	"github.com/raftfleet/raftfleet/fleet/client"
	"github.com/raftfleet/raftfleet/group"
)

// An ended object whose replica count has changed is replaced instead of woken. A client's session belongs to the old
// group, so the command that causes the replacement is handed back, and fails only in a second request.
func TestHazard483_AFailedCommandLeavesNoObjectInPlaceOfAnEndedOne(t *testing.T) {
	t.Parallel()
	d := group.DefineObject("visit", func() *int { return new(int) }).OnDemand(group.OnDemand{Replicas: 1})
	begin := group.Command0(d, "begin", func(*int) (int, error) { return 0, nil })
	end := group.Command0WithMeta(d, "end", func(m group.Meta, _ *int) (int, error) { group.End(m); return 0, nil })
	fail := group.Command0(d, "fail", func(*int) (int, error) { return 0, errors.New("no") })
	cfg, ctx := testConfig(t, "n1"), t.Context()
	cfg.Types = append(cfg.Types, d)
	node := activate(t, "z", cfg)
	remote, err := client.New(client.Config{Addresses: []string{node.AdminAddr()}, CallTimeout: cfg.CallTimeout})
	noErrors(t, err)
	defer remote.Close()
	for i, c := range []group.Caller{node, remote} {
		name := []string{"by-node", "by-client"}[i]
		gives(t, 0)(begin.Call(ctx, c, name, group.WithKey("lets it linger")))
		noErrors(t, node.SetReplicas(ctx, name, 3))
		gives(t, 0)(end.Call(ctx, c, name))
		_, err := fail.Call(ctx, c, name)
		if _, answered := errors.AsType[*group.MachineError](err); !answered {
			t.Fatalf("%s: %v", name, err)
		}
		awaitListed(ctx, t, node, i+1)
	}
}
