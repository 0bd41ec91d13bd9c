package calls_test

import (
	"errors"
	"testing"

	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
)

// The key keeps the group in the fleet after its end, and that group answers in place of the catalog.
func TestAFunctionRunsAgainIfAnObjectEndsAndLingers(t *testing.T) {
	fleettest.Synctest(t, func(t *testing.T) {
		d := group.DefineObject("lamp", func() *tillState { return new(tillState) })
		look := group.Query0(d, "look", func(*tillState) (bool, error) { return true, nil })
		end := group.Command0WithMeta(d, "end", func(m group.Meta, _ *tillState) (bool, error) { group.End(m); return true, nil })
		ctx, node, runs := patiently(t), fleettest.Start(t, 1, d).Nodes()[0], 0
		noErrors(t, node.AddConsensusGroup(ctx, "a", 1, d))
		exists, err := group.Atomically(ctx, node, func(tx group.Caller) (bool, error) {
			exists, err := look.Call(ctx, tx, "a")
			if runs++; runs == 2 {
				_, err = end.Call(ctx, node, "a", group.WithKey("once"))
			} else if errors.Is(err, group.ErrNoGroup) {
				err = nil
			}
			return exists, err
		})
		if exists || err != nil {
			t.Fatalf("after %d runs it returns %t, %v", runs, exists, err)
		}
	})
}
